/** Reports from an audit log whether two pods of one workload were writing at once, and what the log lacks for that answer. */
import { accountOf, serviceAccountOf } from '../../../core/holder/identity.ts';
import { isLockNameIncomplete, type PartialLockName } from '../../diagnosis/evidence/lock-names.ts';
import { describeOverlap, type OverlapReport } from './concurrent-work.ts';
import type { OverlapDetector, UserWrites } from '../audit/overlaps.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { unknownRequester } from '../../../inspect/locks/seen-write.ts';

export interface WorkQuestion {
  readonly scope: PartialLockName;
  readonly isWanted: (lock: string) => boolean;
  readonly ownNamespace: string;
  readonly sinceMs: number;
}

/** The part of a diagnosis about the pods' work, which is their writes to objects other than locks. */
export interface WorkReport {
  readonly concurrent: readonly OverlapReport[];
  /** How many stored writes of the pods in question were compared. Locks, Events and objects named after the writing pod do not count. */
  readonly writes: number;
  readonly resources: readonly string[];
  /** What the log leaves open, as items for the report's list "Not known:". */
  readonly caveats: readonly string[];
}

const auditRule =
  '{level: Metadata, userGroups: ["system:serviceaccounts"], verbs: [create, update, patch, delete]}';

/** Reports the overlaps, periods in which two pods worked at once, for the locks and the time that the user asked about. */
export function buildWorkReport(overlaps: OverlapDetector, question: WorkQuestion): WorkReport {
  const all = [...overlaps.writers.values()];
  const writers = all.filter((writer) => isAskedAbout(writer, question));
  const users = new Set(writers.map(({ user }) => user));
  const found = overlaps.found
    .filter(({ writer }) => users.has(writer.user))
    .sort((a, b) => a.fromMs - b.fromMs);
  const recent = found.filter(({ toMs }) => toMs >= question.sinceMs);
  const hasLeases = all.some(({ locks }) => locks.length > 0);
  const writes = writers.reduce((sum, writer) => sum + writer.writes, 0);
  const [possibleLock] = writers.flatMap(({ locks, possibleLocks }) =>
    locks.length > 0 ? [] : possibleLocks.names,
  );
  const caveats = [
    ...unseenWorkCaveats(writes === 0 ? writers : writers.filter(({ locks }) => locks.length > 0), writes),
    possibleLock !== undefined &&
      `whether ${possibleLock} is a lock: it is written like one, but the audit log lacks its content, so a former holder would not be recognised`,
    recent.length < found.length &&
      `the audit log has ${countWithNoun(found.length - recent.length, 'earlier case')} of pods that wrote in turn or late: see them with a longer --since`,
    overlaps.isCut &&
      'the audit log has too many writes to compare all of them: give only the lines of one ServiceAccount, or a shorter log',
  ];
  return {
    concurrent: recent.map((overlap) => describeOverlap(overlap, hasLeases)),
    writes,
    resources: [...new Set(writers.flatMap(({ resources }) => [...resources.keys()]))].sort(),
    caveats: caveats.filter((each) => each !== false),
  };
}

/**
 * Whether the question covers this user. It never covers lockwarden's own ServiceAccount, because the replicas all write its ConfigMaps by
 * design.
 */
function isAskedAbout({ user, locks }: UserWrites, { scope, isWanted, ownNamespace }: WorkQuestion): boolean {
  const account = serviceAccountOf({ ...unknownRequester, username: user });
  if (account?.namespace === ownNamespace && account.name === 'lockwarden') return false;
  const isInScope = isLockNameIncomplete(scope.namespace) || account?.namespace === scope.namespace;
  return locks.some(isWanted) || (account !== null && isInScope && isLockNameIncomplete(scope.name));
}

/** The caveats for users whose work the audit log does not show. An entry is false if its caveat does not apply. */
function unseenWorkCaveats(writers: readonly UserWrites[], allWrites: number): readonly (string | false)[] {
  const usersIn = ([first, ...more]: readonly UserWrites[]): string =>
    `${accountOf(first?.user ?? 'these pods')}${more.length === 0 ? '' : ` and ${countWithNoun(more.length, 'other user')}`}`;
  const unnamed = writers.filter(({ hasPodNames }) => !hasPodNames);
  const idle = writers.filter(({ hasPodNames, writes }) => hasPodNames && writes === 0);
  return [
    (idle.length > 0 || (allWrites === 0 && unnamed.length === 0)) &&
      `which pods worked: apart from locks, the audit log has no writes of ${usersIn(idle)}. If they make any, the audit policy lacks the rule \`${auditRule}\``,
    unnamed.length > 0 &&
      `which pods worked: the audit log names no pod for ${usersIn(unnamed)}. The audit rule \`${auditRule}\` shows pods only if each uses its own projected token, and the export keeps \`user.extra\`; GKE's does not`,
  ];
}
