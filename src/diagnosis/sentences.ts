/** Puts the circumstances into words: what is known, and what to change. Pure. */
import { seconds } from '../core/message.ts';
import { span } from '../core/span.ts';
import { counted, instant } from '../print/words.ts';
import { tellingFailure, wasKilled } from './classify.ts';
import type { Cause, Loss } from './evidence.ts';
import { admitterIn } from './failure.ts';
import { roundingMs, type Circumstances } from './circumstances.ts';

/** Tenths of a second matter only in short times. */
export function duration(ms: number): string {
  return ms < 100_000 ? seconds(Math.max(0, ms)) : span(ms);
}

function clockTime(ms: number): string {
  return instant(ms).slice(11, 19);
}

export function evidenceOf(cause: Cause, around: Circumstances): readonly string[] {
  const { loss, deletion, outage, served, nodeSilence: node, othersFailed } = around;
  const isOutage = cause === 'ControlPlaneUnavailable';
  const isOpen = cause === 'HolderStalled' || cause === 'Unknown';
  const sentences = [
    endings[loss.ending](loss),
    deletion &&
      `The pod was ${deletion.reason === '' ? 'deleted' : `removed (${deletion.reason})`} at ${clockTime(deletion.fromMs)}.`,
    failuresOf(around),
    loss.gaveUpMs !== null && `The holder gave up at ${clockTime(loss.gaveUpMs)}.`,
    containerOf(cause, around),
    isOutage &&
      outage &&
      `${outage.isAudited ? 'The audit log has no write to any lock' : 'The API server did not answer lockwarden'} for ${duration(outage.toMs - outage.fromMs)}, from ${clockTime(outage.fromMs)}.`,
    isOutage &&
      outage === null &&
      othersFailed.length > 0 &&
      `${counted(othersFailed.length, 'request')} of other candidates failed at the same time.`,
    isOpen && served && 'The API server served others meanwhile.',
    cause === 'NodeLost' &&
      node &&
      `The node ${node.node} last reported at ${clockTime(node.fromMs)}, and was still silent ${duration(node.toMs - node.fromMs)} later.`,
    successorOf(loss),
  ];
  return sentences.filter((each) => typeof each === 'string');
}

function holderOf({ holder, pod }: Loss): string {
  return holder ?? (pod === null ? 'The holder' : `The pod ${pod}`);
}

function lastRenewalOf(loss: Loss): string {
  const lease = loss.leaseMs === null ? 'lease' : `lease of ${duration(loss.leaseMs)}`;
  if (!loss.isLastRenewal) return `${holderOf(loss)} had a ${lease}`;
  return `${holderOf(loss)} last renewed its ${lease} at ${clockTime(loss.atMs)}`;
}

const endings: Readonly<Record<Loss['ending'], (loss: Loss) => string>> = {
  released: (loss) => `${holderOf(loss)} released the lock at ${clockTime(loss.releasedMs ?? loss.atMs)}.`,
  freed: (loss) =>
    `${lastRenewalOf(loss)}. Somebody else released it at ${clockTime(loss.releasedMs ?? loss.atMs)}.`,
  taken: (loss) => `${lastRenewalOf(loss)}, and the lease was still live when the lock was taken.`,
  expired: (loss) => `${lastRenewalOf(loss)}, and the lease ran out.`,
  paused: (loss) => `${lastRenewalOf(loss)}, and then renewals stopped.`,
  gaveUp: (loss) => `${holderOf(loss)} logged that it could not renew.`,
  replaced: ({ holder, pod }) => `How the term of ${holder ?? pod ?? 'the last holder'} ended was not seen.`,
  failing: (loss) => `${lastRenewalOf(loss)}, and its renewals still fail where the log ends.`,
  blocked: ({ pod }) => `${pod === null ? 'A candidate' : `The pod ${pod}`} could not stand for election.`,
};

function failuresOf(around: Circumstances): string | null {
  const failure = tellingFailure(around);
  if (failure === null) return null;
  const count = counted(
    around.failures.filter((each) => each.isAudited === failure.isAudited).length,
    'request',
  );
  return `${count} for the lock failed, at ${clockTime(failure.atMs)} with: ${failure.message}`;
}

function containerOf(cause: Cause, { end, loss, ranUntilMs }: Circumstances): string | null {
  if (end === null || cause === 'HolderStalled' || cause === 'NoCandidate') {
    const matters = ['HolderStalled', 'NoCandidate', 'Unknown'].includes(cause) && ranUntilMs !== null;
    return matters ? `The pod’s status showed no restart until ${clockTime(ranUntilMs)}.` : null;
  }
  const reason = ['', 'Error', 'Completed'].includes(end.reason) ? '' : ` (${end.reason})`;
  const isLate = loss.isLastRenewal && end.atMs - loss.atMs >= 2 * roundingMs;
  const when = isLate ? `, ${span(end.atMs - loss.atMs)} after the last renewal` : '';
  const restarts = end.restarts === 0 ? '' : ` It has restarted ${counted(end.restarts, 'time')}.`;
  return `The container ${end.container} ended with exit code ${end.exitCode}${reason} at ${clockTime(end.atMs)}${when}.${restarts}`;
}

function successorOf({ next, holder, vacantMs }: Loss): string | null {
  if (next === null) return vacantMs === null ? null : `Nobody had taken the lock by ${instant(vacantMs)}.`;
  if (next.holder !== null && next.holder === holder) return `It led again at ${clockTime(next.atMs)}.`;
  return `${next.holder ?? 'A candidate'} took the lock at ${clockTime(next.atMs)}.`;
}

