/** Describes the evidence about a loss in sentences for the user. Pure. */
import { accountOf } from '../../../core/holder/identity.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { formatSeconds } from '../../../core/message.ts';
import { formatTimeSpan } from '../../../core/time/span.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../../text/print/words.ts';
import { describeBypass } from '../../../features/bypasses/bypass.ts';
import type { Circumstances } from './circumstances.ts';
import { wasHandedOnByHolder, type DiagnosisFactOfKind } from '../evidence/evidence.ts';
import { errorBehindTimeouts, clearestFailure, controlPlaneSign } from './failed-requests.ts';
import { isUndated, roundingMs } from '../evidence/timing.ts';
import type { LockLossCause, LockLoss } from '../../../symptoms/loss.ts';

/** Formats a duration, with tenths of a second only below 100 s. */
export function formatDiagnosisDuration(ms: number): string {
  return ms < 100_000 ? formatSeconds(Math.max(0, ms)) : formatTimeSpan(ms);
}

function clockTime(ms: number): string {
  return formatRfc3339Seconds(ms).slice(11, 19);
}

/** The words ` at HH:MM:SS`; empty for a log without timestamps. */
function at(ms: number): string {
  return isUndated(ms) ? '' : ` at ${clockTime(ms)}`;
}

/** The causes for which a report shows what a replica measured meanwhile. */
const causesWithMeasurements: readonly LockLossCause[] = [
  'Unknown',
  'HolderStalled',
  'Throttled',
  'BlockedByAdmission',
  'ControlPlaneUnavailable',
];

export function describeLossEvidence(cause: LockLossCause, around: Circumstances): readonly string[] {
  const { loss, deletion, outage, served, nodeSilence: node, othersFailed, probeKill, meanwhile } = around;
  const isOutage = cause === 'ControlPlaneUnavailable';
  const isCauseVague = cause === 'HolderStalled' || cause === 'Unknown';
  const sentences = [
    loss.wasAskedToLeave === true && 'A coordinated election asked the holder to step down.',
    describeEnding(cause, around),
    around.bypass && `At ${clockTime(around.bypass.atMs)}, ${describeBypass(around.bypass)}.`,
    deletion &&
      `The pod was ${deletion.reason === '' ? 'deleted' : `removed (${deletion.reason})`}${at(deletion.fromMs)}.`,
    describeFailures(around),
    loss.gaveUpMs !== null && loss.ending !== 'gaveUp' && `The holder gave up${at(loss.gaveUpMs)}.`,
    ...describeConfirmations(cause, around),
    probeKill && `The kubelet killed it${at(probeKill.atMs)}: ${probeKill.message}.`,
    describeContainer(cause, around),
    ...(meanwhile !== null && causesWithMeasurements.includes(cause) ? describeMeanwhile(meanwhile) : []),
    isOutage &&
      outage &&
      `${outage.isAudited ? 'The audit log has no write to any lock' : 'The API server did not answer lockwarden'} for ${formatDiagnosisDuration(outage.toMs - outage.fromMs)}, from ${clockTime(outage.fromMs)}.`,
    isOutage &&
      outage === null &&
      othersFailed.length > 0 &&
      `${countWithNoun(othersFailed.length, 'other request')} failed at the same time.`,
    isCauseVague && meanwhile === null && served && 'The API server served others meanwhile.',
    cause === 'NodeLost' &&
      node &&
      `The node ${node.node} last reported${at(node.fromMs)}, and was still silent ${formatDiagnosisDuration(node.toMs - node.fromMs)} later.`,
    describeSuccessor(loss),
  ];
  return sentences.filter((each) => typeof each === 'string');
}

function describeEnding(cause: LockLossCause, { loss, bypass }: Circumstances): string {
  if (cause === 'SharedIdentity' && loss.ending !== 'shared')
    return `${describeCandidate(loss)} went on leading after another process had begun to.`;
  if (wasHandedOnByHolder(loss)) return `${describeHolder(loss)} wrote its successor into the lock.`;
  const isAuthorUnknown = ['released', 'replaced'].includes(loss.ending) && loss.releaserPod === null;
  return bypass !== null && isAuthorUnknown
    ? `It is not known whether ${describeHolder(loss)} gave up the lock itself. If not, two may have led at once.`
    : endings[loss.ending](loss);
}

