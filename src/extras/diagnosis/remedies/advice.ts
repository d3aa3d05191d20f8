/** The advice for each cause of a loss: what to change or, if the cause is unknown, which evidence would reveal it. Pure. */
import { accountOf } from '../../../core/holder/identity.ts';
import { adviceAgainstDeleting } from '../../../enforcing/culprit.ts';
import { lockKindPatterns } from '../../../core/names/kind-names.ts';
import { remedyForReason } from '../../../core/reasons.ts';
import { annotationLockKinds } from '../../../core/lock.ts';
import { leaderAnnotation } from '../../../core/locks/annotation.ts';
import { containsPodName } from '../../../core/holder/pod-names.ts';
import { inlineStep, shellStep } from '../../../text/print/advice.ts';
import { capitalised, joinWords } from '../../../text/print/words.ts';
import { mayHaveReleased, type Circumstances } from '../causes/circumstances.ts';
import { gaveUpAfterTakeover } from '../evidence/evidence.ts';
import {
  isUnanswered,
  errorBehindTimeouts,
  clearestFailure,
  controlPlaneSign,
} from '../causes/failed-requests.ts';
import { wasKilledBySignal } from '../evidence/pod-facts.ts';
import {
  admitterOf,
  connectFailurePattern,
  describeAdmitter,
  rejectingRuleOf,
  type Admitter,
} from '../evidence/failure.ts';
import { isLockNameIncomplete, describePartlyNamedLock } from '../evidence/lock-names.ts';
import { slowReadMs } from '../evidence/meanwhile.ts';
import type { LockLossCause, LockLoss } from '../../../symptoms/loss.ts';

/**
 * A sentence to add for a Lease of Apache Camel; empty for other locks. It is recognised by its default name, because the evidence has no
 * labels.
 */
function ifCamel({ lock }: LockLoss): string {
  return /^lease\/[^/]+\/leaders-/.test(lock)
    ? ' Camel does this on purpose if the holder is not ready.'
    : '';
}

export const uniqueIdentityAdvice =
  'Give each process an identity of its own, such as its pod’s name and a random suffix. With one identity, all of them lead.';

