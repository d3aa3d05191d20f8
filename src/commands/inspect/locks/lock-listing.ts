/** The rows of `locks`, each with what would happen to a theft of that lock now. */
import { KubeError } from '../../../api-server/errors.ts';
import type { FindingCode } from '../../history/finding-codes.ts';
import type { LockRow } from '../cluster/rows/lock-rows.ts';
import type { ProtectionGap } from '../../../enforcement/judge/gaps.ts';
import type { ProtectionState } from '../../../enforcement/judge/protection.ts';
import { isProtectableAddOn } from '../cluster/add-ons.ts';
import type { GuardReading } from '../cluster/guard.ts';
import { lacksLease, protectionOfListed } from '../cluster/leaseless-protection.ts';
import { readProtection } from '../cluster/protection.ts';
import type { ClusterView } from '../cluster/cluster-view.ts';
import { addOnPolicy } from './add-on-policy.ts';

export interface ListedLock extends LockRow {
  /** Null if the user may not read something that it depends on. */
  readonly protection: ProtectionState | null;
  /** The ways to steal it that pass. Null if its protection is not known. */
  readonly gaps: readonly ProtectionGap[] | null;
  /** False if it promises no time, so that there is nothing to enforce. */
  readonly hasLease: boolean;
  /** Present for the lock of an add-on in `kube-system`. */
  readonly isAddOn?: true;
}

/** Whether it is the lock of an add-on in `kube-system` that a policy could protect, and none covers. */
export function isUncoveredAddOn(row: ListedLock): boolean {
  return row.enforcement === null && row.hasLease && row.isAddOn === true;
}

/** The state of lockwarden itself. In every state but `Running`, it is the one cause of all missing protection. */
export type InstallationState =
  'Running' | 'NotInstalled' | 'TurnedOff' | 'Elsewhere' | 'Starting' | 'Down' | 'Suspended' | 'Unknown';

/** LIMIT: as often as replicas prove that they are called. */
const rereadMs = 10_000;

const secondPods =
  'whether a policy refuses a second pod with the holder’s identity; `lockwarden review --cluster` shows refusals';

export class LockListing {
  readonly #view: ClusterView;
  #reading: GuardReading | null = null;
  #failure: string | null = null;
  #readAt = -Infinity;

  /** `view` must already be loaded. */
  constructor(view: ClusterView) {
    this.#view = view;
  }

  /** Reads the state of lockwarden, unless it has just done so. After an API error, the protection is not known. */
  async refresh(): Promise<void> {
    const at = this.#view.scope.clock.monotonicMs();
    if (at - this.#readAt < rereadMs) return;
    this.#readAt = at;
    try {
      [this.#reading, this.#failure] = [await readProtection(this.#view), null];
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      [this.#reading, this.#failure] = [null, `the protection of locks is not known: ${error.message}`];
    }
  }

  get installation(): InstallationState {
    if (this.#reading === null) return 'Unknown';
    const { obstacle, suspension, doubt } = this.#reading;
    if (obstacle?.kind === 'NotInstalled') return 'NotInstalled';
    if (suspension !== null) return 'Suspended';
    if (doubt !== null || obstacle?.kind === 'Unread') return 'Unknown';
    return obstacle?.kind ?? 'Running';
  }

  /** Sentences about what could not be read, beyond those of the view. */
  get caveats(): readonly string[] {
    const caveat = this.installation === 'Unknown' ? (this.#failure ?? this.#reading?.doubt) : null;
    const hint = this.#reading?.obstacle?.isUnprovable ? '; `lockwarden status` says why' : '';
    return caveat == null ? [] : [caveat + hint];
  }

  /** The findings that only a watch can make. Replicas watch too, and report what they see. */
  get needWatch(): readonly FindingCode[] {
    return ['Running', 'Suspended'].includes(this.installation) ? [] : ['shared-identity', 'near-miss'];
  }

  /** Clauses about what the locks cannot show. A refused pod leaves no trace in its lock. */
  get blindSpots(): readonly string[] {
    const { locks, store, blindSpots } = this.#view;
    const refusesSecondPods =
      this.installation === 'Running' &&
      [...locks.all()].some(({ lock }) => store.effectiveFor(lock)?.settings.onePodPerIdentity === true);
    return refusesSecondPods ? [...blindSpots, secondPods] : blindSpots;
  }

  /** The policy for the uncovered add-ons among `rows`. Null if there are none, or if the policies that exist are not known. */
  addOnPolicy(rows: readonly ListedLock[]): string | null {
    const { store, policyDoubt } = this.#view;
    return policyDoubt === null ? addOnPolicy(rows.filter(isUncoveredAddOn), store) : null;
  }

  rows(): readonly ListedLock[] {
    const view = this.#view;
    const { installation } = this;
    // A wrong namespace hides the heartbeat and the suspension.
    const isKnown =
      installation === 'NotInstalled' ||
      (!['Unknown', 'Elsewhere'].includes(installation) && view.policyDoubt === null);
    const reading = isKnown ? this.#reading : null;
    return view.rows().map((row) => {
      const { state = null, gaps = null } = reading === null ? {} : protectionOfListed(reading, view, row);
      return {
        ...row,
        protection: state,
        gaps,
        hasLease: !lacksLease(view, row, gaps ?? []),
        ...(isProtectableAddOn(row, view) && { isAddOn: true }),
      };
    });
  }
}
