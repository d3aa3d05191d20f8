/**
 * Verifies a fence by sending a dry-run write as each candidate pod to each API server. The user needs the verb `impersonate` on the
 * candidates' ServiceAccount, and on `userextras/authentication.kubernetes.io/pod-name`.
 */
import type { KubeConfig } from '@kubernetes/client-node';
import { leases as leaseResource, pods as podResource } from '../../../kube-client/resources.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import { sendObjectRequest } from '../../../kube-client/requests.ts';
import type { KubeClient, KubeRequest } from '../../../kube-client/client.ts';
import { KubeError, nullOnErrorKind } from '../../../kube-client/errors.ts';
import { withImpersonation } from '../../../kube-client/impersonation.ts';
import { quoteUntrustedText } from '../../../core/message.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { usageError } from '../../../runtime/errors.ts';
import { hasAnchor } from '../../../webhook/registration/anchors.ts';
import { fenceWorkloadOf, type LockFence } from '../api.ts';
import { describeFenceGap, findFenceGaps, type FenceGap } from '../gaps.ts';
import { installedFences } from '../installed.ts';
import { fencePolicyName } from '../objects.ts';
import { holderIdentityPattern, startsWithPodName, podNamePattern, madeUpSiblingOf } from '../pods.ts';
import { readServedResources, type ServedResources } from '../served.ts';
import { readAdmissionPolicies, readFenceLeases, findMissingNamespaces } from './reading.ts';
import { impersonationUnknownMessage, canImpersonate } from './read-impersonation.ts';
import { fetchLock } from '../../../inspect/cluster/reading/one-lock.ts';
import { shellStep } from '../../../text/print/advice.ts';
import { trialTargetsOf, type TrialTarget } from './protected-object.ts';
import {
  coversFence,
  allowedAllOthers,
  sawStaleLease,
  fencedLeaseOf,
  type TrialOutcome,
  type FencedLease,
} from './stale-view.ts';
import { describeFence, fenceRejectionSuffix } from '../../../webhook/registration/fence-names.ts';

/** One dry run: the write of one pod to one resource on one API server, and its outcome. */
export interface FenceTrial extends TrialOutcome {
  readonly fence: LockFence;
  readonly server: string;
  readonly target: TrialTarget;
  readonly pod: string;
}

export interface ProofOptions {
  readonly admin: KubeClient;
  readonly servers: readonly string[];
  readonly configFor: (server: string) => KubeConfig;
  /** lockwarden's own namespace, where the replicas record which pod holds each lock. */
  readonly ownNamespace: string;
  readonly clock: Clock;
  readonly sleep: (ms: number) => Promise<unknown>;
}

/** What is known about a fence before any dry run. */
interface Survey extends Pick<FenceProof, 'gaps' | 'notes' | 'mayImpersonate'> {
  /** Whether the fence is installed as given, so that every API server must reject or warn about the writes of non-holders. */
  readonly mustAnswer: boolean;
}

interface Plan extends Survey {
  readonly lease: FencedLease;
  readonly pods: readonly string[];
  readonly targets: readonly TrialTarget[];
}

/**
 * LIMIT: the pause before an API server that seems to be behind is tested again. It learns of a new admission policy within about a second,
 * and of a Lease's change within milliseconds.
 */
const catchUpMs = 2_000;

/**
 * Tests one fence on every API server.
 *
 * @throws KubeError, or LockwardenError if there is no holder or no object to test the fence with
 */
export async function proveFence(fence: LockFence, scope: ProofOptions): Promise<FenceProof> {
  const plan = await prepare(fence, scope);
  const all: FenceTrial[] = [];
  const staleServers: string[] = [];
  for (const server of scope.servers) {
    const { trials, isStale } = await tryServer(fence, plan, scope, server);
    all.push(...trials);
    if (isStale) staleServers.push(server);
  }
  if (all.length === 0) throw usageError(whyUnproven(fence, 'there is no object yet that it protects', plan));
  return proofOf(fence, plan, all, { servers: scope.servers, staleServers });
}

