/** Decides whether `status` offers the component `add-ons`, and words that for the tool that manages the installation. Pure. */
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import type { ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import { ownerOf } from '../../kube-client/owner.ts';
import { addOnPolicy, addOnsManual, isAddOnLock } from '../../policy/add-ons.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { foundOrNull } from '../../inspect/cluster/snapshot/object-read.ts';

/** The lines that advise the component `add-ons`, for a cluster with excluded locks of add-ons. Empty if it could do harm. */
export function addOnOffer(
  { own, objects, context }: ClusterSnapshot,
  rows: readonly LockRow[],
): readonly string[] {
  // If the policy exists, somebody has taken these locks out of it, and adding the component again would undo that.
  const isEdited = context.policies.store.get(addOnPolicy.ref) !== undefined;
  // The component goes by names, so it would also cover a lock that only its content shows to be taken early by design.
  const coversTooMuch = rows.some(
    (row) => isAddOnLock(row) && row.isAddOn !== true && row.enforcement === null,
  );
  if (own.state !== 'Running' || isEdited || coversTooMuch) return [];
  const owner = ownerOf(foundOrNull(objects.configuration));
  return [
    `to cover their locks, read ${addOnsManual}, and then`,
    owner === null
      ? `run ${inlineStep`lockwarden install --component add-ons`}, with the version that you installed`
      : `add the component add-ons (the Helm value addOns) to ${owner.source}`,
  ];
}
