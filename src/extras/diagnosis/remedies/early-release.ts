/**
 * The advice about failover: a warning that a long lease slows it down, and a policy with which lockwarden releases a dead holder's lock
 * early (docs/extras/failover.md). Pure.
 */
import { parseLockRef } from '../../../core/lock.ts';
import { formatSeconds } from '../../../core/message.ts';
import { kubeSystemWebhookWarning } from '../../../policy/add-ons.ts';
import { apiVersion } from '../../../policy/api.ts';
import { inlineStep, shellStep } from '../../../text/print/advice.ts';
import { quoteForShell } from '../../../text/print/shell.ts';
import { leaseLimitWarning } from './bounds.ts';
import type { ElectionDurations } from './durations.ts';
import { proposeReleasePolicy, type ReleasePrediction } from './release-prediction.ts';
import { joinSentences, buildRemedyStep, type RemedyStep } from './step.ts';
import type { RemedyInputs } from './inputs.ts';

type Pace = Pick<ElectionDurations, 'leaseMs' | 'retryPeriodMs'>;

export const failoverClusterRoleName = 'lockwarden-failover';
const component = 'lockwarden’s component `failover` (Helm: failover=true)';
/**
 * The exit code that does not prove a process's end. Container runtimes also report it for a process that they have lost track of, which
 * may still run.
 */
export const unprovenExitCode = 255;

/**
 * How long a failover takes with an early release.
 * LIMIT: a renewal is late after 1.25 retry periods, a candidate retries within 2.2, and the kubelet and the release take another 1.5 s.
 */
function failoverMs(retryPeriodMs: number): number {
  return Math.round(3.45 * (retryPeriodMs / 1_000) + 1.5) * 1_000;
}

/** Whether an early release saves at least a third of the lease. It does not if candidates retry seldom. */
function isWorthwhile({ leaseMs, retryPeriodMs }: Pace): boolean {
  return failoverMs(retryPeriodMs) <= (2 / 3) * leaseMs;
}

/** The step that warns how much the longer lease slows a failover down. */
export function slowFailoverStep(
  inputs: RemedyInputs,
  prediction: ReleasePrediction,
  pace: Pace,
): RemedyStep {
  const { present, deployed, program, live } = inputs;
  const now =
    (present.leaseMs ?? Infinity) < pace.leaseMs ? ` (now ${formatSeconds(present.leaseMs ?? 0)})` : '';
  const price = `The longer lease has a price. After a crash, or a rollout without a release, the next leader waits up to ${formatSeconds(pace.leaseMs)}${now}`;
  const caveat =
    deployed === null &&
    program === null &&
    'If the lock moves an address or a volume, leave the durations as they are.';
  if (prediction.kind === 'never')
    return buildRemedyStep([`${price}; ${prediction.why}.`, caveat, leaseLimitWarning(inputs)]);
  const isInForce = prediction.isApplied && live?.setup?.lacksPermission === false && isWorthwhile(pace);
  return buildRemedyStep([
    `${price}.`,
    isInForce &&
      `A policy with \`deadHolder\` covers this lock already. ${effectOf(inputs, prediction, pace)}`,
    'A frozen leader or a lost node costs that time even with `Release` in a policy.',
    caveat,
    leaseLimitWarning(inputs),
  ]);
}

/** Says how fast a failover would be with the policy, and in which cases. */
function effectOf(
  { around, live, deployed }: RemedyInputs,
  prediction: ReleasePrediction,
  { leaseMs, retryPeriodMs }: Pace,
): string {
  if (prediction.kind !== 'released')
    return `It is not known whether the policy would release this lock, because ${prediction.why}.`;
  // If replicas did not see the holder take the lock, they search for its pod only in the lock's namespace.
  const isUnseen =
    live?.holder?.isSeen === false && live.holder.pod.namespace !== parseLockRef(around.loss.lock).namespace;
  const soon = `With the policy and a retry period of ${formatSeconds(retryPeriodMs)}, a standby takes over within about ${formatSeconds(failoverMs(retryPeriodMs))}`;
  return joinSentences([
    prediction.end === 'container'
      ? `${soon} after a crash of the leader or the end of its pod.`
      : `${soon} after the end of the leader’s pod, as in a rollout or a drain. A crash does not free the lock, because the identity has no UUID of its process. A restarted container goes on if its identity is the same; while it is in back-off, a standby waits up to ${formatSeconds(leaseMs)}.`,
    `After three early releases in ten minutes, the next leader waits up to ${formatSeconds(leaseMs)} again.`,
    deployed?.workload?.object.spec?.replicas === 1 &&
      'This workload has no standby, so add the time until its only replica runs again.',
    isUnseen &&
      'This holds from the next leader on, as after a rollout, because lockwarden has not seen the present one take the lock.',
    around.end?.exitCode === unprovenExitCode &&
      `An exit with the code ${unprovenExitCode}, as in this incident, frees no lock.`,
  ]);
}

/**
 * The step that advises a policy for an early release, or the permission that such a policy lacks. Null if it would not help, or is in
 * force already.
 */
export function earlyReleaseStep(
  inputs: RemedyInputs,
  prediction: ReleasePrediction,
  pace: Pace,
): RemedyStep | null {
  if (prediction.kind === 'never' || !isWorthwhile(pace)) return null;
  const { deployed, ownNamespace, live } = inputs;
  const { policy, namespace, name, hasBlanks } = proposeReleasePolicy(inputs);
  const grant =
    live?.setup?.hasRoleBinding === true
      ? null
      : shellStep`kubectl -n ${namespace} create rolebinding ${failoverClusterRoleName} --clusterrole=${failoverClusterRoleName} --serviceaccount=${ownNamespace}:lockwarden`;
  if (prediction.isApplied) {
    const text = `A policy asks for an early release, but lockwarden may not patch this Lease. It needs ${component}, and a RoleBinding.`;
    return live?.setup?.lacksPermission === true ? buildRemedyStep([text], grant) : null;
  }
  const { ref, spec } = policy;
  const isClusterWide = ref.kind === 'ClusterLockPolicy';
  const metadata = { name: ref.name, ...(!isClusterWide && { namespace }) };
  const manifest = `{ "apiVersion": "${apiVersion}", "kind": "${ref.kind}", "metadata": ${JSON.stringify(metadata)},\n  "spec": ${JSON.stringify(spec)} }`;
  const sentences = [
    'Do not use this policy if the leader’s work outlives its process, such as calls to a cloud API.',
    `It needs ${component}.`,
    effectOf(inputs, prediction, pace),
    isClusterWide && 'lockwarden then also rejects thefts of this lock, which it leaves alone by default.',
    namespace === 'kube-system' && kubeSystemWebhookWarning,
    deployed === null && 'If the pod has sidecars, add `container` to `deadHolder`.',
    hasBlanks && 'Fill in the capitals.',
    `Before you rely on it, check that ${inlineStep`lockwarden explain lease/${name} -n ${namespace}`} says “the lock is released”.`,
  ];
  // The `echo` of zsh would read the backslashes of JSON as escapes.
  const commands = [grant, `printf %s ${quoteForShell(manifest)} | ${shellStep`kubectl apply -f -`}`];
  return buildRemedyStep(sentences, commands.filter((each) => each !== null).join('\n'));
}
