/** Reads what `review --may-enforce` needs to judge how far lockwarden's records can be trusted. */
import { text } from 'node:stream/consumers';
import { parseSummary, summaryConfigMapRef } from '../../features/summary/summary.ts';
import { readIfPermitted } from '../../inspect/cluster/reading/installation.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { replicaPodOf, openPodLog } from '../../inspect/logs/pod-logs.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import { pods } from '../../kube-client/resources.ts';
import { replicaSelector } from '../../webhook/replica/names.ts';
import type { LastSave, RecordSources } from './evidence.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';

/** @throws KubeError */
export async function readRecordSources(scope: ReadScope): Promise<RecordSources> {
  const [lastSave, logs] = await Promise.all([readLastSave(scope), nullOnKubeError(tryLogs(scope))]);
  return { lastSave, logs: logs ?? 'unreadable' };
}

/** Reads the start of the log of each running replica. @throws KubeError */
async function tryLogs({ client, ownNamespace: namespace }: ReadScope): Promise<'readable' | 'none'> {
  const all = await listWithoutPaging(client, { ...pods, namespace, labelSelector: replicaSelector });
  const running = all.map((pod) => replicaPodOf(pod, namespace)).filter(({ isRunning }) => isRunning);
  for (const pod of running)
    await text(await openPodLog(client, pod, { query: { container: pod.container, limitBytes: '1' } }));
  return running.length === 0 ? 'none' : 'readable';
}

async function readLastSave({ client, ownNamespace }: ReadScope): Promise<LastSave> {
  const read = await readIfPermitted(client, summaryConfigMapRef(ownNamespace));
  if (read.kind === 'unread') return { kind: 'forbidden' };
  const runs = (read.kind === 'found' ? parseSummary(read.object)?.runs : undefined) ?? [];
  if (runs.length === 0) return { kind: 'absent' };
  return { kind: 'saved', atMs: Math.max(...runs.map(({ savedMs }) => savedMs)) };
}
