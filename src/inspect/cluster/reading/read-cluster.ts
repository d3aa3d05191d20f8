/**
 * Reads everything that a command needs from a cluster into one snapshot, in this order: the locks; their policies, fences and holders; the
 * evidence of problems; and lockwarden's own objects.
 */
import type { KubeClient } from '../../../kube-client/client.ts';
import { isStartingOrDown } from '../snapshot/health/health.ts';
import { readPodUser, withNamedUser } from '../../../kube-client/holder-requester.ts';
import { resolveHolderPod } from '../../../core/holder/holder-pod.ts';
import { describeLock, type LockRef, type Requester } from '../../../core/lock.ts';
import { exemptsAnyAccount } from '../../../features/protection/protection.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { hasCamelLabel } from '../../locks/client-form.ts';
import { recordClockSkew } from '../snapshot/clocks.ts';
import { readHealthObjects } from './health-objects.ts';
import { readHoldersInDoubt } from './holder-details.ts';
import { LockLoader } from './lock-loader.ts';
import type { HolderPodClues } from '../snapshot/pods/holder.ts';
import { isGuessedElsewhere } from '../snapshot/pods/pod-index.ts';
import { loadPolicies, requirePolicies } from './policies.ts';
import type { ReadScope } from './read.ts';
import { ClusterReader } from './cluster-reader.ts';
import { readNoPods, readPodTrouble } from './rollout.ts';
import {
  emptyLockContext,
  firstReadFailure,
  noFindingEvidence,
  withHealth,
  noForecasts,
  type LockContext,
  type ClusterSnapshot,
  type InvalidFence,
  type HolderDetails,
  type FindingEvidence,
} from '../snapshot/snapshot.ts';
import { foundOrNull } from '../snapshot/object-read.ts';
import type { ApiServerCheck } from '../snapshot/own-objects.ts';
import { policiesUnreadMessage } from '../snapshot/loaded-policies.ts';
import { podsGuessedMessage } from '../snapshot/limits.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import { readFenceNames, readInvalidFences } from './fence-names.ts';
import { findingReaders, forecastReaders } from './seams.ts';

type LockDetails = Pick<ClusterSnapshot, 'lockLimits' | 'context' | 'findings'>;

/** LIMIT: each takes a request. For further locks, any exempt ServiceAccount of the namespace counts as the holder's. */
const accountsMax = 200;

export interface LoadedSnapshot {
  readonly snapshot: ClusterSnapshot;
  /** The loader of the locks. A watch can use it to keep them up to date. */
  readonly loader: LockLoader;
}

/**
 * Reads a whole snapshot, including the costly search for problems.
 *
 * @throws KubeError if no kind of lock can be listed, or a request for policies fails for a reason other than RBAC
 */
export async function readClusterSnapshot(scope: ReadScope): Promise<LoadedSnapshot> {
  const reading = await ClusterReader.begin(scope);
  const loader = new LockLoader(reading);
  const error = await loader.list(reading);
  if (error !== null) throw error;
  if (loader.locks.size === 0) await reading.noteMissingNamespace();
  const parts = await readLockDetails(reading, loader, { isThorough: true });
  requirePolicies(parts.context.policies);
  return { snapshot: await withPodFailure(reading, await completeSnapshot(reading, loader, parts)), loader };
}

/**
 * Adds to a snapshot why lockwarden's pods cannot start, or why it has none. An installation whose pods cannot start looks like one that is
 * starting.
 */
export async function withPodFailure(
  { client }: ReadScope,
  snapshot: ClusterSnapshot,
): Promise<ClusterSnapshot> {
  if (snapshot.own.obstacle?.kind !== 'Starting') return withNoPods(client, snapshot);
  const trouble = await nullOnKubeError(readPodTrouble(client, snapshot.ownNamespace));
  if (trouble?.podFailure === undefined) return withNoPods(client, snapshot);
  return withHealth(snapshot, { ...snapshot.objects, ...trouble });
}

/** Adds to a snapshot why lockwarden has no pods, if it is starting or down. */
export async function withNoPods(client: KubeClient, snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
  if (!isStartingOrDown(snapshot.own)) return snapshot;
  const noPods = await nullOnKubeError(readNoPods(client, snapshot.objects));
  return noPods === null ? snapshot : { ...snapshot, objects: { ...snapshot.objects, noPods } };
}

/** Reads the policies, holders and problems of the loaded locks. Set `only` if the command is about one lock. */
export async function readLockDetails(
  reading: ClusterReader,
  loader: LockLoader,
  { isThorough = false, only }: { readonly isThorough?: boolean; readonly only?: LockRef } = {},
): Promise<LockDetails> {
  if (loader.locks.evictions > 0) reading.note('there are more locks than are looked at: give -n');
  const lockLimits = reading.takeLimits();
  const context = await readLockContext(reading, loader, only);
  return {
    lockLimits,
    context,
    findings: await readFindings(reading, loader, context.policies, { isThorough }),
  };
}

/** Reads lockwarden's own objects, and assembles the snapshot. They come last, because the heartbeat expires in seconds. */
export async function completeSnapshot(
  reading: ClusterReader,
  loader: LockLoader,
  parts: LockDetails,
  apiServerCheck: ApiServerCheck = null,
): Promise<ClusterSnapshot> {
  const objects = await readHealthObjects(reading, apiServerCheck);
  const { locks, seenAt, pods } = loader;
  recordClockSkew(locks, foundOrNull(objects.heartbeat), reading.time());
  const loaded = {
    locks,
    seenAt: { ...seenAt },
    lockList: loader.completeness(),
    ...(reading.isOfTeam && reading.namespace !== null && { team: { namespace: reading.namespace } }),
    pods: pods.index,
    arePodsCurrent: true,
  };
  return withHealth({ ...loaded, ...parts, ownNamespace: reading.ownNamespace }, objects);
}

