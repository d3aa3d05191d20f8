/** Reads what Events remember of the last hour of locks: their near misses, changes of holder and shared identities. */
import type { CoreEvent } from '../../../../api-server/objects.ts';
import type { WatchedResource } from '../../../../api-server/resource.ts';
import { coreEvents } from '../../../../api-server/resources.ts';
import { flappingWindowMs } from '../../../../core/flapping.ts';
import type { LockAcquisition } from '../../../../reports/diagnosis/evidence.ts';
import { printable } from '../../../../text/print/text.ts';
import { formatRfc3339Seconds } from '../../../../text/print/words.ts';
import {
  lockFlappingEventReason,
  formerHolderPodAnnotation,
  twoWorkloadsOneLockEventReason,
} from '../../../../reports/records/holder-changes.ts';
import { lockNearlyLostEventReason } from '../../../../reports/records/near-miss.ts';
import {
  sharedIdentityEvidenceAnnotation,
  sharedIdentityEventReason,
  sharedIdentityEvidenceMaxAgeMs,
} from '../../../../reports/records/shared-identity.ts';
import { forEachListedObject, type ClientAndNamespaces } from '../read.ts';

/** What Events say about locks. The key of each map is the lock. */
export interface LockFindingsFromEvents {
  /** A sentence about the latest near miss that a replica has seen. */
  readonly nearMisses: ReadonlyMap<string, string>;
  /** A sentence, if a replica has seen the lock flap within the last window. */
  readonly flapping: ReadonlyMap<string, string>;
  /** The terms after which a replica has seen a lock move to another workload. */
  readonly formerTerms: readonly LockAcquisition[];
}

/** LIMIT: lockwarden's notes are shorter, but anybody in a namespace can write an Event. */
const noteMax = 200;
const evidenceMax = 900;

/** @throws KubeError */
export async function readLockFindingsFromEvents(
  scope: ClientAndNamespaces,
  nowMs: number,
): Promise<LockFindingsFromEvents> {
  const messageOf = ({ message = '' }: CoreEvent): string => printable(message, noteMax);
  const nearMisses = await readNotes(scope, lockNearlyLostEventReason, messageOf);
  const flapping = await readNotes(scope, lockFlappingEventReason, messageOf);
  const moves = await readNotes(scope, twoWorkloadsOneLockEventReason, (event) =>
    printable(event.metadata?.annotations?.[formerHolderPodAnnotation] ?? '', evidenceMax),
  );
  return {
    nearMisses: latestSentences(nearMisses),
    flapping: latestSentences(flapping.filter(({ atMs }) => nowMs - atMs < flappingWindowMs)),
    formerTerms: moves.map(({ lock, atMs, note: pod }) => ({
      lock,
      atMs,
      pod,
      process: pod,
      holder: null,
      isElection: true,
      isLogged: false,
    })),
  };
}

/** The evidence of the shared identities that replicas still see at `nowMs`, by lock. @throws KubeError */
export async function readSharedHolderIdentityEvents(
  scope: ClientAndNamespaces,
  nowMs: number,
): Promise<ReadonlyMap<string, string>> {
  const notes = await readNotes(scope, sharedIdentityEventReason, (event) =>
    printable(event.metadata?.annotations?.[sharedIdentityEvidenceAnnotation] ?? '', evidenceMax),
  );
  const current = notes.filter(
    ({ atMs, note }) => note !== '' && nowMs - atMs < sharedIdentityEvidenceMaxAgeMs,
  );
  // The newest Event wins, because a proof comes after the suspicion, and replicas may go on updating both.
  const sorted = current.toSorted((a, b) => a.firstMs - b.firstMs);
  return new Map(sorted.map(({ lock, note }) => [lock, note]));
}

interface Note {
  readonly lock: string;
  /** When the Event occurred first, and last. */
  readonly firstMs: number;
  readonly atMs: number;
  readonly note: string;
}

/** lockwarden's Events with one reason, oldest first. */
async function readNotes(
  scope: ClientAndNamespaces,
  reason: string,
  noteOf: (event: CoreEvent) => string,
): Promise<readonly Note[]> {
  const notes: Note[] = [];
  await forEachListedObject(scope.client, eventsWith(reason, scope), ({ namespace, object }) => {
    const { kind = '', namespace: ofLock, name = '' } = object.involvedObject ?? {};
    const firstMs = Date.parse(object.eventTime ?? '');
    const atMs = Date.parse(object.series?.lastObservedTime ?? '') || firstMs;
    // A user who may write Events in one namespace must not be able to make up findings in another.
    if (object.reason !== reason || ofLock !== namespace || Number.isNaN(firstMs)) return;
    const lock = `${kind.toLowerCase()}/${namespace}/${name}`;
    notes.push({ lock, firstMs, atMs, note: noteOf(object) });
  });
  return oldestFirst(notes);
}

function latestSentences(notes: readonly Note[]): ReadonlyMap<string, string> {
  return new Map(
    notes.map(({ lock, atMs, note }) => [lock, `${note} (seen at ${formatRfc3339Seconds(atMs)})`]),
  );
}

function eventsWith(reason: string, { namespace }: ClientAndNamespaces): WatchedResource<CoreEvent> {
  return { ...coreEvents, namespace, fieldSelector: `reason=${reason}` };
}

function oldestFirst<T extends { readonly atMs: number }>(items: readonly T[]): readonly T[] {
  return items.toSorted((a, b) => a.atMs - b.atMs);
}
