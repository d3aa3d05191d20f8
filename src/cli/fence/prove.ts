/** `lockwarden fence prove`: checks fences with a dry-run write as each candidate at each API server. */
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../api-server/client.ts';
import { KubeError } from '../../api-server/errors.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { usageError } from '../../errors.ts';
import { describeFence, workloadOf, type LockFence } from '../../fence/api.ts';
import { refusalMark } from '../../fence/expressions.ts';
import { isIdentityOf, podPattern } from '../../fence/pods.ts';
import { listAt, textAt } from '../../locks/json.ts';
import { Table } from '../../print/table.ts';
import { processIo, type Io } from '../io.ts';
import { fencesOf } from './files.ts';
import { protectedObject } from './protected-object.ts';

export interface FenceProveOptions {
  readonly files: readonly string[];
  readonly kubeconfig?: string;
  readonly context?: string;
  /** URLs of API servers. If empty, the server of the kubeconfig is used. */
  readonly server: readonly string[];
}

/** One write that was tried. */
interface Trial {
  readonly fence: LockFence;
  readonly server: string;
  readonly pod: string;
  readonly holds: boolean;
  readonly result: 'passes' | 'warned' | 'refused' | 'failed';
  readonly why: string;
}

/** Prints each trial. Resolves to 0 if the holders may write and nobody else may, else to 3. */
export async function fenceProve(options: FenceProveOptions, io: Io = processIo()): Promise<number> {
  const insecure = options.server.find((server) => !/^https:\/\/[^/]/.test(server));
  if (insecure !== undefined) throw usageError(`--server cannot be \`${insecure}\`: give https://HOST:PORT`);
  const fences = await fencesOf(options.files, io.stdin);
  const source = { file: options.kubeconfig, context: options.context };
  const admin = createKubeClient(loadKubeconfig(source));
  try {
    const servers = options.server.length === 0 ? [admin.server] : options.server;
    const trials: Trial[] = [];
    for (const fence of fences) {
      const { holder, pods, path } = await prepare(fence, admin);
      for (const server of servers)
        for (const pod of pods) {
          const outcome = await tryWrite(loadKubeconfig({ ...source, server }), fence, pod, path);
          trials.push({ fence, server, pod, holds: isIdentityOf(pod, holder), ...outcome });
        }
    }
    io.stdout.write(table().print(trials));
    return trials.every(isExpectedResult) ? 0 : 3;
  } finally {
    admin.close();
  }
}

/** Finds the lock's holder, the candidates, and the path of an object to write. */
async function prepare(fence: LockFence, admin: KubeClient) {
  const { namespace, lock } = fence;
  const lease = await admin.request({
    method: 'GET',
    path: `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${lock}`,
  });
  const holder = textAt(lease.body, 'spec', 'holderIdentity');
  const pods = await podsOf(fence, admin);
  if (!pods.some((pod) => isIdentityOf(pod, holder))) {
    const who = holder === '' ? 'nobody' : `\`${holder}\`, which is not one of its pods`;
    throw unproven(fence, `lease/${lock} is held by ${who}, so it refuses nobody`);
  }
  const path = await protectedObject(admin, fence);
  if (path === null) throw unproven(fence, 'there is no object yet that it protects');
  return { holder, pods, path };
}

function unproven(fence: LockFence, why: string): Error {
  return usageError(`${describeFence(fence)} cannot be proven: ${why}`);
}

async function podsOf(fence: LockFence, admin: KubeClient): Promise<readonly string[]> {
  const { body } = await admin.request({ method: 'GET', path: `/api/v1/namespaces/${fence.namespace}/pods` });
  const isCandidate = new RegExp(podPattern(workloadOf(fence)));
  return listAt(body, 'items')
    .filter((pod) => textAt(pod, 'spec', 'serviceAccountName') === fence.candidates.serviceAccount)
    .map((pod) => textAt(pod, 'metadata', 'name'))
    .filter((name) => isCandidate.test(name));
}

async function tryWrite(
  config: KubeConfig,
  { namespace, candidates }: LockFence,
  pod: string,
  path: string,
): Promise<Pick<Trial, 'result' | 'why'>> {
  const client = createKubeClient(config, {
    impersonate: {
      user: `system:serviceaccount:${namespace}:${candidates.serviceAccount}`,
      groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'],
      extra: { 'authentication.kubernetes.io/pod-name': pod },
    },
  });
  // The patch must change something, because fences always allow a no-op write.
  const annotations = { 'lockwarden.dev/proof': new Date().toISOString() };
  try {
    const { warnings } = await client.request({
      method: 'PATCH',
      path,
      query: { dryRun: 'All' },
      body: { metadata: { annotations } },
      contentType: 'application/merge-patch+json',
    });
    const warning = warnings.find((each) => each.includes(refusalMark));
    return warning === undefined ? { result: 'passes', why: '' } : { result: 'warned', why: warning };
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    return { result: error.message.includes(refusalMark) ? 'refused' : 'failed', why: error.message };
  } finally {
    client.close();
  }
}

function isExpectedResult({ holds, result }: Trial): boolean {
  return holds ? result === 'passes' : result === 'refused' || result === 'warned';
}

function table(): Table<Trial> {
  return new Table<Trial>([
    ['FENCE', ({ fence }) => `${fence.namespace}/${fence.name}`],
    ['API SERVER', ({ server }) => server],
    ['POD', ({ pod }) => pod],
    ['HOLDS THE LOCK', ({ holds }) => (holds ? 'yes' : 'no')],
    ['WRITE', ({ result }) => result],
    ['AS IT SHOULD', (trial) => (isExpectedResult(trial) ? 'yes' : 'no')],
    ['WHY', ({ result, why }) => (result === 'failed' ? why : '')],
  ]);
}
