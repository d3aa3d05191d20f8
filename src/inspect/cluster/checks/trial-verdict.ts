/**
 * Says whether the locks of a team's namespace are protected, going by *trials*: early takeovers that the command has sent as dry runs,
 * because the team may not read lockwarden's own objects. Pure.
 */
import { describeLock, lockKindApiInfo } from '../../../core/lock.ts';
import { causesInLock, describeGap } from '../../../features/protection/gaps.ts';
import { protectionWhileCalled } from '../../../features/protection/protection.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import { joinWords } from '../../../text/print/words.ts';
import { limiting, nothingToDo, type Found } from './answer.ts';
import { theftTargetIn } from '../rows/claims.ts';
import { isAbandonedLock, type LockRow } from '../rows/lock-rows.ts';
import type { ClusterSnapshot, TakeoverTrial, Trials } from '../snapshot/snapshot.ts';
import { locksUnread } from './unread-causes.ts';

/** Whether a lock is worth a dry run. The others are no elections any more, or cannot be protected, or are excluded by default. */
export function needsTrial(row: LockRow): boolean {
  return row.hasLease && row.enforcement !== null && !isAbandonedLock(row);
}

interface TriedLock {
  readonly row: LockRow;
  readonly trial: TakeoverTrial;
}

interface Evidence {
  readonly snapshot: ClusterSnapshot;
  readonly namespace: string;
  readonly webhook: Trials['webhook'];
  readonly tried: readonly TriedLock[];
}

const askAdministrator = 'To know more, ask an administrator to run this command.';

const askTeam = (namespace: string): string =>
  `Ask somebody with the role \`edit\` or \`admin\` in ${namespace} to run this command.`;

/** LIMIT: a message of lockwarden or of the API server fits. */
const answerMax = 400;

/** Reports that the dry runs have shown a gap, or have proven nothing. Null if none were made, or each takeover was rejected. */
export function failedTrials(snapshot: ClusterSnapshot, rows: readonly LockRow[]): Found {
  const evidence = evidenceIn(snapshot, rows);
  if (evidence === null) return null;
  const found =
    outage(evidence) ??
    passedTakeovers(evidence) ??
    unlistedLocks(evidence) ??
    inconclusiveTrials(evidence) ??
    unreadPolicies(evidence) ??
    policyGap(evidence);
  if (found === null) return null;
  if (evidence.webhook === 'works') return { fails: 'enforcing', ...found };
  const awaited = 'proof that an API server calls lockwarden';
  return { fails: 'always', ...(found.isDenied !== true && { awaited }), ...found };
}

/**
 * Reports that each takeover was rejected, which satisfies `status --enforcing`. The answer is still not `yes`, because a dry run can
 * neither make a theft in two steps, nor act as another user.
 */
export function rejectedTrials(snapshot: ClusterSnapshot, rows: readonly LockRow[]): Found {
  const evidence = evidenceIn(snapshot, rows);
  if (evidence === null || failedTrials(snapshot, rows) !== null) return null;
  const why = `lockwarden rejects an early takeover of ${describeTried(evidence.tried, evidence.namespace)}`;
  return { answer: 'not known', headline: `Enforced: ${why}.`, why, remedy: nothingToDo };
}

function describeTried([first, ...others]: readonly TriedLock[], namespace: string): string {
  if (first !== undefined && others.length === 0) return describeLock(first.row);
  return `${others.length + 1} locks of ${namespace}`;
}

function evidenceIn(snapshot: ClusterSnapshot, rows: readonly LockRow[]): Evidence | null {
  const { team } = snapshot;
  if (team?.trials === undefined) return null;
  const { webhook, takeovers } = team.trials;
  const tried = rows.flatMap((row) => {
    const trial = takeovers.get(describeLock(row));
    return trial === undefined ? [] : { row, trial };
  });
  return { snapshot, namespace: team.namespace, webhook, tried };
}

function outage({ webhook, tried }: Evidence): Found {
  const remedy = `Tell an administrator, who sees the cause with ${inlineStep`lockwarden status`}.`;
  if (tried.some(({ trial }) => trial.kind === 'unanswered'))
    return {
      ...limiting('no', 'lockwarden does not answer'),
      remedy,
      fails: 'always',
      awaited: 'lockwarden to answer',
    };
  if (webhook !== 'idle') return null;
  return { ...limiting('no', 'lockwarden is suspended, or the API server does not call it'), remedy };
}