/** Sends all dry runs to one API server. If it seems to use an outdated Lease, it gets time to catch up, and a second test. */
async function tryServer(
  fence: LockFence,
  plan: Plan,
  { admin, configFor, sleep }: ProofOptions,
  server: string,
): Promise<{ readonly trials: readonly FenceTrial[]; readonly isStale: boolean }> {
  const { lease, mustAnswer, gaps } = plan;
  const rejectsSome = gaps.every(({ kind }) => !gapsThatAllowAll.includes(kind));
  const seemsStale = (trials: readonly FenceTrial[], { isLive }: FencedLease): boolean =>
    mustAnswer && (sawStaleLease(trials, lease) || (rejectsSome && isLive && allowedAllOthers(trials)));
  const first = await tryAll(fence, plan, configFor(server), server);
  if (!seemsStale(first, lease)) return { trials: first, isStale: false };
  await sleep(catchUpMs);
  const trials = await tryAll(fence, plan, configFor(server), server);
  // Read the Lease again before blaming the API server: the lock may have changed hands or expired during the dry runs.
  const after = await readLease(fence, admin);
  return { trials, isStale: after.holder === lease.holder && seemsStale(trials, after) };
}

/** The gaps that make a fence allow every write, so that passing dry runs are no sign of an outdated API server. */
const gapsThatAllowAll: readonly FenceGap['kind'][] = ['HolderNotRecognised', 'LongWorkloadName'];

async function tryAll(
  fence: LockFence,
  plan: Plan,
  config: KubeConfig,
  server: string,
): Promise<readonly FenceTrial[]> {
  const trials: FenceTrial[] = [];
  for (const target of plan.targets)
    for (const outcome of await tryTarget(fence, plan, config, target))
      trials.push({ fence, server, target, ...outcome });
  return trials;
}

/** LIMIT: how often a dry run is tried if its object disappears, which it would have to do within milliseconds each time. */
const attemptsMax = 3;

/** Sends the same dry run as each candidate. Empty if no write could be tried. */
async function tryTarget(
  fence: LockFence,
  { lease, pods }: Plan,
  config: KubeConfig,
  { findWrite }: TrialTarget,
): Promise<readonly (TrialOutcome & Pick<FenceTrial, 'pod'>)[]> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const write = await findWrite();
    if (write === null) break;
    const outcomes = [];
    for (const pod of pods) {
      const outcome = await tryWrite(config, fence, pod, write);
      if (outcome !== null) outcomes.push({ pod, holds: startsWithPodName(pod, lease.holder), ...outcome });
    }
    if (outcomes.length === pods.length) return outcomes;
    if (write.method === 'POST') break;
  }
  return [];
}

/**
 * Drops the dry runs that RBAC denied, unless there are no others. That is no fault of the fence: a controller may be allowed to create a
 * resource but not to patch it.
 */
function withoutForbidden(trials: readonly FenceTrial[]): readonly FenceTrial[] {
  const allowed = trials.filter(({ result }) => result !== 'forbidden');
  return allowed.length > 0 ? allowed : trials;
}

export interface FenceProof {
  readonly fence: LockFence;
  readonly isProven: boolean;
  /** Whether every resource of the fence was tested. */
  readonly isComplete: boolean;
  /** Whether the ServiceAccount may evade the fence by impersonation, which no dry run tests. Null if not known. */
  readonly mayImpersonate: boolean | null;
  readonly trials: readonly FenceTrial[];
  readonly notes: readonly string[];
  readonly gaps: readonly FenceGap[];
  /** The API servers that evaluate the fence against an outdated copy of the Lease. */
  readonly staleServers: readonly string[];
}