/** The sentences that quote other requests or log lines which confirm the cause. */
function describeConfirmations(cause: LockLossCause, around: Circumstances): readonly string[] {
  const expired = around.signs.find(({ about }) => about === 'expiredClient');
  if (cause === 'Forbidden')
    return expired === undefined ? [] : [`The API server logged: ${expired.message}`];
  if (cause !== 'ControlPlaneUnavailable' && cause !== 'BlockedByAdmission') return [];
  const later = errorBehindTimeouts(around);
  const sign = controlPlaneSign(around);
  if (later !== null) return [`Another request for the lock failed${at(later.atMs)} with: ${later.message}`];
  return sign === null ? [] : [`The log has${at(sign.atMs)}: ${sign.message}`];
}

function describeMeanwhile(meanwhile: DiagnosisFactOfKind<'meanwhile'>): readonly string[] {
  const { answerMs, peers, server } = meanwhile;
  const { onTime, late, areLateOnNode } = peers;
  const where = areLateOnNode ? ' The late ones run on the holder’s node.' : '';
  const others =
    onTime + late === 0
      ? []
      : [`Of the other leaders, ${onTime} renewed on time and ${late} did not.${where}`];
  const answer = `lockwarden’s own reads took ${answerMs < 1_000 ? `${answerMs} ms` : `${formatDiagnosisDuration(answerMs)} or more`} meanwhile.`;
  if (server === null) return [answer, ...others];
  const { queuedIn, fullLevel, writeMs } = server;
  const found = [
    writeMs > 0 &&
      `The API server worked on a write to the lock for at least ${formatDiagnosisDuration(writeMs)}.`,
    queuedIn !== null && `A request for the lock waited in the priority level ${queuedIn}.`,
    queuedIn === null && fullLevel !== null && `The priority level ${fullLevel} was full.`,
  ].filter((each) => each !== false);
  return [
    ...(found.length > 0
      ? found
      : ['No request for the lock was waiting in the API server that lockwarden asked.']),
    answer,
    ...others,
  ];
}

function describeHolder({ holder, writer, pod }: LockLoss): string {
  return holder ?? (pod === null ? (writer ?? 'The holder') : `The pod ${pod}`);
}

function describeCandidate({ pod }: LockLoss): string {
  return pod === null ? 'A candidate' : `The pod ${pod}`;
}

function describeFreeing(loss: LockLoss): string {
  const when = at(loss.releasedMs ?? loss.atMs);
  const who = loss.freedBy === undefined ? null : accountOf(loss.freedBy);
  // This does not say "somebody else", because the holder itself may have deleted it.
  if (loss.releaser === 'deleter')
    return who === null ? `It was deleted${when}.` : `${who} deleted the lock${when}.`;
  // Whoever releases a lock chooses the note's words, and backticks would make them look like advice.
  if (loss.releaseNote !== undefined)
    return `It was released${when}. ${loss.releaseNote.replaceAll('`', "'")}.`;
  if (loss.releaser === 'lockwarden')
    return `It was released${when}, with ${inlineStep`lockwarden release`} or by fast failover; lockwarden’s log says by whom and why.`;
  return who === null ? `Somebody else released it${when}.` : `${who} released the lock${when}.`;
}

/** Adds to a sentence who freed the lock. A known culprit comes first. */
function withFreeing(sentence: string, loss: LockLoss): string {
  const isNamed = loss.freedBy !== undefined && loss.releaser !== 'lockwarden';
  return isNamed ? `${describeFreeing(loss)} ${sentence}` : `${sentence} ${describeFreeing(loss)}`;
}

function describeLastRenewal(loss: LockLoss): string {
  const lease = loss.leaseMs === null ? 'lease' : `lease of ${formatDiagnosisDuration(loss.leaseMs)}`;
  if (!loss.isLastRenewal) return `${describeHolder(loss)} had a ${lease}`;
  return `${describeHolder(loss)} last renewed its ${lease}${at(loss.atMs)}`;
}

