/**
 * The ConfigMaps that hold the facts about locks: 64 of them, each with one line for each of its locks. Pure.
 *
 * All facts in one object would not fit: the API server takes 1 MiB.
 */
import type { ConfigMap, ObjectMeta } from '../api-server/objects.ts';
import type { WatchedResource } from '../api-server/resource.ts';
import { configMaps } from '../api-server/resources.ts';
import { parseLockRef, describeLock, type LockRef } from '../core/lock.ts';
import { mergeFacts, noSharedLockFacts, type SharedLockFacts } from '../core/shared-facts.ts';
import type { MonotonicMs } from '../core/time.ts';
import { storedHolderPodFactsMax, encodeLockFactsLine, parseLockFactsLine } from './fact-entry.ts';
import { replicasConfigMapName } from './presence.ts';
import { summaryConfigMapName } from './summary.ts';

/** LIMIT: a change rewrites its ConfigMap. 10,000 locks make 160 lines in each, some 50 KiB. */
const shardsMax = 64;
/** LIMIT: the API server takes an object of 1 MiB, etcd a request of 1.5 MiB; half of the smaller leaves room for the rest. */
const bytesMax = 512 * 1024;
/** LIMIT: a lock and its facts arrive through different watches, which may be a minute apart after an outage. */
const unknownLockGraceMs = 60_000;

const namePrefix = 'lockwarden-facts-';
const labels = { 'app.kubernetes.io/managed-by': 'lockwarden', 'lockwarden.dev/component': 'facts' };

/** Earlier releases find the ConfigMaps with this selector. */
export const factsConfigMapLabelSelector = Object.entries(labels)
  .map((each) => each.join('='))
  .join(',');

/**
 * The ConfigMaps of facts, which are recognised by their names, because a mutating webhook may replace their labels. A selector cannot
 * list names, so it only leaves out lockwarden's other ConfigMaps that are large or often written.
 */
export function factsConfigMapsToWatch(namespace: string): WatchedResource<ConfigMap> {
  return {
    ...configMaps,
    namespace,
    fieldSelector: `metadata.name!=${summaryConfigMapName},metadata.name!=${replicasConfigMapName}`,
    passes: (object) => factsConfigMapNames.includes(object.metadata?.name ?? ''),
  };
}

/** A lock and its shared facts. */
export interface LockWithSharedFacts {
  readonly lock: LockRef;
  readonly facts: SharedLockFacts;
}

/** A line of a ConfigMap, and when this replica first saw it. */
interface ShardLine {
  readonly line: string;
  readonly seenAt: MonotonicMs;
}

/** The lines of one ConfigMap, by the lock that they are about. */
export type FactLinesByLock = ReadonlyMap<string, ShardLine>;

/** The name of the ConfigMap for a lock: the FNV-1a hash of its key. It must be the same in every version of lockwarden. */
export function factsConfigMapNameOf(lock: LockRef): string {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(describeLock(lock))) hash = Math.imul(hash ^ byte, 0x01000193);
  return shardName((hash >>> 0) % shardsMax);
}

export const factsConfigMapNames: readonly string[] = Array.from({ length: shardsMax }, (_, index) =>
  shardName(index),
);

function shardName(index: number): string {
  return `${namePrefix}${String(index).padStart(2, '0')}`;
}

/** Parses a ConfigMap. Returns its lines, the facts from lines that differ from `known`, and the number of invalid lines. */
export function parseFactsConfigMap(
  name: string,
  object: ConfigMap,
  known: FactLinesByLock,
  seenAt: MonotonicMs,
): {
  readonly lines: FactLinesByLock;
  readonly changed: readonly LockWithSharedFacts[];
  readonly broken: number;
} {
  const lines = new Map<string, ShardLine>();
  const changed: LockWithSharedFacts[] = [];
  let broken = 0;
  for (const piece of factsConfigMapTextOf(object).split('\n')) {
    if (piece === '') continue;
    const before = known.get(keyOf(piece));
    if (before?.line === piece) {
      lines.set(keyOf(before.line), before);
      continue;
    }
    // A piece of a string keeps the whole string in memory. Without a copy, each line would keep another version of the ConfigMap.
    const line = Buffer.from(piece).toString();
    const read = parseLockFactsLine(line);
    if (read === 'broken' || (read !== 'foreign' && factsConfigMapNameOf(read.lock) !== name)) {
      broken += 1;
      continue;
    }
    lines.set(keyOf(line), { line, seenAt });
    if (read !== 'foreign') changed.push(read);
  }
  return { lines, changed, broken };
}

