/** Reports a suspension, and whether it is safe to end it. Pure. */
import { describeSuspension } from '../../../webhook/judge/suspension.ts';
import { shellStep } from '../../../text/print/advice.ts';
import { limiting, type Found } from './answer.ts';
import { nameClosedNamespaces } from './closed-locks.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { foundOrNull } from '../snapshot/object-read.ts';

/**
 * Reports a suspension. If it is all that lets leaders be elected, the advice is to repair lockwarden first.
 * @param findOutage says why API servers do not call lockwarden, with the repair
 */
export function suspended(snapshot: ClusterSnapshot, findOutage: () => Found): Found {
  const { own, objects } = snapshot;
  if (own.suspension === null) return null;
  const isOverdue = Date.parse(own.suspension.until ?? '') < objects.nowMs;
  const blocks = whyResumingBlocks(snapshot);
  const outage = findOutage();
  return {
    ...limiting('no', 'lockwarden is suspended'),
    why: `${describeSuspension(own.suspension)}${isOverdue ? '; its time is over, but no replica has ended it' : ''}`,
    remedy:
      blocks === null || outage === null
        ? `To end the suspension: ${shellStep`lockwarden resume`}`
        : `Repair lockwarden first, and resume it afterwards: ${blocks}. ${outage.remedy}`,
    fails: 'always',
  };
}

/** Says in a clause which locks get no leader without a suspension. Null if API servers call lockwarden, or if that was not read. */
export function whyResumingBlocks({ own, objects }: ClusterSnapshot): string | null {
  if (own.obstacle === null || own.obstacle.kind === 'Unread') return null;
  const closed = nameClosedNamespaces(foundOrNull(objects.configuration));
  return closed && `locks in ${closed} fail closed, and get no new leader while lockwarden does not answer`;
}
