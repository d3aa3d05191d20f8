/** Checks a fence with a dry-run write as each candidate at each API server. */
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../../api-server/client.ts';
import { KubeError } from '../../../api-server/errors.ts';
import { pathOfLock } from '../../../api-server/lock-resources.ts';
import { quote } from '../../../core/message.ts';
import { usageError } from '../../../runtime/errors.ts';
import { describeFence, workloadOf, type LockFence } from '../../../enforcement/fence/api.ts';
import { refusalMark } from '../../../enforcement/fence/expressions.ts';
import { gapsOf, type FenceGap } from '../../../enforcement/fence/gaps.ts';
import { policyNameOf } from '../../../enforcement/fence/objects.ts';
import { isIdentityOf, podPattern, siblingOf } from '../../../enforcement/fence/pods.ts';
import { readServed } from '../../../enforcement/fence/served.ts';
import { listAt, textAt } from '../../../core/locks/json.ts';
import { protectedObjects, type Target } from './protected-object.ts';

/** One write that was tried. */
export interface Trial {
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
  readonly gaps: readonly FenceGap[];
  readonly notes: readonly string[];
}

/**
 * Tries a fence at each API server. `configFor` gives the kubeconfig that reaches one.
 *
 * @throws KubeError, or LockwardenError if there is nothing to try
 */
export async function proveFence(
  fence: LockFence,
  admin: KubeClient,
  servers: readonly string[],
  configFor: (server: string) => KubeConfig,
): Promise<Proof> {
  const plan = await prepare(fence, admin);
  const all: Trial[] = [];
  for (const server of servers) all.push(...(await tryAll(fence, plan, configFor(server), server)));
  return proofOf(fence, plan, all, withoutForbidden(all));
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

export interface Proof {
  readonly fence: LockFence;
  /** The fence was seen to refuse the other candidates, and to let the holder write. */
  readonly isProven: boolean;
  readonly trials: readonly Trial[];
  /** Its gaps, and what could not be tried. */
  readonly notes: readonly string[];
}

function proofOf(fence: LockFence, plan: Plan, all: readonly Trial[], tried: readonly Trial[]): Proof {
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
  return { fence, isProven, trials: tried, notes };
}

/** Finds the lock's holder, the candidates, and the objects to write. */
async function prepare(fence: LockFence, admin: KubeClient): Promise<Plan> {
  const { namespace, lock } = fence;
  const lease = await admin.request({
    method: 'GET',
    path: pathOfLock({ kind: 'Lease', namespace, name: lock }),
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

export function isExpectedResult({ holds, result }: Trial): boolean {
  return holds ? result === 'passes' : result === 'refused';
}
