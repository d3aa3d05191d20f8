/** Points out a mistyped value of the enforcement label on lockwarden's own namespace. Pure. */
import { quoteUntrustedText } from '../../../core/message.ts';
import { defaultEnforcementOf, enforcementLabel } from '../../../policy/built-in.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';

/** A sentence to append to one about the cluster's default. Empty if the label is right or absent. */
export function mistypedModeNote({ context, ownNamespace }: ClusterSnapshot): string {
  const labels = context.policies.store.labelsOf(ownNamespace);
  const value = labels[enforcementLabel];
  const mode = defaultEnforcementOf(labels);
  if (value === undefined || value === mode) return '';
  const label = quoteUntrustedText(`${enforcementLabel}=${value}`);
  return `. The label ${label} counts as ${mode}, because its value is not Deny, Warn or Audit`;
}
