/** Reads the data for `lockwarden explain` from a cluster. */
import { KubeError } from '../../kube-client/errors.ts';
import { describeLock, type LockRef } from '../../core/lock.ts';
import { LockLoader } from '../../inspect/cluster/reading/lock-loader.ts';
import { lookUpHolderProcess } from '../../inspect/cluster/reading/one-lock.ts';
import { requirePolicies } from '../../inspect/cluster/reading/policies.ts';
import {
  completeSnapshot,
  readLockDetails,
  withPodFailure,
  withForecasts,
} from '../../inspect/cluster/reading/read-cluster.ts';
import { isNamespaceMissing, type ReadScope } from '../../inspect/cluster/reading/read.ts';
import { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import { withTrialsIfPermitted } from '../../inspect/cluster/reading/trials.ts';
import { readDualLockFaults } from './cluster-faults.ts';
import { lockExplanationOf, type LockExplanation } from './explanation.ts';
import { explanationInputsIn } from './subject.ts';
import { processIo, type CommandIo } from '../cli/io.ts';
import { readHolderClock } from './read-clock.ts';
import { readHolderDetails } from '../../inspect/cluster/reading/holder-details.ts';
import { hasLeaderlessLock } from '../../inspect/cluster/reading/leaderless.ts';
import { demandUnknownMessage } from '../../inspect/cluster/snapshot/limits.ts';
import { fenceFaultReaders, type FencedLock } from '../../inspect/cluster/reading/seams.ts';
import type { KubeClient } from '../../kube-client/client.ts';

/**
 * Reads all that concerns one lock, and builds its report.
 *
 * @throws KubeError if the lock cannot be read, its namespace does not exist, or a request for policies fails
 */
export async function readLockExplanation(
  scope: ReadScope,
  lock: LockRef,
  { sleep }: Pick<CommandIo, 'sleep'> = processIo(),
): Promise<LockExplanation> {
  const reading = await ClusterReader.begin({ ...scope, namespace: lock.namespace });
  const { client } = reading;
  const loader = new LockLoader(reading);
  await loader.get(reading, lock);
  if (loader.locks.get(lock)?.last === null && (await isNamespaceMissing(client, lock.namespace)))
    throw new KubeError('not-found', `the namespace \`${lock.namespace}\` does not exist`);
  // A leaderless lock counts as abandoned if its workload holds another lock instead, so list the other locks too.
  if (hasLeaderlessLock(reading, loader))
    await reading.attempt(demandUnknownMessage, loader.listKind(reading, lock.kind));
  const parts = await readLockDetails(reading, loader, { only: lock });
  const { store } = requirePolicies(parts.context.policies);

  const found = await lookUpHolderProcess(client, loader.locks, lock, reading.clock.monotonicMs());
  const effective = store.effectiveFor(lock);
  const details = await readHolderDetails(reading, lock, found, effective);
  const holders = await withForecasts(reading, loader, store, new Map([[describeLock(lock), details]]));
  const hasFences = parts.context.fences?.has(describeLock(lock)) === true;
  const fenced = hasFences ? { ...found, now: loader.now(), effective } : null;
  const fenceFaults = await reading.attempt(
    'whether its fences work is not known',
    readFenceFaults(client, lock, fenced),
  );
  const faults = [...(await readDualLockFaults(client, store, lock, found.state)), ...(fenceFaults ?? [])];
  const requester = parts.context.accounts.get(describeLock(lock)) ?? null;
  const read = { lock, state: found.state, nowMs: loader.now().min, requester, effective };
  const clock = await readHolderClock(reading, read, sleep);
  const context = {
    ...parts.context,
    ...holders,
    limits: [...parts.context.limits, ...reading.takeLimits()],
  };
  const snapshot = await withPodFailure(
    reading,
    await completeSnapshot(reading, loader, { ...parts, context }),
  );
  const tried = await withTrialsIfPermitted(client, snapshot, lock.namespace, lock);
  return lockExplanationOf(explanationInputsIn(tried, lock, found, faults, clock));
}

async function readFenceFaults(
  client: KubeClient,
  lock: LockRef,
  fenced: FencedLock | null,
): Promise<readonly string[]> {
  const [extra] = await fenceFaultReaders.load();
  return extra?.readFenceFaults(client, lock, fenced) ?? [];
}
