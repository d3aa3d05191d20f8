/**
 * The line of text that stores what replicas share about one lock: which pods held it, and who deleted it. It looks like
 * `lease/team/election [1,[...],null]`. After a stranger's deletion, a tab and that user's name follow. The line comes from a ConfigMap, so
 * it is validated as untrusted input, and every part has a size limit.
 */
import * as z from 'zod';
import { compareVersions, parseVersion, type ResourceVersion } from '../../core/memory/resource-version.ts';
import { identityLengthMax } from '../../core/holder/holder-pod.ts';
import { podIfSeen } from '../../core/memory/stored.ts';
import { parseJson } from '../../general/json.ts';
import { describeLock, lockKinds, type LockRef } from '../../core/lock.ts';
import type { HolderPodFact, LockDeletionFact, SharedLockFacts } from '../../core/memory/shared-facts.ts';
import { serverMs } from '../../core/time/time.ts';
import { readClientWrittenTime } from '../../core/locks/recorded-time.ts';
import { objectNameLengthMax } from '../../core/names/object-name.ts';

/** LIMIT: this fits four holder pods and one deletion, with the longest values that occur together in practice. */
const lineMax = 4_096;
/** LIMIT: a restarted replica needs the current holder's pod, the pods that it replaced, and the previous holder. */
export const storedHolderPodsMax = 4;

const text = (max: number): z.ZodString => z.string().min(1).max(max);
const count = z.int().positive();
/** A resource version, as a string if it is too large for a number. */
const versionEntry = count.or(z.string().transform(parseVersion).pipe(z.bigint()));
const holder = text(identityLengthMax);
/** LIMIT: Go's longest RFC 3339 time has 35 characters. */
const time = text(64);
/** LIMIT: a UUID has 36 characters. */
const uid = text(64);
/** LIMIT: the length of a DNS subdomain. */
const name = text(objectNameLengthMax);

const namesEntry = z.tuple([name, name]);
/** A pod: `[namespace, name, uid]`. An empty namespace means the lock's. */
const podEntry = z.tuple([name.or(z.literal('')), name, uid]).nullable();
/**
 * Which pod wrote a holder: `[version, uid, holder, pod, acquireTime, transitions]`. The uid is the lock's, and is empty if it equals that
 * of the previous entry.
 */
const holderPodEntry = z.tuple([
  versionEntry,
  uid.or(z.literal('')),
  holder,
  podEntry,
  time.nullable(),
  z.number().nullable(),
]);
/**
 * The deletion of a lock:
 * `[resource version, uid, who deleted, holder's pod, holder, lease duration, renew time, managedFields time, latest expiry]`. The last two
 * are Unix milliseconds.
 */
const deletionEntry = z.tuple([
  versionEntry,
  uid,
  z.enum(['holder', 'system', 'other', 'unknown']),
  podEntry,
  holder,
  z.number().positive(),
  time,
  count.nullable(),
  count,
]);
/** The number that begins each entry. Layout 2 has resource versions as strings. */
const layouts = { numbers: 1, texts: 2 };
const factsEntry = z.tuple([
  z.literal(Object.values(layouts)),
  z.array(holderPodEntry).max(storedHolderPodsMax),
  deletionEntry.nullable(),
]);

/** A prefix on the lock's uid: the pod was only looked up by name, and never seen writing. */
const foundMark = 'found:';

/**
 * Marks the deleter as only suspected. The stored format has no word for that, so a suspicion is stored as `unknown`, with a lease that is
 * half a millisecond shorter. Beside another word, the mark means nothing.
 */
const suspicionMarkMs = 0.5;

/** Separates the facts from the name of the user who ended the lease. JSON never contains it. */
export const userSeparator = '\t';

type ParsedFactLine = { readonly lock: LockRef; readonly facts: SharedLockFacts } | 'broken';

/** Reduces facts to those that a line can store. `dropped` counts the facts that are too large for a line. */
export function storableFacts({ holderPodFacts, deleted }: SharedLockFacts): {
  readonly facts: SharedLockFacts;
  readonly dropped: number;
} {
  const pods = holderPodFacts.filter((each) => holderPodEntry.safeParse(entryOfHolderPod(each)).success);
  const deletionFits = deletionEntry.nullable().safeParse(entryOfDeletion(deleted)).success;
  return {
    facts: { holderPodFacts: pods.slice(-storedHolderPodsMax), deleted: deletionFits ? deleted : null },
    dropped: holderPodFacts.length - pods.length + (deletionFits ? 0 : 1),
  };
}