const endings: Readonly<Record<LockLoss['ending'], (loss: LockLoss) => string>> = {
  released: (loss) =>
    `${loss.releaserPod === null ? describeHolder(loss) : `The pod ${loss.releaserPod}`} released the lock${at(loss.releasedMs ?? loss.atMs)}.`,
  freed: (loss) => withFreeing(`${describeLastRenewal(loss)}.`, loss),
  taken(loss) {
    const sentence = `${describeLastRenewal(loss)}, and the lease was still live when the lock was taken.`;
    return loss.releaser === null ? sentence : withFreeing(sentence, loss);
  },
  expired: (loss) => `${describeLastRenewal(loss)}, and the lease expired.`,
  paused: (loss) => `${describeLastRenewal(loss)}, and then renewals stopped.`,
  gaveUp: (loss) =>
    `${describeHolder(loss)} logged${at(loss.gaveUpMs ?? loss.atMs)} that it no longer leads.`,
  replaced: ({ holder, pod }) => `How the term of ${holder ?? pod ?? 'the last holder'} ended was not seen.`,
  failing: (loss) => `${describeLastRenewal(loss)}, and its renewals still fail where the log ends.`,
  blocked: (loss) => {
    const ms = loss.failing === null || isUndated(loss.atMs) ? 0 : loss.failing.toMs - loss.atMs;
    return `${describeCandidate(loss)} could not use the lock${ms === 0 ? '' : ` for ${formatDiagnosisDuration(ms)}`}.`;
  },
  waiting: (loss) =>
    loss.owner === undefined
      ? `${describeCandidate(loss)} kept waiting for a holder whose renew time did not change.`
      : `${describeCandidate(loss)} waits for a lock that ${loss.owner === '' ? 'another pod' : `the pod ${loss.owner}`} owns for as long as it exists.`,
  silent: (loss) =>
    `${describeHolder(loss)} last wrote the lock${at(loss.atMs)}. The audit log does not show whether that was a renewal or a release.`,
  shared: describeSharing,
};

function describeSharing({ sharing, otherPod, pod, writer, holder }: LockLoss): string {
  if (otherPod === undefined) return `lockwarden reported: ${sharing ?? ''}.`;
  const turns = `The pods ${otherPod} and ${pod ?? writer ?? ''} took turns in`;
  return holder === null
    ? `${turns} updating the lock. The log lacks its content, so check that it is an election, and not a heartbeat that the pods share on purpose.`
    : `${turns} renewing the lock as ${holder}.`;
}

function describeFailures(around: Circumstances): string | null {
  const failure = clearestFailure(around);
  if (failure === null) return null;
  const count = around.failures.filter((each) => each.isAudited === failure.isAudited).length;
  return `${countWithNoun(count, 'request')} for the lock failed${count === 1 ? '' : ', one'}${at(failure.atMs)} with: ${failure.message}`;
}

function describeContainer(cause: LockLossCause, { end, loss, ranUntilMs }: Circumstances): string | null {
  if (end === null || cause === 'HolderStalled' || cause === 'NoCandidate') {
    const matters = ['HolderStalled', 'NoCandidate', 'Unknown'].includes(cause) && ranUntilMs !== null;
    return matters ? `At ${clockTime(ranUntilMs)}, the pod’s status showed no restart.` : null;
  }
  const reason = ['', 'Error', 'Completed'].includes(end.reason) ? '' : ` (${end.reason})`;
  const isLate = loss.isLastRenewal && end.atMs - loss.atMs >= 2 * roundingMs;
  const when = isLate ? `, ${formatTimeSpan(end.atMs - loss.atMs)} after the last renewal` : '';
  const restarts = end.restarts === 0 ? '' : ` It has restarted ${countWithNoun(end.restarts, 'time')}.`;
  return `The container ${end.container} ended with exit code ${end.exitCode}${reason}${at(end.atMs)}${when}.${restarts}`;
}

function describeSuccessor({ next, holder, vacantMs }: LockLoss): string | null {
  if (next === null)
    return vacantMs === null ? null : `Nobody had taken the lock by ${formatRfc3339Seconds(vacantMs)}.`;
  if (next.holder !== null && next.holder === holder)
    return next.writer === undefined
      ? `It led again${at(next.atMs)}.`
      : `The pod ${next.writer} took the lock under the same identity${at(next.atMs)}.`;
  return `${next.holder ?? next.writer ?? 'A candidate'} took the lock${at(next.atMs)}.`;
}