export const adviceByCause: Readonly<Record<LockLossCause, (around: Circumstances) => string>> = {
  Released: () => 'Nothing: this was an orderly handover.',
  PodDeleted: (around) =>
    (around.mayBeUninstalled
      ? 'Nothing, if the workload was uninstalled: that may remove the pod’s permissions before it can release the lock. '
      : '') +
    (mayHaveReleased(around) ? 'Nothing, if the pod released its lock; that was not seen. ' : '') +
    'If you can change the program, release the lock at shutdown (client-go: ReleaseOnCancel; controller-runtime: LeaderElectionReleaseOnCancel), so that the next leader need not wait.',
  OutOfMemory: (around) =>
    `Raise the memory limit${around.end?.memoryLimit == null ? '' : ` of ${around.end.memoryLimit}`}, or find what uses the memory.`,
  Crashed: (around) =>
    around.end?.exitCode === 137
      ? 'Find what killed the process; a liveness probe leaves an Event on the pod.'
      : `Read why it ended${previousLog(around)}.`,
  HolderStalled: ({ failures, meanwhile }) => {
    if (meanwhile?.peers.areLateOnNode === true)
      return 'Check the load and the network of this pod’s node: other leaders there were late too.';
    return failures.length > 0
      ? 'Check the network between this pod and the API server: its requests did not arrive.'
      : 'Look for CPU throttling, long pauses and a broken network of this pod. Its log shows whether it tried to renew.';
  },
  NodeLost: ({ nodeSilence }) =>
    `Check the node ${nodeSilence?.node ?? ''}, and spread the candidates over several nodes.`,
  ControlPlaneUnavailable: adviceForControlPlane,
  Throttled: (around) =>
    clearestFailure(around)?.error === 'limiter'
      ? 'Give the election a client of its own, or raise the QPS of the one that it shares.'
      : 'Give the elections of workloads a priority level of their own: manifests/examples/election-level.yaml is an example. Do not use the level `leader-election`: slow writes there cost the control plane its leaders.',
  Forbidden: (around) =>
    around.rejections.length > 0 || (around.loss.ending === 'blocked' && around.loss.next !== null)
      ? `${adviceForForbidden(around)} The lock was taken afterwards, so this may have been done.`
      : adviceForForbidden(around),
  BlockedByAdmission: (around) => {
    const failure = clearestFailure(around);
    const remedy = failure && remedyForReason(rejectingRuleOf(failure));
    if (remedy !== null)
      return `${remedy} ${inlineStep`lockwarden status`} shows whether the rejections go on.`;
    if (failure?.message.includes('exceeded quota') === true)
      return 'Raise the ResourceQuota that the error names, or delete objects that count against it, so that the lock can be created.';
    const admitter = blockerOf(around);
    if (admitter === null)
      return `Find the slow webhook: ${inlineStep`lockwarden locks`} lists those that intercept this lock. Exclude Leases from it.`;
    return admitter.name.includes('lockwarden')
      ? `${inlineStep`lockwarden review --cluster`} shows why ${describeAdmitter(admitter)} rejected, and ${inlineStep`lockwarden status`} whether that goes on.`
      : `Repair ${describeAdmitter(admitter)}, or exclude Leases from it.`;
  },
  TakenEarly({ loss }) {
    if (loss.releaseNote !== undefined) return 'Nothing, if the release was intended.';
    const repair =
      loss.freedBy === undefined
        ? `${ifHandedOn(loss)}If ${loss.next?.holder ?? 'the new holder'} is a program, check its lease duration and its clock.${ifCamel(loss)}`
        : `Stop ${accountOf(loss.freedBy)} from releasing locks that others hold.`;
    return `${repair} To see who is exempt, and which takeovers are rejected: ${inlineStep`lockwarden explain ${loss.lock}`}.`;
  },
  NoCandidate: () =>
    'Restart a pod only if it should lead. Make the program exit, or stand again, when it loses the lock. Its log shows whether it tries and is rejected.',
  ProbeFailed: () =>
    `The probe killed the leader. Find out why it failed (${inlineStep`kubectl describe pod`}), and give it a longer timeout or more attempts if the program was only busy. A probe that depends on the API server fails in every outage.`,
  BadCertificate: (around) =>
    / expired|not yet valid/.test(clearestFailure(around)?.message ?? '')
      ? 'A certificate has expired, or the clock of this node is wrong. Check the clock, and renew the certificates of the control plane.'
      : 'The client does not trust the API server. Check the CA that it uses, and that the certificate covers the address that it calls.',
  NamespaceMissing: (around) =>
    /empty namespace|leader election namespace|not running in-cluster/.test(
      clearestFailure(around)?.message ?? '',
    )
      ? 'The program does not know the namespace of its lock. Give it one in its flags, or in the variable that it reads, often POD_NAMESPACE from the field metadata.namespace.'
      : 'The namespace of the lock is missing or being deleted. Create it, or configure the program to keep its lock in its own namespace.',
  LockMissing: () =>
    'This client does not create its lock. Create it, and check that your deployment tool does not leave it out or prune it.',
  LockDeleted: ({ loss: { freedBy } }) =>
    freedBy === undefined
      ? 'Find what deletes the lock, such as a cleanup job or a deployment tool that prunes. A policy with `deletion: Deny` rejects the deletion of a live lock.'
      : adviceAgainstDeleting([freedBy]),
  SharedIdentity: () => uniqueIdentityAdvice,
  BrokenRecord: ({ loss }) => brokenRecordAdvice(loss.lock),
  InvalidLock: (around) => adviceForInvalidLock(clearestFailure(around)?.message ?? ''),
  Unknown: adviceForUnknownCause,
};

/** The webhook or admission policy that blocked the requests; null if no error or log line names one. */
export function blockerOf(around: Circumstances): Admitter | null {
  const witnesses = [clearestFailure(around), errorBehindTimeouts(around), controlPlaneSign(around)];
  return witnesses.flatMap((each) => (each && admitterOf(each)) ?? [])[0] ?? null;
}

