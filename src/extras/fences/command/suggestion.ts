/**
 * Suggests a fence for a lock, from its holder's pod, and from the candidates' writes in an audit log, or else from their RBAC permissions.
 *
 * A resource that a standby or a starting pod wrote or tried to write is omitted, because a fence would turn a harmless 409 into 403.
 * Permissions do not show what standbys write, so without a log only custom resources are suggested. A built-in resource is narrowed to the
 * lock's namespace if the holders wrote it only there, and `*` covers whole custom API groups if there are more resources than a fence may
 * list.
 */
import type { KubeConfig } from '@kubernetes/client-node';
import type { Pod } from '../../../kube-client/objects.ts';
import { leases as leaseResource, pods as podResource } from '../../../kube-client/resources.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { resolveHolderPod } from '../../../core/holder/holder-pod.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { usageError } from '../../../runtime/errors.ts';
import { lockFenceKind, type LockFenceObject } from '../api.ts';
import { describeFenceGap, impersonationGapOf } from '../gaps.ts';
import type { FencedServiceAccount } from '../impersonation.ts';
import { quoteUntrustedText } from '../../../core/message.ts';
import {
  holderIdentityPattern,
  startsWithPodName,
  podNameLengthMax,
  workloadNameLengthMax,
  possibleWorkloadsOf,
} from '../pods.ts';
import { fenceForWrites } from './suggested-resources.ts';
import type { FenceProposal } from './suggested-entries.ts';
import { apiVersion } from '../../../policy/api.ts';
import { printable } from '../../../text/print/text.ts';
import { PodRequestReader } from '../../audit-logs/audit-pods.ts';
import { impersonationUnknownMessage, canImpersonate } from './read-impersonation.ts';
import { PodWriteCollector, type CurrentElectionState } from './pod-writes.ts';
import { proposeFromRbac } from './writable.ts';
import type { AuditEvent } from '../../audit-logs/audit-check.ts';

interface FenceSuggestion {
  /** The LockFence, which only warns. */
  readonly fence: LockFenceObject;
  /** Which resources the fence narrows, omits or may have missed, and why. */
  readonly notes: readonly string[];
}

/** Calls `onEvent` for each audit event of one user, in time order. */
export type AuditEventReader = (user: string, onEvent: (event: AuditEvent) => void) => Promise<void>;

/**
 * Suggests a fence from the audit events of `readEvents` or, if that is null, from RBAC permissions.
 *
 * @throws KubeError, or LockwardenError if the lock cannot be fenced
 */
export async function suggestFence(
  client: KubeClient,
  config: KubeConfig,
  lock: LockRef,
  readEvents: AuditEventReader | null,
): Promise<FenceSuggestion> {
  const { kind, namespace, name } = lock;
  if (kind !== 'Lease') throw unfenceable(describeLock(lock), 'only Leases can be fenced');
  const election = await readElection(client, namespace, name);
  const { serviceAccount, workload } = election;
  const user = `system:serviceaccount:${namespace}:${serviceAccount}`;
  const { writes, notes } =
    readEvents === null
      ? await proposeFromRbac(client, config, user, namespace)
      : await proposalFromLog(readEvents, user, election);
  if (writes.length === 0) {
    const why =
      readEvents === null
        ? 'its ServiceAccount may write no custom resource, so give --audit-log, or write the fence by hand'
        : 'the audit log has no writes that only holders of the lock have made';
    throw unfenceable(describeLock(lock), printable([why, ...notes].join('; ')));
  }
  const candidates = { serviceAccount, ...(workload !== serviceAccount && { workload }) };
  // A fence's name must be a DNS label: no dots, at most 63 characters, and no trailing `-`.
  const metadata = {
    name: name
      .replaceAll('.', '-')
      .slice(0, 63)
      .replace(/(?<!-)-+$/, ''),
    namespace,
  };
  const spec = { lock: name, candidates, writes, enforcement: 'Warn' };
  const gaps = await impersonationNotes(client, config, { namespace, candidates, writes });
  return {
    fence: { apiVersion, kind: lockFenceKind.kind, metadata, spec },
    notes: [...notes, ...gaps, nextStep],
  };
}

async function impersonationNotes(
  client: KubeClient,
  config: KubeConfig,
  fence: FencedServiceAccount,
): Promise<readonly string[]> {
  const mayImpersonate = await canImpersonate(client, fence, config);
  if (mayImpersonate === false) return [];
  return [
    `this fence: ${mayImpersonate ? describeFenceGap(impersonationGapOf(fence)) : impersonationUnknownMessage}`,
  ];
}

const nextStep =
  'this fence only warns, because standbys may make writes that were not seen. Watch its warnings through a rollout before you set Deny';

const noHolders =
  'the audit log has no writes to the lock, so a former holder looks like a standby. Let the audit policy log Leases';