function proofOf(
  fence: LockFence,
  plan: Plan,
  all: readonly FenceTrial[],
  { servers, staleServers }: Readonly<Record<'servers' | 'staleServers', readonly string[]>>,
): FenceProof {
  const tried = withoutForbidden(all);
  const hasRejected = (server: string): boolean =>
    tried.some((each) => each.server === server && each.result === 'refused');
  const hasFault = plan.gaps.some(({ isFault }) => isFault);
  const isProven =
    !hasFault &&
    staleServers.length === 0 &&
    tried.every((trial) => isExpectedResult(trial) && trial.result !== 'warned') &&
    servers.every(hasRejected);
  const resourcesOf = (some: readonly TrialTarget[]): string =>
    [...new Set(some.map(({ resource }) => resource))].join(', ');
  const missing = resourcesOf(
    plan.targets.filter(
      (target) =>
        !servers.every((server) => all.some((trial) => trial.target === target && trial.server === server)),
    ),
  );
  const forbidden = resourcesOf(all.filter((trial) => !tried.includes(trial)).map(({ target }) => target));
  const notes = [
    ...staleServers.map(
      (server) =>
        `the fence is applied, but the API server at ${server} does not use the present state of lease/${fence.lock}`,
    ),
    ...plan.notes,
    ...plan.gaps.map(describeFenceGap),
    ...(missing === '' ? [] : [`not tried, because no object was found: ${missing}`]),
    ...(forbidden === '' ? [] : [`not tried, because the candidates may not patch them: ${forbidden}`]),
    ...(tried.some(({ result }) => result === 'warned') ? [warningNote(fence)] : []),
  ];
  const isComplete = missing === '' && forbidden === '';
  const { gaps, mayImpersonate } = plan;
  return { fence, isProven, isComplete, mayImpersonate, trials: tried, notes, gaps, staleServers };
}

function warningNote({ enforcement = 'Deny' }: LockFence): string {
  return enforcement === 'Warn'
    ? 'it only warns; `enforcement: Deny` rejects'
    : `the file says ${enforcement}, but the fence in the cluster still warns`;
}

async function prepare(fence: LockFence, scope: ProofOptions): Promise<Plan> {
  const { admin } = scope;
  const { lock, namespace } = fence;
  const lease = await readLease(fence, admin).catch(nullOnErrorKind('not-found'));
  const served = await readServedResources(admin, [fence]);
  const known = await survey(fence, served, scope);
  if (lease === null) {
    const why = `lease/${lock} does not exist in \`${namespace}\`. Check \`lock\`, or start the workload`;
    throw new KubeError('not-found', whyUnproven(fence, why, known));
  }
  const pods = await podsOf(fence, admin);
  const holderPod = pods.find((pod) => startsWithPodName(pod, lease.holder));
  if (holderPod === undefined) throw usageError(whyUnproven(fence, whyNoHolder(fence, lease, known), known));
  const targets = trialTargetsOf(admin, fence, served);
  if (pods.length > 1) return { ...known, lease, pods, targets };
  // Make up a second pod to test with. Impersonation needs only a name, and the next rollout will have a second pod too.
  const standby = madeUpSiblingOf(holderPod);
  const notes = [
    ...known.notes,
    `the workload has one pod, so the other write was tried as ${standby}, which does not exist`,
  ];
  return { ...known, lease, pods: [holderPod, standby], targets, notes };
}

function whyNoHolder(fence: LockFence, { holder, isLive }: FencedLease, { gaps }: Survey): string {
  const held = `lease/${fence.lock} is held by`;
  if (holder === '') return `${held} nobody, so it rejects nobody`;
  const wasCandidate =
    new RegExp(holderIdentityPattern(fenceWorkloadOf(fence))).test(holder) &&
    gaps.every(({ kind }) => !gapsThatAllowAll.includes(kind));
  if (!wasCandidate) return `${held} ${quoteUntrustedText(holder)}, which is not one of its pods`;
  const effect = isLive ? '\n  until that lease expires, the fence applies to the other pods' : '';
  return `${held} ${quoteUntrustedText(holder)}, whose pod is gone. Prove it again once a new pod leads${effect}`;
}

async function readLease({ namespace, lock: name }: LockFence, admin: KubeClient): Promise<FencedLease> {
  const { object, dateMs } = await sendObjectRequest(
    admin,
    { ...leaseResource, namespace, name },
    { method: 'GET' },
  );
  return fencedLeaseOf(object, dateMs);
}

