/** `lockwarden fence prove`: checks fences with a dry-run write as each candidate at each API server. */
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../api-server/client.ts';
import { KubeError } from '../../api-server/errors.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { quote } from '../../core/message.ts';
import { usageError } from '../../errors.ts';
import { describeFence, workloadOf, type LockFence } from '../../fence/api.ts';
import { refusalMark } from '../../fence/expressions.ts';
import { gapsOf, type Gap } from '../../fence/gaps.ts';
import { policyNameOf } from '../../fence/objects.ts';
import { isIdentityOf, podPattern, siblingOf } from '../../fence/pods.ts';
import { readServed } from '../../fence/served.ts';
import { listAt, textAt } from '../../locks/json.ts';
import { Table } from '../../print/table.ts';
import { printable } from '../../print/text.ts';
import { processIo, type Io } from '../io.ts';
import { fencesOf } from './files.ts';
import { protectedObjects, type Target } from '../../inspect/fence/protected-object.ts';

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
  readonly resource: string;
  readonly pod: string;
  readonly holds: boolean;
  /** `forbidden`: RBAC does not let the candidates patch the object. */
  readonly result: 'passes' | 'warned' | 'refused' | 'failed' | 'forbidden';
  readonly why: string;
}

/** The trial of one fence. */
interface Plan {
  readonly holder: string;
  readonly pods: readonly string[];
  readonly targets: readonly Target[];
  readonly gaps: readonly Gap[];
  readonly notes: readonly string[];
}

/** Prints each trial. Resolves to 0 if each fence was seen to refuse the other candidates and to let the holder write, else to 3. */
export async function fenceProve(options: FenceProveOptions, io: Io = processIo()): Promise<number> {
  const insecure = options.server.find((server) => !/^https:\/\/[^/]/.test(server));
  if (insecure !== undefined) throw usageError(`--server cannot be \`${insecure}\`: give https://HOST:PORT`);
  const fences = await fencesOf(options.files, io.stdin);
  const source = { file: options.kubeconfig, context: options.context };
  const admin = createKubeClient(loadKubeconfig(source));
  try {
    const servers = options.server.length === 0 ? [admin.server] : options.server;
    const trials: Trial[] = [];
    const verdicts: Verdict[] = [];
    for (const fence of fences) {
      const plan = await prepare(fence, admin);
      const own: Trial[] = [];
      for (const server of servers)
        own.push(...(await tryAll(fence, plan, loadKubeconfig({ ...source, server }), server)));
      const tried = withoutForbidden(own);
      trials.push(...tried);
      verdicts.push(verdictOf(fence, plan, own, tried));
    }
    io.stdout.write(table().print(trials));
    for (const line of verdicts.flatMap(({ lines }) => lines)) io.stdout.write(`${printable(line)}\n`);
    return verdicts.every(({ isProven }) => isProven) ? 0 : 3;
  } finally {
    admin.close();
  }
}

async function tryAll(
  fence: LockFence,
  { holder, pods, targets }: Plan,
  config: KubeConfig,
  server: string,
): Promise<readonly Trial[]> {
  const trials: Trial[] = [];
  for (const { resource, path } of targets)
    for (const pod of path === null ? [] : pods) {
      const outcome = await tryWrite(config, fence, pod, path ?? '');
      trials.push({ fence, server, resource, pod, holds: isIdentityOf(pod, holder), ...outcome });
    }
  return trials;
}

/** A controller may create a resource without being allowed to patch it. That is no fault, unless nothing else could be tried. */
function withoutForbidden(trials: readonly Trial[]): readonly Trial[] {
  const allowed = trials.filter(({ result }) => result !== 'forbidden');
  return allowed.length > 0 ? allowed : trials;
}

interface Verdict {
  readonly isProven: boolean;
  readonly lines: readonly string[];
}

