/** Finds what `review` must know of a lock to propose an exception policy for it, such as the users of its holders. Reads the cluster. */
import { resolveHolderPod } from '../../core/holder/holder-pod.ts';
import type { LockRef } from '../../core/lock.ts';
import { lockOf } from '../../enforcing/rejections.ts';
import { LockLoader } from '../../inspect/cluster/reading/lock-loader.ts';
import { currentHolderOf } from '../../inspect/cluster/snapshot/pods/holder.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import { isServiceAccount, mayNameAnother, type HolderWrite } from '../../inspect/locks/candidacy.ts';
import { hasCamelLabel } from '../../inspect/locks/client-form.ts';
import { generatedPatternOf, type LockFacts } from '../../inspect/locks/proposal.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import { readUser } from './read-holders.ts';
import type { SeenClients } from './seen-clients.ts';
import { podsGuessedMessage } from '../../inspect/cluster/snapshot/limits.ts';

type Violations = readonly LoggedViolation[];

/** Gives the facts for each group of one lock's violations. What the user may not read stays unknown. @throws KubeError */
export async function readLockFacts(
  scope: ReadScope,
  byLock: readonly Violations[],
  clients: SeenClients,
): Promise<ReadonlyMap<Violations, LockFacts>> {
  const reading = await ClusterReader.begin(scope);
  const loader = new LockLoader(reading);
  await loader.list(reading);
  await reading.attempt(podsGuessedMessage, loader.addFacts(reading));
  const isGone = (lock: LockRef) => !loader.unlisted.includes(lock.kind) && !loader.locks.get(lock)?.last;
  const gone = byLock.flatMap(([first]) => lockOf(first?.record) ?? []).filter(isGone);
  const facts = new Map<Violations, LockFacts>();
  for (const violations of byLock) {
    const last = violations.at(-1)?.record;
    const lock = lockOf(last);
    if (last === undefined || lock === null) continue;
    const history = loader.locks.get(lock);
    const present = history && currentHolderOf(history, null);
    // The pod that an identity names comes first, because an operator may have written it.
    const userOf = async (identity?: string | null) =>
      (await readUser(reading, resolveHolderPod(lock, identity ?? '')))?.username;
    const holders = [await userOf(last.holder)];
    if (present !== null) {
      let user = await userOf(present.identity);
      user ??= (await readUser(reading, present.judged?.pod ?? null))?.username;
      // An empty name stands for a holder without a known pod.
      holders.push(user ?? '');
    }
    const hasHolderPod = holders.some(Boolean);
    const known = history?.memory.known.holderPodFacts ?? [];
    const pods = known.flatMap(({ pod }) => (pod === null || pod.isFound ? [] : pod.name));
    for (const write of clients.electedTo(last, pods)) {
      const mayBeOperator = isServiceAccount(write.requester) && mayNameAnother(write);
      holders.push((mayBeOperator ? await userOf(write.wouldBeHolder) : null) ?? write.requester);
    }
    const writes = [...clients.takersOf(last), ...violations.map(({ record }) => record)];
    facts.set(violations, {
      holders: holders.filter((each) => each != null),
      mayBeCandidates: hasHolderPod ? await usersNamingNoPod(writes, userOf) : [],
      isEarlyByDesign: lock.kind === 'Lease' && hasCamelLabel(history?.last?.object),
      pattern: generatedPatternOf(lock, gone),
    });
  }
  return facts;
}

/**
 * The users of pods whose last written holder names no pod here. An operator appoints pods that exist, so such a pod may run under another
 * host name, or lend its token to a candidate elsewhere.
 */
async function usersNamingNoPod(
  writes: readonly HolderWrite[],
  userOf: (identity: string | null) => Promise<string | undefined>,
): Promise<readonly string[]> {
  const byPods = writes.filter((write) => write.pod !== null && mayNameAnother(write));
  const users: string[] = [];
  for (const [user, identity] of new Map(byPods.map((each) => [each.requester, each.wouldBeHolder])))
    if ((await userOf(identity)) === undefined) users.push(user);
  return users;
}