async function survey(
  fence: LockFence,
  served: ServedResources,
  { admin: client, clock, ownNamespace, configFor }: ProofOptions,
): Promise<Survey> {
  const { namespace, name } = fence;
  const lock = { kind: 'Lease', namespace, name: fence.lock } as const;
  const leases = await readFenceLeases(
    client,
    lock,
    await fetchLock({ client, clock, namespace, ownNamespace }, lock),
  );
  const namespaces = await findMissingNamespaces(client, [fence]);
  const mayImpersonate = await canImpersonate(client, fence, configFor(client.server));
  const admission = await readAdmissionPolicies(client);
  const { policies = [], bindings = [] } = admission ?? {};
  const fences = installedFences(policies, bindings).filter((each) => each.namespace === namespace);
  const installed = fences.find((each) => each.name === name && each.lock === fence.lock);
  const mustAnswer = installed !== undefined && coversFence(installed, fence);
  const identities = mustAnswer ? installed.identities : undefined;
  const enforced = { ...fence, identities, expiredRenewal: installed?.expiredRenewal };
  const notes = [
    ...leases.unread,
    ...namespaces.unread,
    ...(mayImpersonate === null ? [impersonationUnknownMessage] : []),
    ...(admission === null ? [unreadPolicies] : []),
    ...(installed === undefined || hasAnchor(policies, bindings)
      ? []
      : [
          `the cluster has no anchor, so deleting this fence can freeze the API servers’ view of Leases (\`${shellStep`lockwarden fence FILE`} | ${shellStep`kubectl apply -f -`}\` adds one)`,
        ]),
  ];
  const gaps = findFenceGaps(enforced, {
    ...leases,
    ...namespaces,
    served,
    fences,
    mayImpersonate,
  });
  return { gaps, notes, mustAnswer, mayImpersonate };
}

const unreadPolicies =
  'whether API servers see the present Lease is not known, because you may not list ValidatingAdmissionPolicies';

function whyUnproven(fence: LockFence, why: string, { gaps }: Survey): string {
  return [`${describeFence(fence)} cannot be proven: ${why}`, ...gaps.map(describeFenceGap)].join('\n  ');
}

async function podsOf(fence: LockFence, admin: KubeClient): Promise<readonly string[]> {
  const pods = await listWithoutPaging(admin, { ...podResource, namespace: fence.namespace });
  const isCandidate = new RegExp(podNamePattern(fenceWorkloadOf(fence)));
  return pods
    .filter((pod) => pod.spec?.serviceAccountName === fence.candidates.serviceAccount)
    .map((pod) => pod.metadata?.name ?? '')
    .filter((name) => isCandidate.test(name));
}

/** Sends a dry run as the pod. Null if the response says nothing about the fence: the object is gone, or an empty one cannot be created. */
async function tryWrite(
  config: KubeConfig,
  fence: LockFence,
  pod: string,
  write: KubeRequest,
): Promise<Pick<FenceTrial, 'result' | 'why'> | null> {
  const { namespace, candidates } = fence;
  const candidate = {
    user: `system:serviceaccount:${namespace}:${candidates.serviceAccount}`,
    groups: [],
    extra: { 'authentication.kubernetes.io/pod-name': pod },
  };
  try {
    const { warnings } = await withImpersonation(config, candidate, (client) => client.request(write));
    const warning = warnings.find((each) => isMessageOf(fence, each));
    return warning === undefined ? { result: 'passes', why: '' } : { result: 'warned', why: warning };
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    if (isMessageOf(fence, error.message)) return { result: 'refused', why: error.message };
    if (error.missing?.verb === 'patch') return { result: 'forbidden', why: error.message };
    const isGone = error.kind === 'not-found';
    const cannotCreate =
      write.method === 'POST' && error.status !== null && (error.missing?.verb ?? 'create') === 'create';
    return isGone || cannotCreate ? null : { result: 'failed', why: error.message };
  }
}

/** Whether the message comes from this fence. One from another fence proves nothing about it. */
function isMessageOf(fence: LockFence, message: string): boolean {
  const [, policy = fencePolicyName(fence)] = /ValidatingAdmissionPolicy '([^']+)'/.exec(message) ?? [];
  return message.includes(fenceRejectionSuffix) && policy === fencePolicyName(fence);
}

/** Whether the holder's write passed, or another pod's was rejected. A warning is enough for a fence that only warns. */
export function isExpectedResult({ fence, holds, result }: FenceTrial): boolean {
  if (holds) return result === 'passes';
  return result === 'refused' || (result === 'warned' && fence.enforcement === 'Warn');
}