/** Reports the takeovers that have passed. A team cannot see why the cluster lets them, and its own `Deny` would override that choice. */
function passedTakeovers({ namespace, webhook, tried }: Evidence): Found {
  const open = tried.filter(({ trial }) => trial.kind === 'passed' || trial.kind === 'warned');
  if (open.length === 0) return null;
  const answer = tried.some(({ trial }) => trial.kind === 'rejected') ? 'partly' : 'no';
  return {
    ...limiting(answer, `${describeTried(open, namespace)} can be stolen`),
    remedy:
      webhook === 'works'
        ? 'An administrator may have chosen this, as during an incident. Ask one before you set `enforcement: Deny` in a LockPolicy.'
        : `lockwarden may be audit-only, suspended or missing. ${askAdministrator}`,
  };
}

function unlistedLocks({ snapshot, namespace }: Evidence): Found {
  const { lockList } = snapshot;
  const unread = locksUnread(snapshot);
  if (unread === null || lockList.kind === 'complete') return null;
  if (lockList.cause !== 'denied') return unread;
  const resources = joinWords(
    lockList.kinds.map((kind) => lockKindApiInfo[kind].plural),
    'or',
  );
  return {
    ...limiting('not known', `you may not list the ${resources} of ${namespace}`),
    remedy: askTeam(namespace),
    isDenied: true,
  };
}

function inconclusiveTrials({ namespace, webhook, tried }: Evidence): Found {
  const noLeader = 'Ask again once there is a leader, because only a live lease can be tried.';
  if (tried.length === 0) {
    const clause = `${namespace} has no lock on which a takeover can be tried`;
    return {
      ...limiting('not known', webhook === 'works' ? `lockwarden works, but ${clause}` : clause),
      remedy: noLeader,
    };
  }
  for (const { row, trial } of tried) {
    const lock = describeLock(row);
    if (trial.kind === 'vacant')
      return { ...limiting('not known', `${lock} has no live lease`), remedy: noLeader };
    if (trial.kind === 'denied' || trial.kind === 'unclear')
      return {
        ...limiting('not known', `a dry run on ${lock} proves nothing`),
        remedy: `Its answer was: ${printable(trial.answer, answerMax)}. ${askAdministrator}`,
        ...(trial.kind === 'denied' && { isDenied: true }),
      };
  }
  return null;
}

/** Reports that the team's own policies were not read. They may exempt a candidate, which no dry run shows. */
function unreadPolicies({ snapshot, namespace }: Evidence): Found {
  const failure = snapshot.context.policies.lockPoliciesError;
  if (failure === undefined) return null;
  const words = limiting('not known', `the LockPolicies of ${namespace} could not be listed`);
  if (failure.kind !== 'forbidden') return { ...words, remedy: 'Ask again.' };
  return { ...words, remedy: askTeam(namespace), isDenied: true };
}

/** Finds a theft that the team's own policies allow, and that the dry run has not tried, such as one by an exempt candidate. */
function policyGap({ snapshot, tried }: Evidence): Found {
  const { store } = snapshot.context.policies;
  for (const { row } of tried) {
    const settings = store.effectiveFor(row)?.settings;
    if (settings === undefined || isConfirmedByStatus(snapshot, row)) continue;
    const { gaps } = protectionWhileCalled(theftTargetIn(snapshot, row), settings);
    // The takeover was rejected, so a floor overrules a rule that would let it pass. It need not overrule an exemption.
    const untested = gaps.filter(({ cause, ways }) => cause !== 'MildRule' || !ways.includes('Take'));
    const gap = untested.find(({ cause }) => !causesInLock.includes(cause));
    if (gap === undefined) continue;
    const { why, remedy } = describeGap(gap);
    return {
      ...limiting('not known', `unless a floor holds, ${describeLock(row)} can be stolen, because ${why}`),
      remedy: `Check its policies: ${remedy}.`,
    };
  }
  return null;
}

/** Whether the leading replica, which knows the floors, reports in the status of a policy that the lock is protected. */
function isConfirmedByStatus({ context }: ClusterSnapshot, row: LockRow): boolean {
  const covering = context.policies.statuses.filter(({ policy }) => row.policies.includes(policy));
  const isEnforcing = ({ generation, conditions }: (typeof covering)[number]): boolean =>
    conditions.some(
      (each) => each.type === 'Enforcing' && each.status === 'True' && each.observedGeneration === generation,
    );
  return covering.length > 0 && covering.every(isEnforcing);
}