/** The facts about one lock in a ConfigMap. Null if it has no readable line for the lock. */
export function lockFactsInConfigMap(object: ConfigMap | null, lock: LockRef): SharedLockFacts | null {
  const key = describeLock(lock);
  const line = factsConfigMapTextOf(object)
    .split('\n')
    .findLast((each) => keyOf(each) === key);
  // Without a copy, the facts would keep the whole ConfigMap in memory.
  const read = parseLockFactsLine(Buffer.from(line ?? '').toString());
  return typeof read === 'string' ? null : read.facts;
}

/** All lines of a ConfigMap. */
export function factsConfigMapTextOf(object: ConfigMap | null): string {
  return object?.data?.['facts'] ?? '';
}

function keyOf(line: string): string {
  return line.slice(0, line.indexOf(' '));
}

/** Merges new facts into the lines, and moves changed lines to the end. `dropped` counts the locks whose facts did not fit. */
export function mergeFactsIntoLines(
  lines: FactLinesByLock,
  added: Iterable<LockWithSharedFacts>,
  seenAt: MonotonicMs,
): { readonly lines: FactLinesByLock; readonly dropped: number } {
  const next = new Map(lines);
  let dropped = 0;
  for (const { lock, facts } of added) {
    const key = describeLock(lock);
    const before = parseLockFactsLine(next.get(key)?.line ?? '');
    // A line from a newer lockwarden is left unchanged, because this version cannot parse it.
    const known = before === 'broken' ? noSharedLockFacts : before === 'foreign' ? null : before.facts;
    const line = known && encodeLockFactsLine(lock, mergeFacts(known, facts, storedHolderPodFactsMax));
    if (line === null) dropped += 1;
    else {
      next.delete(key);
      next.set(key, { line, seenAt });
    }
  }
  let bytes = 0;
  for (const { line } of next.values()) bytes += Buffer.byteLength(line) + 1;
  for (const [key, { line }] of next) {
    if (bytes <= bytesMax) break;
    bytes -= Buffer.byteLength(line) + 1;
    next.delete(key);
    dropped += 1;
  }
  return { lines: next, dropped };
}

/**
 * The lines that are still needed: those about locks that exist, and those about deletions that may still matter.
 *
 * @param serverMs a lower bound on the API server's time
 */
export function withoutObsoleteLines(
  lines: FactLinesByLock,
  isGone: (lock: LockRef) => boolean,
  at: MonotonicMs,
  serverMs: number,
): FactLinesByLock {
  const isNeeded = (key: string, { line, seenAt }: ShardLine): boolean => {
    if (at - seenAt < unknownLockGraceMs || !isGone(parseLockRef(key))) return true;
    const read = parseLockFactsLine(line);
    return typeof read === 'string' || serverMs < (read.facts.deleted?.spentBy ?? 0);
  };
  return new Map([...lines].filter(([key, entry]) => isNeeded(key, entry)));
}

/** The ConfigMap with these lines. A resource version makes the write a compare-and-swap. */
export function buildFactsConfigMap(
  name: string,
  namespace: string,
  lines: FactLinesByLock,
  resourceVersion = '',
  marks: LabelsAndAnnotations = {},
): ConfigMap {
  return {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: {
      name,
      namespace,
      ...marks,
      labels: { ...marks.labels, ...labels },
      ...(resourceVersion !== '' && { resourceVersion }),
    },
    data: { facts: [...lines.values()].map(({ line }) => `${line}\n`).join('') },
  };
}

/** The labels and annotations of a stored ConfigMap. Writes keep them, because an admission rule may demand them. */
export type LabelsAndAnnotations = Pick<ObjectMeta, 'labels' | 'annotations'>;

export function labelsAndAnnotationsOf({ metadata }: ConfigMap): LabelsAndAnnotations {
  return {
    labels: metadata?.labels ?? {},
    ...(metadata?.annotations && { annotations: metadata.annotations }),
  };
}