/**
 * Reads a snapshot with only lockwarden's health and no locks, which is cheap enough to poll.
 *
 * @throws KubeError if a request fails for a reason other than RBAC, so that a polling command keeps waiting for the API server
 */
export async function readHealthSnapshot(scope: ReadScope): Promise<ClusterSnapshot> {
  const reading = await ClusterReader.begin(scope);
  const parts = {
    lockLimits: [],
    context: emptyLockContext(new PolicyStore(scope.ownNamespace)),
    findings: noFindingEvidence,
  };
  const snapshot = await completeSnapshot(reading, new LockLoader(reading), parts);
  const failure = firstReadFailure(snapshot);
  if (failure !== null) throw failure;
  return snapshot;
}

/** Reads the policies, shared facts and fences of the loaded locks, and the pods and users of their holders. */
export async function readLockContext(
  reading: ClusterReader,
  loader: LockLoader,
  only?: LockRef,
): Promise<LockContext> {
  const [policies, facts, fences] = await Promise.all([
    loadPolicies(reading, { isOfOneNamespace: only !== undefined || reading.isOfTeam }),
    reading.attempt(podsGuessedMessage, loader.addFacts(reading, only)),
    reading.attempt('fences are not known', readFenceNames(reading.client)),
  ]);
  for (const error of policies.errors) reading.note(policiesUnreadMessage, error);
  const invalidFences = only === undefined ? await tryInvalidFences(reading, fences) : null;
  await loader.findPods(reading);
  await loader.addDurationless(reading);
  const { store } = policies;
  const accounts = await reading.attempt(accountsUnread, readAccounts(reading, loader, store, only));
  const holders =
    only === undefined &&
    (await withForecasts(reading, loader, store, await readHoldersInDoubt(reading, loader, store)));
  return {
    policies,
    hasFacts: facts !== null,
    fences,
    ...(invalidFences !== null && { invalidFences }),
    durationless: loader.durationless.found,
    accounts: accounts ?? new Map(),
    forecastOf: noForecasts,
    ...holders,
    limits: reading.takeLimits(),
  };
}

/** The part of a context that is about the holders. */
export async function withForecasts(
  reading: ClusterReader,
  loader: LockLoader,
  store: PolicyStore,
  holderDetails: ReadonlyMap<string, HolderDetails>,
): Promise<Pick<LockContext, 'holderDetails' | 'forecastOf'>> {
  const [extra] = await forecastReaders.load();
  const forecastOf = (await extra?.readForecasts(reading, loader, store, holderDetails)) ?? noForecasts;
  return { holderDetails, forecastOf };
}

/** Reads the problems that the lock objects alone do not show. A search that is not thorough takes one request while all locks have leaders. */
export async function readFindings(
  reading: ClusterReader,
  loader: LockLoader,
  policies: LockContext['policies'],
  options: { readonly isThorough: boolean },
): Promise<FindingEvidence> {
  const [extra] = await findingReaders.load();
  return (await extra?.readFindingEvidence(reading, loader, policies, options)) ?? noFindingEvidence;
}

/** Reads the invalid LockFences. A failure is noted only if some fence is installed, because most clusters have no such kind. */
function tryInvalidFences(
  reading: ClusterReader,
  installed: LockContext['fences'],
): Promise<readonly InvalidFence[] | null> {
  const read = readInvalidFences(reading);
  const hasFences = installed !== null && installed.size > 0;
  return hasFences
    ? reading.attempt('whether LockFences are valid is not known', read)
    : nullOnKubeError(read);
}

const accountsUnread = 'the ServiceAccounts of holders are not known';

/**
 * Reads the users that holders write as. Unless the command is about one lock, that matters only if a policy exempts a ServiceAccount, or
 * for the exemption that Apache Camel needs.
 *
 * @throws KubeError
 */
async function readAccounts(
  { client }: ClusterReader,
  loader: LockLoader,
  store: PolicyStore,
  only: LockRef | undefined,
): Promise<ReadonlyMap<string, Requester>> {
  const hasExemption = (lock: LockRef): boolean => {
    const settings = store.effectiveFor(lock)?.settings;
    return settings !== undefined && exemptsAnyAccount(settings);
  };
  const matters = ({ lock }: HolderPodClues): boolean =>
    only === undefined
      ? hasCamelLabel(loader.locks.get(lock)?.last?.object) || hasExemption(lock)
      : describeLock(lock) === describeLock(only);
  const accounts = new Map<string, Requester>();
  for (const holder of loader.holders().filter(matters).slice(0, accountsMax)) {
    const listed = loader.pods.index.resolve(holder);
    // A pod guessed in another namespace may be another team's, and the command may suggest exempting its ServiceAccount.
    const isKnown = listed !== null && !isGuessedElsewhere(listed, holder.lock.namespace);
    const known = holder.judged?.pod ?? (isKnown ? { ...listed, uid: '' } : null);
    // A user who may not list pods may still get one by its guessed name.
    const pod = resolveHolderPod(holder.lock, holder.identity, known);
    const account = pod && (await readPodUser(client, pod));
    if (account === null) continue;
    const { lock, identity } = holder;
    const user = hasExemption(lock) ? await withNamedUser(client, account, { ...lock, identity }) : account;
    accounts.set(describeLock(lock), user);
  }
  return accounts;
}
