/** Reports the suspensions of the cluster and of single namespaces, and whether it is safe to end them. Pure. */
import {
  describeSuspension,
  resumeStep,
  whatIsSuspended,
  type Suspension,
} from '../../../webhook/judge/suspension.ts';
import { describeLock } from '../../../core/lock.ts';
import { formatTimeSpan } from '../../../core/time/span.ts';
import { countWithNoun, joinWords } from '../../../text/print/words.ts';
import { formatStep } from '../../../text/print/advice.ts';
import { limiting, type Found } from './answer.ts';
import { partlyAtBest, type LockSurvey } from './survey.ts';
import { nameClosedNamespaces, nameNamespacesClosedBy } from './closed-locks.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import type { ReservedLock } from '../snapshot/own-objects.ts';
import { foundOrNull } from '../snapshot/object-read.ts';

/**
 * Reports a suspension. If it is all that lets leaders be elected, the advice is to repair lockwarden first.
 * @param findOutage says why API servers do not call lockwarden, with the repair
 */
export function suspended(snapshot: ClusterSnapshot, findOutage: () => Found): Found {
  const { own, objects } = snapshot;
  if (own.suspension === null) return null;
  const blocks = whyResumingBlocks(snapshot);
  const outage = findOutage();
  return {
    ...limiting('no', 'lockwarden is suspended'),
    why: describeSuspensionAt(own.suspension, objects.nowMs),
    remedy:
      blocks === null || outage === null
        ? howToEnd(snapshot, own.suspension)
        : `Repair lockwarden first, and resume it afterwards: ${blocks}. ${outage.remedy}`,
    fails: 'always',
  };
}

/** Describes a suspension, and says if it is overdue. */
export function describeSuspensionAt(suspension: Suspension, nowMs: number): string {
  const isOverdue = Date.parse(suspension.until ?? '') < nowMs;
  return `${describeSuspension(suspension)}${isOverdue ? '; its time is over, but no replica has ended it' : ''}`;
}

/** The step that ends a suspension, after a warning about the locks that would then get no new leader for a while. */
function howToEnd(
  { objects }: ClusterSnapshot,
  suspension: Suspension,
  lead = 'To end the suspension',
): string {
  const { namespace } = suspension;
  const reserved = (objects.reservedLocks ?? []).filter(
    ({ lock }) => namespace === undefined || lock.namespace === namespace,
  );
  const warning = reserved.length === 0 ? '' : `${describeReservedLocks(reserved)} `;
  return `${warning}${lead}: ${formatStep(resumeStep(suspension))}`;
}

/** LIMIT: the warning should stay one short paragraph. */
const namedLocksMax = 3;

/** Says which locks get no new leader without the suspension, for how long, and why that is right. */
export function describeReservedLocks(reserved: readonly ReservedLock[]): string {
  const names = reserved.slice(0, namedLocksMax).map(({ lock }) => describeLock(lock));
  const more = reserved.length - names.length;
  const locks = joinWords(more === 0 ? names : [...names, countWithNoun(more, 'other lock')]);
  const longest = formatTimeSpan(Math.max(...reserved.map(({ leftMs }) => leftMs)));
  const it = reserved.length === 1 ? 'it' : 'them';
  return `Without the suspension, ${locks} may get no new leader for up to ${longest}: somebody other than the holder deleted or released ${it}, and the holder may still be working. Waiting is safe (see docs/emergency.md#end-a-suspension).`;
}

/** The suspensions of single namespaces that a report is about, by name: all, or only a team's own. */
export function namespaceSuspensionsIn({ own, team }: ClusterSnapshot): readonly Suspension[] {
  return [...(own.installation.suspendedNamespaces ?? [])]
    .filter(([namespace]) => team === undefined || namespace === team.namespace)
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([, suspension]) => suspension);
}

/** Reports to a team that its namespace is suspended. */
export function teamSuspended(snapshot: ClusterSnapshot): Found {
  const [suspension] = namespaceSuspensionsIn(snapshot);
  if (snapshot.team === undefined || suspension === undefined) return null;
  const details = describeSuspensionAt(suspension, snapshot.objects.nowMs);
  const isSafe = whyResumingBlocks(snapshot) === null;
  return {
    ...limiting('no', `the namespace ${snapshot.team.namespace} is ${details}`),
    remedy: isSafe
      ? howToEnd(snapshot, suspension)
      : `Repair lockwarden before you end the suspension. To see how: ${formatStep(['lockwarden', 'status'])}`,
    fails: 'always',
  };
}

/** Reports the suspended namespaces of a cluster. lockwarden works as it is told, so only `status --enforcing` fails. */
export function namespacesSuspended(snapshot: ClusterSnapshot, survey: LockSurvey): Found {
  const [first, ...others] = namespaceSuspensionsIn(snapshot);
  if (snapshot.team !== undefined || first === undefined) return null;
  const which =
    others.length === 0
      ? `${whatIsSuspended(first)} is`
      : `${countWithNoun(others.length + 1, 'namespace')} are`;
  return {
    ...limiting(partlyAtBest(survey), `${which} suspended, so thefts pass there`),
    remedy: howToEnd(
      snapshot,
      first,
      `To end the suspension of ${first.namespace ?? ''}, when its reason no longer holds`,
    ),
    fails: 'enforcing',
  };
}

/** Says in a clause which locks get no leader without a suspension. Null if API servers call lockwarden, or if that was not read. */
export function whyResumingBlocks({ own, objects, context, team }: ClusterSnapshot): string | null {
  if (own.obstacle === null || own.obstacle.kind === 'Unread') return null;
  const closed =
    team === undefined && objects.configuration.kind !== 'unread'
      ? nameClosedNamespaces(foundOrNull(objects.configuration))
      : nameNamespacesClosedBy(context.policies.store, objects.namespace, team?.namespace);
  return closed && `locks in ${closed} fail closed, and get no new leader while lockwarden does not answer`;
}