function waitLess({ loss }: Circumstances): string {
  return loss.releasedMs === null
    ? ' A policy with `deadHolder: {action: Release}` shortens the wait for the next leader.'
    : '';
}

export const advice: Readonly<Record<Cause, (around: Circumstances) => string>> = {
  Released: () => 'Nothing: this was an orderly handover.',
  PodDeleted: () =>
    'Release the lock at shutdown (client-go: ReleaseOnCancel; controller-runtime: LeaderElectionReleaseOnCancel), so that the next leader need not wait.',
  OutOfMemory: (around) =>
    `Raise the memory limit${around.end?.memoryLimit == null ? '' : ` of ${around.end.memoryLimit}`}, or find what uses the memory.${waitLess(around)}`,
  Crashed: (around) => {
    const isKilled = around.end?.exitCode === 137;
    return `${isKilled ? 'Find what killed the process; a liveness probe leaves an Event on the pod' : `Read why it ended${previousLog(around)}`}.${waitLess(around)}`;
  },
  HolderStalled: ({ failures }) =>
    failures.length > 0
      ? 'Check the network between this pod and the API server: its requests did not arrive.'
      : 'Look for CPU throttling, long pauses and a broken network of this pod. Its log shows whether it tried to renew.',
  NodeLost: ({ nodeSilence }) =>
    `Check the node ${nodeSilence?.node ?? ''}, and spread the candidates over several nodes.`,
  ControlPlaneUnavailable: outlast,
  Throttled: (around) =>
    tellingFailure(around)?.error === 'limiter'
      ? 'Give the election a client of its own, or raise the QPS of the one that it shares.'
      : 'Give the elections of workloads a priority level of their own: manifests/examples/election-level.yaml is an example. Do not use the level `leader-election`: slow writes there cost the control plane its leaders.',
  Forbidden: (around) =>
    /Unauthorized|credentials|\b401\b/.test(tellingFailure(around)?.message ?? '')
      ? 'The token was not accepted. Check that its ServiceAccount exists, and that the program reads the token file again.'
      : `Grant the candidates get, create and update on ${around.loss.lock}.`,
  BlockedByAdmission: (around) => {
    const admitter =
      admitterIn(tellingFailure(around)?.message ?? '') ??
      'the slow webhook, which the API server’s log names';
    return admitter.includes('lockwarden')
      ? `\`lockwarden review\` and \`lockwarden status\` show why ${admitter} refused.`
      : `Repair ${admitter}, or exclude Leases from it.`;
  },
  TakenEarly: ({ loss }) =>
    `Check the lease duration and the clock of ${loss.next?.holder ?? 'the new holder'}. lockwarden refuses such a takeover where it is enforced, unless it is suspended: see \`lockwarden explain ${loss.lock}\`.`,
  NoCandidate: () =>
    'Restart the pods. Make the program exit, or stand again, when it loses the lock. Its log shows whether it tries and is refused.',
  Unknown: missing,
};

function previousLog({ loss, end }: Circumstances): string {
  const [namespace, name] = loss.pod?.split('/') ?? [];
  if (name === undefined || end === null) return '';
  return `: \`kubectl logs --previous -n ${namespace ?? ''} ${name} -c ${end.container}\``;
}

/** LIMIT: a lease that outlasts more makes each real failover take minutes. */
const outlastMaxMs = 120_000;

function outlast({ outage, loss }: Circumstances): string {
  if (outage === null)
    return 'Check the API server and etcd at that time. A renew deadline longer than the outage keeps the leader.';
  const awayMs = outage.toMs - outage.fromMs;
  const away = `The API server was away for ${duration(awayMs)}`;
  if (awayMs > outlastMaxMs) return `${away}. No useful lease outlasts that: check the API server and etcd.`;
  // Half as much again, because the last renewal came before the outage and the next one comes after it.
  const roundUp = (ms: number): number => Math.ceil(ms / 5_000) * 5_000;
  const deadlineMs = roundUp(1.5 * awayMs);
  const leaseMs = roundUp(1.5 * deadlineMs);
  if (leaseMs <= (loss.leaseMs ?? 0)) return `${away}. Make the program retry until its renew deadline.`;
  return `${away}; a renew deadline of ${seconds(deadlineMs)}, with a lease of ${seconds(leaseMs)}, would have kept this leader. A failover then takes as long as that lease.`;
}

/** Says which evidence would tell. */
function missing(around: Circumstances): string {
  const { loss, end, failures } = around;
  if (failures.length > 0)
    return 'The network, a slow webhook and a busy API server all look like this. The audit log (--audit-log) or the logs of other leaders would tell.';
  if (loss.gaveUpMs !== null)
    return 'No request failed, so another candidate had the lock. lockwarden’s log or the audit log (--audit-log) would tell whether it came early.';
  if (end !== null && !wasKilled(end) && loss.isLastRenewal)
    return `A leader exits like this when it misses its renew deadline; a longer deadline and lease outlast short faults. Its log would tell why${previousLog(around)}.`;
  if (loss.ending === 'replaced')
    return 'The audit log (--audit-log) would tell, and so would lockwarden’s log if it ran at that time.';
  return 'The holder’s log (--log), the status of its pod or the audit log (--audit-log) would tell.';
}
