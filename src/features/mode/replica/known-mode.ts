/** Finds what happens to a theft by default, and which setting decides that. */
import type { Enforcement } from '../../../core/reasons.ts';
import { enforcementLabel } from '../../../policy/built-in.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { anyLock, policiesThatWeaken } from '../../../policy/weakening.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';

export interface Mode {
  /** The enforcement for an early takeover of a lock that only policies for all namespaces cover. */
  readonly enforcement: Enforcement;
  /** The policy, label or flag that sets it, unless it is `Deny`. */
  readonly setBy: string;
}

/** The cluster's mode. Null until the policies and lockwarden's namespace have been read, because an empty store enforces. */
export function knownModeOf(
  store: PolicyStore,
  { sync, ownNamespace }: PickDependencies<'ownNamespace' | 'sync'>,
): Mode | null {
  if (!sync.isDone || !store.hasNamespace(ownNamespace)) return null;
  const enforcement = store.peek(anyLock)?.settings.enforcement.PrematureTakeover;
  if (enforcement === undefined) return null;
  const [policy] = policiesThatWeaken(store, anyLock, ['PrematureTakeover']);
  const isLabelled = enforcementLabel in store.labelsOf(ownNamespace);
  const setting = isLabelled ? `the label ${enforcementLabel}` : 'the flag --enforcement';
  return { enforcement, setBy: policy ?? setting };
}
