/** `lockwarden fence suggest`: derives a fence for a lock from its holder's pod and that pod's writes in an audit log. */
import { createReadStream } from 'node:fs';
import { createKubeClient, type KubeClient } from '../../api-server/client.ts';
import { describeLock } from '../../core/lock.ts';
import { usageError } from '../../errors.ts';
import { lockFence } from '../../fence/api.ts';
import { identityPattern, isIdentityOf, workloadsOf } from '../../fence/pods.ts';
import { suggestedEntries, type PodWrite } from '../../fence/suggest.ts';
import { isAuditEvent } from '../../history/audit-event.ts';
import { readLog } from '../../input/files.ts';
import { piecesByChunk, type Piece } from '../../input/log-pieces.ts';
import { recordsIn } from '../../input/log-records.ts';
import { at, listAt, textAt, type JsonObject } from '../../locks/json.ts';
import { apiVersion } from '../../policy/api.ts';
import { printData } from '../../print/data.ts';
import { lockAndConfig, type LockOptions } from '../lock-name.ts';
import { processIo, type Io } from '../io.ts';

export interface FenceSuggestOptions extends LockOptions {
  /** A file, or `-` for standard input. */
  readonly auditLog: string;
}

/** Prints a fence that only warns. Resolves to the exit code. @throws LockwardenError if the lock cannot be fenced */
export async function fenceSuggest(options: FenceSuggestOptions, io: Io = processIo()): Promise<number> {
  const { lock, config } = lockAndConfig(options);
  const { kind, namespace, name } = lock;
  if (kind !== 'Lease') throw unfenceable(describeLock(lock), 'only Leases can be fenced');
  const client = createKubeClient(config);
  try {
    const { pod, serviceAccount, workload, since } = await holderOf(client, namespace, name);
    const user = `system:serviceaccount:${namespace}:${serviceAccount}`;
    const writes = suggestedEntries(pod, await writesIn(options.auditLog, user, since));
    if (writes.length === 0) {
      const why = `the audit log has no writes of \`${pod}\` since it took the lock that no other pod made as well`;
      throw unfenceable(describeLock(lock), why);
    }
    const candidates = { serviceAccount, ...(workload !== serviceAccount && { workload }) };
    // The name must be a DNS label, which cannot end with `-`.
    const metadata = { name: name.replaceAll('.', '-').slice(0, 63).replace(/-+$/, ''), namespace };
    const spec = { lock: name, candidates, writes, enforcement: 'Warn' };
    io.stdout.write(printData({ apiVersion, kind: lockFence.kind, metadata, spec }, 'yaml'));
    return 0;
  } finally {
    client.close();
  }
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
  const path = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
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
  const found = listAt(pods.body, 'items').find((pod) =>
    isIdentityOf(textAt(pod, 'metadata', 'name'), own.identity),
  );
  if (found === undefined) throw unfenceable(lock, `its holder \`${own.identity}\` is not named after a pod`);
  const pod = textAt(found, 'metadata', 'name');
  const [workload] = workloadsOf(pod);
  if (workload === undefined)
    throw unfenceable(lock, `\`${pod}\` belongs to no Deployment, StatefulSet or DaemonSet`);
  const isOfWorkload = new RegExp(identityPattern(workload));
  const other = holders.find((each) => each.lock !== name && isOfWorkload.test(each.identity));
  if (other !== undefined)
    throw unfenceable(lock, `pods of \`${workload}\` hold lease/${other.lock} as well, and may share work`);
  return { pod, workload, serviceAccount: textAt(found, 'spec', 'serviceAccountName'), since: own.since };
}

async function writesIn(file: string, user: string, since: string): Promise<readonly PodWrite[]> {
  const writes = new Map<string, PodWrite>();
  const chunks: AsyncIterable<Buffer> = file === '-' ? process.stdin : createReadStream(file);
  for await (const pieces of piecesByChunk(readLog(file, chunks)))
    for (const event of pieces.flatMap((piece) => eventsIn(piece, user))) {
      const write = writeIn(event, user, since);
      if (write !== null) writes.set(JSON.stringify(write), write);
    }
  return [...writes.values()];
}

/** Most of the log is about other users, and is skipped without parsing. */
function eventsIn(piece: Piece, user: string): readonly JsonObject[] {
  if ('tooLong' in piece || !piece.bytes.includes(user)) return [];
  const found = recordsIn(piece.bytes.toString('utf8'), isAuditEvent);
  return typeof found === 'string' ? [] : found.map(({ value }) => value);
}

const verbs = ['create', 'update', 'patch', 'delete', 'deletecollection'];

function writeIn(event: JsonObject, user: string, since: string): PodWrite | null {
  const [pod] = listAt(event, 'user', 'extra', 'authentication.kubernetes.io/pod-name');
  const status = Number(at(event, 'responseStatus', 'code') ?? NaN);
  const isWrite = verbs.includes(textAt(event, 'verb')) && status < 300;
  const isOurs = textAt(event, 'user', 'username') === user && typeof pod === 'string';
  if (!isWrite || !isOurs || textAt(event, 'requestReceivedTimestamp') < since) return null;
  const textOf = (field: string): string => textAt(event, 'objectRef', field);
  return { pod, apiGroup: textOf('apiGroup'), resource: textOf('resource'), namespace: textOf('namespace') };
}
