/** Derives a fence for a lock from its holder's pod, and from that pod's writes in an audit log. */
import type { KubeClient } from '../../../api-server/client.ts';
import { collectionOfLocks } from '../../../api-server/lock-resources.ts';
import { resolvePod } from '../../../core/holder-pod.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { usageError } from '../../../runtime/errors.ts';
import { lockFence } from '../../../enforcement/fence/api.ts';
import { quote } from '../../../core/message.ts';
import {
  identityPattern,
  isIdentityOf,
  podNameMax,
  workloadNameMax,
  workloadsOf,
} from '../../../enforcement/fence/pods.ts';
import { leftOpen, suggestedEntries } from '../../../enforcement/fence/suggest.ts';
import { listAt, textAt, type JsonObject } from '../../../core/locks/json.ts';
import { apiVersion } from '../../../policy/api.ts';
import { printable } from '../../../text/print/text.ts';
import { PodAudit } from '../../history/audit-pods.ts';
import { PodWrites } from './pod-writes.ts';

export interface Suggestion {
  /** A LockFence that only warns. */
  readonly fence: JsonObject;
  /** The writes that it leaves out, or may have missed. */
  readonly notes: readonly string[];
}

/** `readEvents` passes on the audit events of a user, in time order. @throws KubeError, or LockwardenError if the lock cannot be fenced */
export async function suggestFence(
  client: KubeClient,
  lock: LockRef,
  readEvents: (user: string, onEvent: (event: JsonObject) => void) => Promise<void>,
): Promise<Suggestion> {
  const { kind, namespace, name } = lock;
  if (kind !== 'Lease') throw unfenceable(describeLock(lock), 'only Leases can be fenced');
  const { pod, serviceAccount, workload, since } = await holderOf(client, namespace, name);
  const user = `system:serviceaccount:${namespace}:${serviceAccount}`;
  const log = new PodWrites({ namespace, lock: name, pod, sinceMs: Date.parse(since) });
  const audit = new PodAudit((request) => log.add(request));
  await readEvents(user, (event) => audit.read(event));
  audit.end();
  const writes = suggestedEntries(pod, log.writes);
  const open = [...leftOpen(pod, log.writes)].map(([resource, why]) => `${resource} is left out: ${why}`);
  if (writes.length === 0) throw unfenceable(describeLock(lock), whyNothing(log, user, pod, open));
  const candidates = { serviceAccount, ...(workload !== serviceAccount && { workload }) };
  // The name must be a DNS label, which cannot end with `-`.
  const metadata = {
    name: name
      .replaceAll('.', '-')
      .slice(0, 63)
      .replace(/(?<!-)-+$/, ''),
    namespace,
  };
  const spec = { lock: name, candidates, writes, enforcement: 'Warn' };
  return {
    fence: { apiVersion, kind: lockFence.kind, metadata, spec },
    notes: [...open, ...(log.missesStart ? [missedStart] : [])],
  };
}

const missedStart =
  'the audit log begins after the holder took the lock, so it does not show what a new pod writes first: watch the warnings during a rollout before you set Deny';

function whyNothing(log: PodWrites, user: string, pod: string, open: readonly string[]): string {
  if (log.events === 0) return `the audit log has no requests of \`${user}\``;
  if (log.eventsOfPods === 0)
    return 'the audit log does not say which pod made a request, so the leader’s writes cannot be told from the others';
  const none = `the audit log has no writes that only \`${pod}\` has made since it took the lock`;
  return printable([none, ...open].join('; '));
}

function unfenceable(lock: string, why: string): Error {
  return usageError(`no fence can be suggested for ${lock}: ${why}`);
}

interface Holder {
  readonly pod: string;
  readonly serviceAccount: string;
  readonly workload: string;
  /** The Lease's raw `acquireTime`. */
  readonly since: string;
}

async function holderOf(client: KubeClient, namespace: string, name: string): Promise<Holder> {
  const path = collectionOfLocks('Lease', namespace);
  const [leases, pods] = await Promise.all([
    client.request({ method: 'GET', path }),
    client.request({ method: 'GET', path: `/api/v1/namespaces/${namespace}/pods` }),
  ]);
  const holders = listAt(leases.body, 'items').map((lease) => ({
    lock: textAt(lease, 'metadata', 'name'),
    identity: textAt(lease, 'spec', 'holderIdentity'),
    since: textAt(lease, 'spec', 'acquireTime'),
  }));
  const lock = `lease/${name}`;
  const own = holders.find((each) => each.lock === name);
  if (own === undefined) throw unfenceable(lock, 'it does not exist');
  if (own.identity === '') throw unfenceable(lock, 'nobody holds it');
  const nameOf = (each: unknown): string => textAt(each, 'metadata', 'name');
  // `operator-0-backup-0` also begins with the name of `operator-0`.
  const [found] = listAt(pods.body, 'items')
    .filter((each) => isIdentityOf(nameOf(each), own.identity))
    .sort((a, b) => nameOf(b).length - nameOf(a).length);
  if (found === undefined)
    throw unfenceable(lock, whyNoPod(own.identity, namespace, listAt(pods.body, 'items')));
  const pod = nameOf(found);
  const [workload] = workloadsOf(pod);
  if (workload === undefined) throw unfenceable(lock, whyNoWorkload(pod));
  const isOfWorkload = new RegExp(identityPattern(workload));
  if (!isOfWorkload.test(own.identity))
    throw unfenceable(
      lock,
      `a fence cannot tell ${quote(own.identity)} from a pod of another workload, because a \`-\` follows the name of its pod`,
    );
  const other = holders.find((each) => each.lock !== name && isOfWorkload.test(each.identity));
  if (other !== undefined)
    throw unfenceable(lock, `pods of \`${workload}\` hold lease/${other.lock} as well, and may share work`);
  return { pod, workload, serviceAccount: textAt(found, 'spec', 'serviceAccountName'), since: own.since };
}

function whyNoPod(identity: string, namespace: string, pods: readonly unknown[]): string {
  const holder = `its holder ${quote(identity)}`;
  const nodes = pods.map((pod) => textAt(pod, 'spec', 'nodeName')).filter((name) => name !== '');
  // A host name is often the first label of the node's name.
  const node = nodes.find((name) => isIdentityOf(name.split('.')[0] ?? name, identity));
  if (node !== undefined)
    return `${holder} is named after the node \`${node}\`, and a fence recognises only the names of pods`;
  if (resolvePod({ namespace, name: '' }, identity)?.certainty !== 'likely')
    return `${holder} is not named after a pod`;
  return `${holder} is not named after a pod in the namespace \`${namespace}\`: the pod is gone, or runs in another namespace, and a fence covers only pods in the namespace of their lock`;
}

function whyNoWorkload(pod: string): string {
  return pod.length < podNameMax
    ? `\`${pod}\` belongs to no Deployment, StatefulSet or DaemonSet`
    : `the name of \`${pod}\` is shortened so much that it cannot be told from other workloads: a Deployment’s name may have ${workloadNameMax} characters`;
}
