/** The policy that takes the price off a long lease. docs/failover.md describes it. Pure. */
import { seconds } from '../../core/message.ts';
import { textAt } from '../../locks/json.ts';
import { apiVersion } from '../../policy/api.ts';
import { isUnguardedNamespace } from '../../policy/built-in.ts';
import { shellWord } from '../../print/shell.ts';
import { isPartial } from '../lock-names.ts';
import { isStaticPod, type Deployed } from './deployed.ts';
import type { Program } from './programs.ts';

/** docs/diagnose.md describes the keys. */
export interface RemedyStep {
  readonly text: string;
  /** For a POSIX shell. It may have several lines. */
  readonly command: string | null;
}

/** Why no policy can shorten the failover of this lock; null if one can. */
export function obstacleToRelease(
  lock: string,
  program: Program | null,
  deployed: Deployed | null,
): string | null {
  if (program?.noRelease !== undefined) return program.noRelease;
  if (/^(?:configmap|endpoints)\//.test(lock))
    return 'lockwarden releases only Leases, so move the election to one';
  return deployed !== null && isStaticPod(deployed) ? 'lockwarden releases no locks of static pods' : null;
}

export interface ReleaseQuestion {
  readonly lock: string;
  readonly deployed: Deployed | null;
  readonly ownNamespace: string;
  readonly leaseMs: number;
  readonly retryPeriodMs: number;
}

/** LIMIT: a renewal is late after 1.25 retry periods, a candidate tries again within 2.2, and the kubelet and the release take the rest. */
function failoverMs(retryPeriodMs: number): number {
  return Math.round(3.45 * (retryPeriodMs / 1_000) + 1.5) * 1_000;
}

/** Null if it would save too little, because the candidates try so seldom. */
export function releaseStep(question: ReleaseQuestion): RemedyStep | null {
  const { lock, deployed, ownNamespace, leaseMs, retryPeriodMs } = question;
  if (failoverMs(retryPeriodMs) > (2 / 3) * leaseMs) return null;
  const [, inNamespace = '', called = ''] = lock.split('/');
  // The API server refuses these capitals, so a policy cannot be applied before they are filled in.
  const namespace = isPartial(inNamespace) ? 'NAMESPACE' : inNamespace;
  const name = isPartial(called) ? 'NAME' : called;
  const isAmbiguous = deployed !== null && deployed.container === null;
  const container = isAmbiguous ? 'CONTAINER' : textAt(deployed?.container, 'name');
  const isClusterWide = isUnguardedNamespace(namespace);
  const policyName = `failover-${isClusterWide ? `${namespace}.` : ''}${name}`.slice(0, 253);
  const parts = {
    kind: isClusterWide ? 'ClusterLockPolicy' : 'LockPolicy',
    metadata: { name: policyName, ...(!isClusterWide && { namespace }) },
    match: { kinds: ['Lease'], ...(isClusterWide && { namespaces: [namespace] }), names: [name] },
    deadHolder: { action: 'Release', ...(container !== '' && { container }) },
  };
  const policy = `
{ "apiVersion": "${apiVersion}", "kind": "${parts.kind}", "metadata": ${JSON.stringify(parts.metadata)},
  "spec": { "match": ${JSON.stringify(parts.match)}, "deadHolder": ${JSON.stringify(parts.deadHolder)} } }`;
  const account = shellWord(`${ownNamespace}:lockwarden`);
  const sentences = [
    'Do not use this policy if the leader’s work outlives its process, such as calls to a cloud API.',
    `With it and lockwarden’s component \`failover\` (Helm: failover=true), a standby replaces a dead leader within about ${seconds(failoverMs(retryPeriodMs))}.`,
    isClusterWide && 'lockwarden then also refuses thefts of this lock, which it leaves alone by default.',
    container === '' && 'If the pod has sidecars, add `container` to `deadHolder`.',
    (isAmbiguous || isPartial(inNamespace + called)) && 'Fill in the capitals.',
  ];
  return {
    text: sentences.filter((each) => each !== false).join(' '),
    command: [
      `kubectl -n ${shellWord(namespace)} create rolebinding lockwarden-failover --clusterrole=lockwarden-failover --serviceaccount=${account}`,
      `echo ${shellWord(policy.trimStart())} | kubectl apply -f -`,
    ].join('\n'),
  };
}