async function proposalFromLog(
  readEvents: AuditEventReader,
  user: string,
  election: CurrentElectionState,
): Promise<FenceProposal> {
  const log = new PodWriteCollector(election);
  const audit = new PodRequestReader((request, role) => log.add(request, role));
  await readEvents(user, (event) => audit.read(event));
  audit.end();
  if (log.eventsOfPods === 0) {
    const why =
      log.events === 0
        ? `the audit log has no requests of \`${user}\``
        : 'the audit log does not say which pod made a request, so the leader’s writes cannot be told from the others';
    const lock = describeLock({ kind: 'Lease', namespace: election.namespace, name: election.lock });
    throw unfenceable(
      lock,
      `${why}. Leave out --audit-log to get a fence from the permissions of the ServiceAccount`,
    );
  }
  const { writes, notes } = fenceForWrites(election.namespace, log.writes);
  return { writes, notes: log.showsHolders ? notes : [...notes, noHolders] };
}

function unfenceable(lock: string, why: string): Error {
  return usageError(`no fence can be suggested for ${lock}: ${why}`);
}

async function readElection(
  client: KubeClient,
  namespace: string,
  name: string,
): Promise<CurrentElectionState & { readonly serviceAccount: string }> {
  const [leases, pods] = await Promise.all([
    listWithoutPaging(client, { ...leaseResource, namespace }),
    listWithoutPaging(client, { ...podResource, namespace }),
  ]);
  const holders = leases.map((lease) => ({
    lock: lease.metadata?.name ?? '',
    identity: lease.spec?.holderIdentity ?? '',
    since: lease.spec?.acquireTime ?? '',
  }));
  const lock = `lease/${name}`;
  const own = holders.find((each) => each.lock === name);
  if (own === undefined) throw unfenceable(lock, 'it does not exist');
  if (own.identity === '') throw unfenceable(lock, 'nobody holds it');
  const nameOf = (each: Pod): string => each.metadata?.name ?? '';
  // Prefer the longest matching pod name: the identity `operator-0-backup-0` also begins with the name of the pod `operator-0`.
  const [found] = pods
    .filter((each) => startsWithPodName(nameOf(each), own.identity))
    .sort((a, b) => nameOf(b).length - nameOf(a).length);
  if (found === undefined) throw unfenceable(lock, whyNoPod(own.identity, namespace, pods));
  const pod = nameOf(found);
  const [workload] = possibleWorkloadsOf(pod);
  if (workload === undefined) throw unfenceable(lock, whyNoWorkload(pod));
  const isOfWorkload = new RegExp(holderIdentityPattern(workload));
  if (!isOfWorkload.test(own.identity))
    throw unfenceable(
      lock,
      `a fence cannot tell ${quoteUntrustedText(own.identity)} from a pod of another workload, because a \`-\` follows the name of its pod`,
    );
  const other = holders.find((each) => each.lock !== name && isOfWorkload.test(each.identity));
  if (other !== undefined)
    throw unfenceable(lock, `pods of \`${workload}\` hold lease/${other.lock} as well, and may share work`);
  const serviceAccount = found.spec?.serviceAccountName ?? '';
  const restartsMs = new Map(pods.map((each) => [nameOf(each), lastRestartMs(each)]));
  const parsedMs = Date.parse(own.since);
  const acquiredMs = Number.isNaN(parsedMs) ? null : parsedMs;
  return { namespace, lock: name, workload, pod, acquiredMs, restartsMs, serviceAccount };
}

/** When a container of the pod last restarted. Minus infinity if none has. */
function lastRestartMs(pod: Pod): number {
  const startsMs = (pod.status?.containerStatuses ?? [])
    .filter((status) => (status.restartCount ?? 0) > 0)
    .flatMap((status) => [status.state?.running, status.lastState?.terminated])
    .map((state) => Date.parse(state?.startedAt ?? ''));
  return Math.max(...startsMs.filter((ms) => !Number.isNaN(ms)));
}

function whyNoPod(identity: string, namespace: string, pods: readonly Pod[]): string {
  const holder = `its holder ${quoteUntrustedText(identity)}`;
  const nodes = pods.map((pod) => pod.spec?.nodeName ?? '').filter((name) => name !== '');
  // A holder's identity may have only the first DNS label of a node's name, because that is often the node's host name.
  const node = nodes.find((name) => startsWithPodName(name.split('.')[0] ?? name, identity));
  if (node !== undefined)
    return `${holder} is named after the node \`${node}\`, and a fence recognises only the names of pods`;
  if (resolveHolderPod({ namespace, name: '' }, identity)?.certainty !== 'likely')
    return `${holder} is not named after a pod`;
  return `${holder} is not named after a pod in the namespace \`${namespace}\`: the pod is gone, or runs in another namespace, and a fence covers only pods in the namespace of their lock`;
}

function whyNoWorkload(pod: string): string {
  return pod.length < podNameLengthMax
    ? `\`${pod}\` belongs to no Deployment, StatefulSet or DaemonSet`
    : `the name of \`${pod}\` is shortened so much that it cannot be told from other workloads: a Deployment’s name may have ${workloadNameLengthMax} characters`;
}
