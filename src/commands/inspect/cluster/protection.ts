/** Asks `protectionOf` about the locks that a command has listed. */
import { nullIf } from '../../../api-server/errors.ts';
import { requesterOf } from '../../../api-server/holder-requester.ts';
import { resolvePod } from '../../../core/holder-pod.ts';
import { emptyMemory } from '../../../core/lock-memory.ts';
import { describeLock, type LockRef, type Requester } from '../../../core/lock.ts';
import { monotonicMs, secondOf } from '../../../core/time.ts';
import { dependsOnHolder, protectionOf, type Protection } from '../../../enforcement/judge/protection.ts';
import type { ClusterView } from './cluster-view.ts';
import type { Asked } from './api-servers.ts';
import { readGuard, type GuardReading } from './guard.ts';
import { readFacts } from './locks.ts';
import { caveatIfDenied } from './read.ts';

export type LocksInView = Pick<ClusterView, 'store' | 'locks' | 'listedAt'>;

/** LIMIT: each is one request. For further locks, any exempt ServiceAccount of the namespace counts as the holder's. */
const lookupsMax = 100;

/** `readGuard`, with the ServiceAccounts of the holders whose policies exempt one. @throws KubeError */
export async function readProtection(
  view: LocksInView & Pick<ClusterView, 'scope'>,
  asked: Asked = null,
): Promise<GuardReading> {
  const { client, ownNamespace } = view.scope;
  const holders = new Map<string, Requester | null>();
  for (const history of [...view.locks.all()]) {
    const { lock, record } = history;
    const settings = view.store.effectiveFor(lock)?.settings;
    if (record?.holder == null || settings === undefined || !dependsOnHolder(settings)) continue;
    const pod = resolvePod(lock, record.holder, history.holderPod());
    if (pod !== null && holders.size < lookupsMax)
      holders.set(describeLock(lock), await requesterOf(client, pod).catch(nullIf('forbidden')));
  }
  const reading = { ...(await readGuard(client, ownNamespace, view.store, asked)), holders };
  return reading.doubt === null ? { ...reading, ...(await doubtAboutHolders(view, reading)) } : reading;
}

/** A holder's pod also seems unknown to a user who may not read the facts that replicas share. */
async function doubtAboutHolders(
  view: LocksInView & Pick<ClusterView, 'scope'>,
  reading: GuardReading,
): Promise<Partial<GuardReading>> {
  const seemsUnknown = [...view.locks.all()].find(({ lock }) =>
    protectionIn(reading, view, lock).gaps.some(({ cause }) => cause === 'HolderUnknown'),
  );
  if (seemsUnknown === undefined) return {};
  const [doubt] = await caveatIfDenied(
    'the pods of holders are not known',
    readFacts(view.scope, seemsUnknown.lock),
  );
  return doubt === undefined ? {} : { doubt, doubtsOnlyHolders: true };
}

/** The protection of a listed lock. Pure. */
export function protectionIn(
  { guard, nowMs, holders }: GuardReading,
  { store, locks, listedAt }: LocksInView,
  lock: LockRef,
): Protection {
  const memory = locks.get(lock)?.memory ?? emptyMemory;
  // A lock that seemed to have run out during later reads would be judged by its next holder, which may be better protected.
  const readAt = listedAt === null ? undefined : memory.stored?.since.max;
  const now = (readAt === undefined ? null : locks.serverTimeAt(monotonicMs(readAt))) ?? secondOf(nowMs);
  const target = { lock, memory, now, holder: holders?.get(describeLock(lock)) ?? null };
  return protectionOf(guard, target, store.effectiveFor(lock)?.settings ?? null);
}
