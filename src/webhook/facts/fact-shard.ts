/**
 * The format of the shards: the 64 ConfigMaps through which replicas share facts about locks, with one line for each lock. Pure.
 *
 * A single ConfigMap would be too small, because the API server accepts only 1 MiB per object.
 */
import type { ConfigMap, ObjectMeta } from '../../kube-client/objects.ts';
import type { WatchedResource } from '../../kube-client/resource.ts';
import { configMaps } from '../../kube-client/resources.ts';
import { parseLockRef, describeLock, type LockRef } from '../../core/lock.ts';
import type { ResourceVersion } from '../../core/memory/resource-version.ts';
import {
  hasNoFacts,
  mergeSharedFacts,
  noSharedLockFacts,
  withoutVersions,
  type SharedLockFacts,
} from '../../core/memory/shared-facts.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import { storedHolderPodsMax, encodeFactLine, parseFactLine, userSeparator } from './fact-entry.ts';
import { replicasConfigMapName } from '../replica/presence.ts';
import { summaryConfigMapName } from '../replica/names.ts';

/** LIMIT: each change rewrites a whole shard. 10,000 locks make 160 lines in each, some 50 KiB. */
const shardsMax = 64;
/**
 * LIMIT: the API server accepts an object of 1 MiB, and etcd a request of 1.5 MiB; half of the smaller limit leaves room for the rest of
 * the object.
 */
const bytesMax = 512 * 1024;
/**
 * LIMIT: how long the line of an unknown lock is kept at least. Lock and line arrive through different watches, which may be a minute apart
 * after an outage.
 */
const unknownLockGraceMs = 60_000;

const namePrefix = 'lockwarden-facts-';
const labels = { 'app.kubernetes.io/managed-by': 'lockwarden', 'lockwarden.dev/component': 'facts' };

/**
 * What a replica watches to receive the shards. Shards are recognised by name, because a mutating webhook may replace their labels. A field
 * selector cannot list names, so it only excludes lockwarden's other ConfigMaps that are large or often written.
 */
export function watchedShards(namespace: string): WatchedResource<ConfigMap> {
  return {
    ...configMaps,
    namespace,
    fieldSelector: `metadata.name!=${summaryConfigMapName},metadata.name!=${replicasConfigMapName}`,
    passes: (object) => factShardNames.includes(object.metadata?.name ?? ''),
  };
}

export interface LockWithSharedFacts {
  readonly lock: LockRef;
  readonly facts: SharedLockFacts;
}

/** A change to a lock's line: `facts` are added, and those whose write a restore of etcd has `undone` are removed. */
export interface LineChange extends LockWithSharedFacts {
  readonly undone?: readonly ResourceVersion[];
}

/** One line of a shard. `seenAt` is when this replica first saw the text. */
interface ShardLine {
  readonly line: string;
  readonly seenAt: MonotonicMs;
}

/** The lines of a shard, by `lease/namespace/name`. */
export type FactLines = ReadonlyMap<string, ShardLine>;

/** The name of the shard that stores a lock's facts, chosen by its FNV-1a hash. Every release must compute the same name. */
export function shardNameOf(lock: LockRef): string {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(describeLock(lock))) hash = Math.imul(hash ^ byte, 0x01000193);
  return shardName((hash >>> 0) % shardsMax);
}

export const factShardNames: readonly string[] = Array.from({ length: shardsMax }, (_, index) =>
  shardName(index),
);

function shardName(index: number): string {
  return `${namePrefix}${String(index).padStart(2, '0')}`;
}

/**
 * Reads the lines of a shard. `lines` has all valid lines, `changed` those that differ from `known`, and `broken` counts the invalid ones.
 */
export function parseFactShard(
  name: string,
  object: ConfigMap,
  known: FactLines,
  seenAt: MonotonicMs,
): {
  readonly lines: FactLines;
  readonly changed: readonly LockWithSharedFacts[];
  readonly broken: number;
} {
  const lines = new Map<string, ShardLine>();
  const changed: LockWithSharedFacts[] = [];
  let broken = 0;
  for (const piece of shardTextOf(object).split('\n')) {
    if (piece === '') continue;
    const before = known.get(keyOf(piece));
    if (before?.line === piece) {
      lines.set(keyOf(before.line), before);
      continue;
    }
    // In V8 a substring keeps its whole source in memory. Without a copy, each line would retain another version of the shard.
    const line = Buffer.from(piece).toString();
    const read = parseFactLine(line);
    if (read === 'broken' || shardNameOf(read.lock) !== name) {
      broken += 1;
      continue;
    }
    lines.set(keyOf(line), { line, seenAt });
    changed.push(read);
  }
  return { lines, changed, broken };
}