/** Advises on a request that was forbidden or not authenticated: which permissions to grant, or which credentials to check. */
function adviceForForbidden(around: Circumstances): string {
  const { error, message = '' } = clearestFailure(around) ?? {};
  if (around.signs.some(({ about }) => about === 'expiredClient'))
    return 'The client certificate has expired, or a clock is wrong. Renew it, and restart the program.';
  if (error === 'unauthorized')
    return 'The credentials were not accepted. Check that the token or the client certificate has not expired, that the ServiceAccount exists, and that the program reads the token file again.';
  if (message.includes('managed-namespaces-limitation'))
    return 'GKE Autopilot manages this namespace, and no role helps. Configure the program to keep its lock in its own namespace.';
  const { lock } = around.loss;
  // The resource comes from the error, because a client may keep one election in a ConfigMap and a Lease, and lack permissions for only
  // one.
  const [, verb = '', resource] =
    new RegExp(String.raw`cannot (\w+) (?:resource ")?(${lockKindPatterns.resource})`).exec(message) ?? [];
  const verbs = [...new Set(['get', 'create', 'update', verb || 'get'])].join(', ');
  if (resource === undefined) return `Grant the candidates ${verbs} on ${describePartlyNamedLock(lock)}.`;
  const namespace = lock.split('/')[1] ?? '';
  return `Grant the candidates ${verbs} on ${resource} in ${isLockNameIncomplete(namespace) ? 'the namespace of the lock' : `the namespace ${namespace}`}.`;
}

/** Advises which setting to correct, given the error about an invalid lock. */
function adviceForInvalidLock(message: string): string {
  if (/name may not be empty|LeaderElectionID|name: Required value/.test(message))
    return 'The program does not know the name of its lock. Give it one in its flags.';
  if (/metadata\.name|invalid resource name/.test(message))
    return 'Give the lock a valid name in the program’s flags or code: lower-case letters, digits, dashes and dots, with a letter or digit at both ends and beside each dot.';
  if (/leaseDuration|renewDeadline/.test(message))
    return 'Correct the durations: the lease must be at least a second, and longer than the renew deadline, which must be more than 1.2 times the retry period.';
  if (message.includes('lock is removed'))
    return 'This client no longer has that kind of lock. Configure it to use `leases`.';
  return 'Correct the setting that the error names. No pod with that setting can lead.';
}

/** A clause with the command that prints the log of the ended container; empty if the pod or the container is not known. */
function previousLog({ loss, end }: Circumstances): string {
  const [namespace, name] = loss.pod?.split('/') ?? [];
  if (name === undefined || end === null) return '';
  return `: ${inlineStep`kubectl logs --previous -n ${namespace ?? ''} ${name} -c ${end.container}`}`;
}

/** Whether the only evidence of an outage is a pause in an audit log, which may just lack a piece. */
export function mayBeAuditGap({ outage, failures, othersFailed, signs, loss }: Circumstances): boolean {
  const hasWitness = failures.length + othersFailed.length + signs.length > 0 || loss.gaveUpMs !== null;
  return outage?.isAudited === true && !hasWitness;
}

function adviceForControlPlane(around: Circumstances): string {
  const { outage, loss, meanwhile } = around;
  if (clearestFailure(around)?.message.includes('database space exceeded') === true)
    return 'etcd is full. Compact and defragment it, and then disarm its alarm.';
  if (loss.ending === 'blocked')
    return 'Check the API server and etcd at that time, and the address that the candidate calls.';
  if (mayBeAuditGap(around))
    return 'Either the API server was away, or a piece of the audit log is missing. If the log is complete, check the API server and etcd at that time.';
  const isEtcd =
    controlPlaneSign(around)?.about === 'etcd' ||
    (meanwhile?.server != null && meanwhile.answerMs >= slowReadMs);
  return outage === null && isEtcd
    ? 'etcd was slow: check its disk, its CPU and its network.'
    : 'Check the API server and etcd at that time.';
}

/** Advises removing an unreadable leader annotation. The command has placeholders for unknown parts of the lock's name. */
export function brokenRecordAdvice(lock: string): string {
  const [kind = '', namespace = '', name = ''] = lock.split('/');
  const object = annotationLockKinds.some((each) => each.toLowerCase() === kind) ? kind : 'configmap';
  const where = isLockNameIncomplete(namespace) ? 'NAMESPACE' : namespace;
  const which = isLockNameIncomplete(name) ? 'NAME' : name;
  const command = shellStep`kubectl -n ${where} annotate ${object}/${which} ${leaderAnnotation}-`;
  const other =
    object === kind
      ? ''
      : ' (or endpoints/NAME; if the lock is only a Lease, something garbles the API server’s answers)';
  return `If the record is still unreadable, nobody can lead until it is removed: \`${command}\`${other}. Find what wrote it, such as a deployment tool or a restore.`;
}