function verdictOf(fence: LockFence, plan: Plan, all: readonly Trial[], tried: readonly Trial[]): Verdict {
  const hasRefused = (server: string): boolean =>
    tried.some((each) => each.server === server && each.result === 'refused');
  const hasHole = plan.gaps.some(({ extent }) => extent !== 'subresource');
  const isProven = !hasHole && tried.every(isExpectedResult) && all.every(({ server }) => hasRefused(server));
  const resourcesOf = (some: readonly { readonly resource: string }[]): string =>
    [...new Set(some.map(({ resource }) => resource))].join(', ');
  const missing = resourcesOf(plan.targets.filter(({ path }) => path === null));
  const forbidden = resourcesOf(all.filter((trial) => !tried.includes(trial)));
  const notes = [
    ...plan.notes,
    ...plan.gaps.map(({ why, suggestion }) => `${why} (${suggestion})`),
    ...(missing === '' ? [] : [`not tried, because no object was found: ${missing}`]),
    ...(forbidden === '' ? [] : [`not tried, because the candidates may not patch them: ${forbidden}`]),
    ...(tried.some(({ result }) => result === 'warned')
      ? ['it only warns; `enforcement: Deny` refuses']
      : []),
  ];
  const verdict = `${describeFence(fence)} is ${isProven ? 'proven' : 'not proven'}${notes.length === 0 ? '' : ':'}`;
  return { isProven, lines: [verdict, ...notes.map((note) => `  ${note}`)] };
}

/** Finds the lock's holder, the candidates, and the objects to write. */
async function prepare(fence: LockFence, admin: KubeClient): Promise<Plan> {
  const { namespace, lock } = fence;
  const lease = await admin.request({
    method: 'GET',
    path: `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${lock}`,
  });
  const holder = textAt(lease.body, 'spec', 'holderIdentity');
  const served = await readServed(admin, [fence]);
  const gaps = gapsOf(fence, { served, holder: holder === '' ? null : { identity: holder, username: null } });
  const clauses = gaps.map(({ why, suggestion }) => `; ${why} (${suggestion})`).join('');
  const pods = await podsOf(fence, admin);
  const holderPod = pods.find((pod) => isIdentityOf(pod, holder));
  if (holderPod === undefined) {
    const who = holder === '' ? 'nobody' : `${quote(holder)}, which is not one of its pods`;
    throw unproven(
      fence,
      `lease/${lock} is held by ${who}${clauses === '' ? ', so it refuses nobody' : clauses}`,
    );
  }
  const targets = await protectedObjects(admin, fence, served);
  if (targets.every(({ path }) => path === null))
    throw unproven(fence, `there is no object yet that it protects${clauses}`);
  if (pods.length > 1) return { holder, pods, targets, gaps, notes: [] };
  // Impersonation needs only a name, and the next rollout has a second pod too.
  const standby = siblingOf(holderPod);
  const notes = [
    `the workload has one pod, so the other write was tried as ${standby}, which does not exist`,
  ];
  return { holder, pods: [holderPod, standby], targets, gaps, notes };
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
  fence: LockFence,
  pod: string,
  path: string,
): Promise<Pick<Trial, 'result' | 'why'>> {
  const { namespace, candidates } = fence;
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
    const warning = warnings.find((each) => isSaidBy(fence, each));
    return warning === undefined ? { result: 'passes', why: '' } : { result: 'warned', why: warning };
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    if (error.missing?.verb === 'patch') return { result: 'forbidden', why: error.message };
    return { result: isSaidBy(fence, error.message) ? 'refused' : 'failed', why: error.message };
  } finally {
    client.close();
  }
}

/** The refusal of another fence proves nothing about this one. */
function isSaidBy(fence: LockFence, message: string): boolean {
  const [, policy = policyNameOf(fence)] = /ValidatingAdmissionPolicy '([^']+)'/.exec(message) ?? [];
  return message.includes(refusalMark) && policy === policyNameOf(fence);
}

function isExpectedResult({ holds, result }: Trial): boolean {
  return holds ? result === 'passes' : result === 'refused';
}

function table(): Table<Trial> {
  return new Table<Trial>([
    ['FENCE', ({ fence }) => `${fence.namespace}/${fence.name}`],
    ['API SERVER', ({ server }) => server],
    ['RESOURCE', ({ resource }) => resource],
    ['POD', ({ pod }) => pod],
    ['HOLDS THE LOCK', ({ holds }) => (holds ? 'yes' : 'no')],
    ['WRITE', ({ result }) => result],
    ['AS IT SHOULD', (trial) => (isExpectedResult(trial) ? 'yes' : 'no')],
    ['WHY', ({ result, why }) => (result === 'failed' || result === 'forbidden' ? why : '')],
  ]);
}