/** One lock's facts in a shard. Null if the shard has no readable line for it. */
export function factsInShard(object: ConfigMap | null, lock: LockRef): SharedLockFacts | null {
  const key = describeLock(lock);
  const line = shardTextOf(object)
    .split('\n')
    .findLast((each) => keyOf(each) === key);
  // Without a copy, substrings would keep the whole shard in memory.
  const read = parseFactLine(Buffer.from(line ?? '').toString());
  return read === 'broken' ? null : read.facts;
}

/**
 * The lines of a shard. The key `facts` has their facts, and the same line of the key `users` has the name of a stranger that ended a lease.
 * A reader that knows only the first key loses nothing that decides a write.
 */
export function shardTextOf(object: ConfigMap | null): string {
  const { facts = '', users } = object?.data ?? {};
  if (users === undefined) return facts;
  const names = users.split('\n');
  const withUser = (line: string, index: number): string =>
    names[index] ? `${line}${userSeparator}${names[index]}` : line;
  return facts.split('\n').map(withUser).join('\n');
}

function shardDataOf(lines: FactLines): Record<string, string> {
  const parts = [...lines.values()].map(({ line }) => line.split(userSeparator));
  const facts = parts.map(([first]) => `${first}\n`).join('');
  const users = parts
    .map(([, user = '']) => `${user}\n`)
    .join('')
    .trimEnd();
  return { facts, ...(users !== '' && { users }) };
}

function keyOf(line: string): string {
  return line.slice(0, line.indexOf(' '));
}

export function changedFacts(known: SharedLockFacts, { facts, undone = [] }: LineChange): SharedLockFacts {
  return mergeSharedFacts(
    withoutVersions(known, undone),
    withoutVersions(facts, undone),
    storedHolderPodsMax,
  );
}

/**
 * Applies changes to the lines of a shard. Changed lines move to the end, so that a full shard drops its oldest lines. `dropped` counts the
 * locks that did not fit.
 */
export function mergeFactsIntoLines(
  lines: FactLines,
  added: Iterable<LineChange>,
  seenAt: MonotonicMs,
): { readonly lines: FactLines; readonly dropped: number } {
  const next = new Map(lines);
  let dropped = 0;
  for (const change of added) {
    const key = describeLock(change.lock);
    const before = parseFactLine(next.get(key)?.line ?? '');
    const known = before === 'broken' ? noSharedLockFacts : before.facts;
    const facts = changedFacts(known, change);
    const line = encodeFactLine(change.lock, facts);
    if (hasNoFacts(facts)) next.delete(key);
    else if (line === null) dropped += 1;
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
 * Removes the lines of locks that no longer exist, but keeps each while its lease may still be live. `serverMs` is a lower bound on the API
 * server's time.
 */
export function withoutGoneLocks(
  lines: FactLines,
  isGone: (lock: LockRef) => boolean,
  at: MonotonicMs,
  serverMs: number,
): FactLines {
  const isNeeded = (key: string, { line, seenAt }: ShardLine): boolean => {
    if (at - seenAt < unknownLockGraceMs || !isGone(parseLockRef(key))) return true;
    const read = parseFactLine(line);
    return read === 'broken' || serverMs < (read.facts.deleted?.expiredBy ?? 0);
  };
  return new Map([...lines].filter(([key, entry]) => isNeeded(key, entry)));
}

/** Builds the ConfigMap of a shard. With a resource version, writing the object is a compare-and-swap. */
export function buildFactShard(
  name: string,
  namespace: string,
  lines: FactLines,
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
    data: shardDataOf(lines),
  };
}

/** The labels and annotations of a shard. Rewrites keep them, because an admission policy may require them. */
export type LabelsAndAnnotations = Pick<ObjectMeta, 'labels' | 'annotations'>;

export function labelsAndAnnotationsOf({ metadata }: ConfigMap): LabelsAndAnnotations {
  return {
    labels: metadata?.labels ?? {},
    ...(metadata?.annotations && { annotations: metadata.annotations }),
  };
}
