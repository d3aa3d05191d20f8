/** Tells a lock's candidates, which want to lead, from *outsiders*: people and operators who only release it or name a holder. Pure. */
import { guessPodNames } from '../../core/holder/holder-pod.ts';
import { containsPodName, uuidsIn, workloadOf } from '../../core/holder/pod-names.ts';
import { isKubectl } from '../../core/holder/running-election.ts';
import type { RejectionRecord } from '../../webhook/log/record-schema.ts';

/** Who wrote to a lock, and how that changed its holder. `requester` is empty if it is not known. */
export type Write = HolderWrite & Pick<RejectionRecord, 'holder' | 'transition'>;

/** Who wrote to a lock, and which holder the write sets. */
export type HolderWrite = Pick<RejectionRecord, 'requester' | 'pod' | 'fieldManager' | 'wouldBeHolder'>;

export function isServiceAccount(user: string): boolean {
  return user.startsWith('system:serviceaccount:');
}

/**
 * Says what a write shows about its user. `holders` are the users that have held the lock. A program counts as an outsider only if those
 * are known, because a node's name in an identity can look like that of another workload's pod.
 *
 * @param hasEveryHolder `holders` is complete, as from an audit log. lockwarden's own records lose holders when a replica is replaced.
 */
export function candidacyOf(
  write: Write,
  holders: readonly string[],
  hasEveryHolder = false,
): 'candidate' | 'outsider' | 'unknown' {
  const { requester, pod, holder, wouldBeHolder, transition } = write;
  if (requester === '') return 'unknown';
  if (holders.includes(requester) || areOfOneWorkload(pod, holder)) return 'candidate';
  if (containsPodName(wouldBeHolder ?? '', pod ?? '')) return 'candidate';
  const isStranger = hasEveryHolder && mayBeMadeUpByPerson(write) && !areOfOneWorkload(wouldBeHolder, holder);
  if (isRemoteProgram(write) && !isStranger) return 'unknown';
  const isProgram = isServiceAccount(requester);
  const setsHolder = ['create-held', 'acquire', 'takeover'].includes(transition);
  // A person who only releases or deletes the lock.
  if (!isProgram && !setsHolder) return 'outsider';
  const areHoldersInPods = holders.some(isServiceAccount);
  // A tool that frees the lock, or hands it to another pod of the holder's workload.
  if (!setsHolder || areOfOneWorkload(wouldBeHolder, holder))
    return areHoldersInPods ? 'outsider' : 'unknown';
  // A person who writes an identity of their own into the lock.
  return mayBeMadeUpByPerson(write) && (areHoldersInPods || holders.length === 0) ? 'outsider' : 'unknown';
}

/**
 * Whether the writer has no pod here, and is not kubectl. It may be a candidate in another cluster or on a machine, under any identity,
 * even the name of a pod here. Deletions and some stored records have no field manager, so there only a ServiceAccount counts.
 */
function isRemoteProgram({ requester, pod, fieldManager, wouldBeHolder }: HolderWrite): boolean {
  if (pod !== null) return false;
  if (fieldManager !== undefined) return !isKubectl(fieldManager);
  return isServiceAccount(requester) && wouldBeHolder !== null;
}

/** Whether the write sets a holder that need not be the writer itself. */
export function mayNameAnother(write: HolderWrite): boolean {
  const { pod, wouldBeHolder } = write;
  return wouldBeHolder !== null && !isRemoteProgram(write) && !containsPodName(wouldBeHolder, pod ?? '');
}

/** Whether a person or an operator has written a holder, and was not elected itself. `pods` have taken the lock with their own tokens. */
export function isAppointment(write: HolderWrite, pods: readonly string[]): boolean {
  const { pod, wouldBeHolder } = write;
  if (!mayNameAnother(write)) return false;
  const others = pods.filter((each) => each !== pod && !areOfOneWorkload(each, pod));
  return others.some((each) => areOfOneWorkload(each, wouldBeHolder) || mayBeMadeUpByPerson(write));
}

/** Whether a person may have made up an identity that is new to a lock. People are no ServiceAccounts, and do not make up UUIDs. */
function mayBeMadeUpByPerson({ requester, wouldBeHolder }: HolderWrite): boolean {
  return !isServiceAccount(requester) && uuidsIn(wouldBeHolder ?? '').length === 0;
}

/** Whether both texts name pods of one workload. */
function areOfOneWorkload(...identities: readonly [string | null, string | null]): boolean {
  const [a, b] = identities.map((each) => workloadOf(guessPodNames(each ?? '')[0] ?? '')?.name);
  return a !== undefined && a === b;
}