/** Encodes a lock's facts as one line. Null if it would be too long. */
export function encodeFactLine(lock: LockRef, { holderPodFacts, deleted }: SharedLockFacts): string | null {
  const kept = holderPodFacts
    .slice(-storedHolderPodsMax)
    .map((each) => (each.pod?.isFound === true ? { ...each, uid: `${foundMark}${each.uid}` } : each));
  const holderPods = kept.map((each, index) =>
    entryOfHolderPod(each.uid === kept[index - 1]?.uid ? { ...each, uid: '' } : each, lock.namespace),
  );
  const hasTexts = [...kept, deleted].some((each) => typeof each?.version === 'bigint');
  const layout = hasTexts ? layouts.texts : layouts.numbers;
  const line = `${describeLock(lock)} ${JSON.stringify([layout, holderPods, entryOfDeletion(deleted, lock.namespace)])}`;
  if (line.length > lineMax) return null;
  const endedBy = deleted?.endedBy?.slice(0, objectNameLengthMax);
  return endedBy === undefined ? line : `${line}${userSeparator}${JSON.stringify(endedBy)}`;
}

export function parseFactLine(whole: string): ParsedFactLine {
  const [line = '', user = ''] = whole.split(userSeparator);
  const space = line.indexOf(' ');
  const lock = line.length > lineMax ? null : lockOf(line.slice(0, space));
  const value = lock === null ? null : parseJson(line.slice(space + 1));
  if (lock === null || !Array.isArray(value)) return 'broken';
  const read = factsEntry.safeParse(value);
  if (!read.success) return 'broken';
  const [, holderPods, deletion] = read.data;
  const holderPodFacts: HolderPodFact[] = [];
  for (const [version, ownUid, holder, pod, acquireTime, transitions] of holderPods) {
    const uid = ownUid || holderPodFacts.at(-1)?.uid;
    if (uid === undefined) return 'broken';
    holderPodFacts.push({ uid, version, holder, pod: podOf(pod, lock), acquireTime, transitions });
  }
  holderPodFacts.sort((a, b) => compareVersions(a.version, b.version));
  const fact = deletion && deletionOf(deletion, lock);
  if (deletion !== null && fact === null) return 'broken';
  const endedBy = user === '' ? undefined : name.safeParse(parseJson(user)).data;
  const deleted = fact && { ...fact, ...(endedBy !== undefined && { endedBy }) };
  return { lock, facts: { holderPodFacts: holderPodFacts.map(withoutFoundMark), deleted } };
}

function withoutFoundMark(each: HolderPodFact): HolderPodFact {
  if (each.pod === null || !each.uid.startsWith(foundMark)) return each;
  return { ...each, uid: each.uid.slice(foundMark.length), pod: { ...each.pod, isFound: true } };
}

function lockOf(key: string): LockRef | null {
  const [kindText, namespace, lockName, ...more] = key.split('/');
  const kind = lockKinds.find((each) => each.toLowerCase() === kindText);
  const names = namesEntry.safeParse([namespace, lockName]);
  if (kind === undefined || more.length > 0 || !names.success) return null;
  return { kind, namespace: names.data[0], name: names.data[1] };
}

function entryOfVersion(version: ResourceVersion): number | string {
  return typeof version === 'bigint' ? String(version) : version;
}

function entryOfPod(pod: HolderPodFact['pod'], namespace = ''): z.infer<typeof podEntry> {
  return pod && [pod.namespace === namespace ? '' : pod.namespace, pod.name, pod.uid];
}

function entryOfHolderPod(each: HolderPodFact, namespace?: string): z.input<typeof holderPodEntry> {
  const pod = entryOfPod(each.pod, namespace);
  return [entryOfVersion(each.version), each.uid, each.holder, pod, each.acquireTime, each.transitions];
}

function entryOfDeletion(
  deleted: LockDeletionFact | null,
  namespace?: string,
): z.input<typeof deletionEntry> | null {
  if (deleted === null) return null;
  const { version, attribution, leaseDurationMs, renewTime, stampedAt, expiredBy } = deleted;
  // A pod that was only looked up by name is omitted, because the holder's own entry already names it.
  const pod = entryOfPod(podIfSeen(deleted.holderPod), namespace);
  const by = attribution === 'suspected' ? 'unknown' : attribution;
  const leaseMs = Math.floor(leaseDurationMs) - (by === attribution ? 0 : suspicionMarkMs);
  const lease = [deleted.holder, leaseMs, renewTime.raw, stampedAt, expiredBy] as const;
  return [entryOfVersion(version), deleted.uid, by, pod, ...lease];
}

function podOf(entry: z.infer<typeof podEntry>, lock: LockRef): HolderPodFact['pod'] {
  return entry && { namespace: entry[0] || lock.namespace, name: entry[1], uid: entry[2] };
}

function deletionOf(entry: z.infer<typeof deletionEntry>, lock: LockRef): LockDeletionFact | null {
  const [version, uid, by, pod, holder, leaseMs, renewed, stampedAt, expiredBy] = entry;
  const renewTime = readClientWrittenTime(renewed);
  if (renewTime === null) return null;
  const isMarked = leaseMs % 1 === suspicionMarkMs;
  return {
    uid,
    version,
    attribution: isMarked && by === 'unknown' ? 'suspected' : by,
    holderPod: podOf(pod, lock),
    holder,
    leaseDurationMs: isMarked ? Math.ceil(leaseMs) : leaseMs,
    renewTime,
    stampedAt: stampedAt === null ? null : serverMs(stampedAt),
    expiredBy: serverMs(expiredBy),
  };
}