/** Advises on a loss with an unknown cause: what may have happened, and which evidence would tell. */
function adviceForUnknownCause(around: Circumstances): string {
  const { loss, end } = around;
  if (loss.owner !== undefined) return adviceForOwnedLock(loss.owner, loss.lock);
  if (loss.ending === 'waiting')
    return `Nobody seems to renew this lock. ${inlineStep`lockwarden locks`} shows whether it has expired; if so, update the candidate’s client.`;
  if (clearestFailure(around) !== null) return adviceForUnclearErrors(around);
  if (gaveUpAfterTakeover(loss))
    return `The holder gave up only after another had taken the lock, so two may have led at once. It was frozen, or the lock was taken early. ${wouldTell(around, auditLog)}`.trimEnd();
  if (loss.gaveUpMs !== null)
    return `No error is known to belong to this loss: a request may have hung, the process may have been paused, or another candidate had the lock. ${wouldTell(around, auditLog)}`.trimEnd();
  if (loss.ending === 'silent')
    return `It may have released the lock. ${wouldTell(around, holderLog, auditLog)}`.trimEnd();
  if (end !== null && !wasKilledBySignal(end) && loss.isLastRenewal)
    return `A leader exits like this when it misses its renew deadline. Its log would tell why${previousLog(around)}.`;
  if (around.isKilledNearDeletion)
    return 'Its pod was deleted within seconds of that end, and the clocks cannot tell which came first. The end of the holder’s log shows whether it crashed.';
  if (loss.ending === 'replaced' && !around.isAudited) return wouldTell(around, auditLog);
  return wouldTell(around, holderLog, 'the status of its pod', auditLog);
}

// These name the command and not only its flag, because the advice also appears in Events, `replay` and `review`.
const holderLog = 'the holder’s log (diagnose --log)';
const auditLog = 'the audit log (diagnose --audit-log)';

/** A sentence that names the `sources` that would reveal the cause. It leaves out the logs that were read already. */
function wouldTell({ isAudited, loss }: Circumstances, ...sources: readonly string[]): string {
  const read = [isAudited && auditLog, loss.process !== null && holderLog];
  const unread = sources.filter((each) => !read.includes(each));
  return unread.length === 0 ? '' : capitalised(`${joinWords(unread, 'or')} would tell.`);
}

/** Advises a candidate that waits for a leader-for-life lock to look at the pod that owns it. */
function adviceForOwnedLock(owner: string, lock: string): string {
  const namespace = lock.split('/')[1] ?? '';
  const isNamed = owner !== '' && !isLockNameIncomplete(namespace);
  const command = isNamed ? `: ${inlineStep`kubectl get pod ${owner} -n ${namespace}`}` : '';
  return `A healthy standby waits like this too, so look at the owner${command}. If it was evicted or has ended, it keeps the lock until it is deleted.`;
}

/** Advises on failed requests whose errors prove no cause, such as conflicts and timeouts. */
function adviceForUnclearErrors(around: Circumstances): string {
  const { error, message = '' } = clearestFailure(around) ?? {};
  if (error === 'conflict')
    return 'Another client wrote the lock, or a write that had timed out was stored. Look for a second process with the same identity; the audit log (diagnose --audit-log) names the writer.';
  if (error === 'other')
    return 'The error above is incomplete, or none of the usual ones. The lines around it in the log may say more.';
  if (connectFailurePattern.test(message))
    return 'The pod could not connect. Check its network (NetworkPolicies, DNS, kube-proxy); the logs of other leaders would tell whether the API server was away.';
  // A slow webhook is a suspect only if a write timed out: admission never sees a read, nor a request that the client's rate limiter held
  // back.
  const hasWritten = around.failures.some(
    (each) => !each.isRead && isUnanswered(each) && !each.message.includes('rate limiter'),
  );
  const suspects = hasWritten
    ? 'The network, a slow webhook and a busy API server all'
    : 'The network and a busy API server both';
  return `${suspects} look like this. ${wouldTell(around, auditLog, 'the logs of other leaders')}`.trimEnd();
}

/**
 * A sentence to add if the writing pod put another name than its own into the lock; otherwise empty. Such a pod may go by its node's name,
 * or keep the lock for others.
 */
function ifHandedOn({ next, releaser }: LockLoss): string {
  const [, pod] = next?.writer?.split('/') ?? [];
  if (pod === undefined || releaser !== null || containsPodName(next?.holder ?? pod, pod)) return '';
  return `Nothing, if the pod ${pod} handed the lock on, which lockwarden logs as \`HandedOn\`. `;
}
