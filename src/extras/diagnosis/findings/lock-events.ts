/**
 * Reads the Events that lockwarden has recorded on locks in the last hour: dangerously late renewals, changes of holder, and identities
 * that several processes share.
 */
import type { CoreEvent } from '../../../kube-client/objects.ts';
import { coreEvents } from '../../../kube-client/resources.ts';
import { parseLockRef } from '../../../core/lock.ts';
import { flappingWindowMs } from '../../../core/memory/flapping.ts';
import type { LockAcquisition } from '../evidence/evidence.ts';
import { slowRenewalsAnnotation } from '../evidence/slow-renewals.ts';
import { printable } from '../../../text/print/text.ts';
import { formatRfc3339Seconds } from '../../../text/print/words.ts';
import {
  flappingNote,
  flappingReason,
  formerPodAnnotation,
  twoWorkloadsReason,
} from '../../../symptoms/holder-changes.ts';
import { nearMissReason } from '../../../symptoms/near-miss.ts';
import {
  sharingAnnotation,
  sharedIdentityReason,
  sharingAgeMaxMs,
} from '../../../symptoms/shared-identity.ts';
import type { FindingCode, LockProblem } from '../../../inspect/locks/finding-codes.ts';
import { forEachListed, type ReadScope } from '../../../inspect/cluster/reading/read.ts';

/** LIMIT: lockwarden's messages are shorter, but anybody in a namespace can write an Event. */
const noteMax = 200;
const evidenceMax = 900;

/**
 * The problems that replicas have reported, the latest of a kind first, and who held a lock before another workload took it.
 * @throws KubeError
 */
export async function readLockEvents(
  scope: ReadScope,
  nowMs: number,
): Promise<{ readonly problems: readonly LockProblem[]; readonly formerTerms: readonly LockAcquisition[] }> {
  const messageOf = ({ message = '' }: CoreEvent): string => printable(message, noteMax);
  const nearMisses = await readNotes(scope, nearMissReason, messageOf);
  const flapping = await readNotes(scope, flappingReason, (_, lock) => flappingNote(parseLockRef(lock)));
  const recentFlapping = flapping.filter(({ atMs }) => nowMs - atMs < flappingWindowMs);
  const moves = await readNotes(scope, twoWorkloadsReason, (event) =>
    printable(event.metadata?.annotations?.[formerPodAnnotation] ?? '', evidenceMax),
  );
  return {
    problems: [
      ...nearMisses.map((each) => datedProblem(each, each.isAlwaysLate ? 'durations' : 'near-miss')),
      ...recentFlapping.map((each) => datedProblem(each, 'flapping')),
    ].toReversed(),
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

/**
 * Reads the Events about identities that several processes still share at `nowMs`.
 *
 * @throws KubeError
 */
export async function readSharedIdentities(scope: ReadScope, nowMs: number): Promise<readonly LockProblem[]> {
  const notes = await readNotes(scope, sharedIdentityReason, (event) =>
    printable(event.metadata?.annotations?.[sharingAnnotation] ?? '', evidenceMax),
  );
  const current = notes.filter(({ atMs, note }) => note !== '' && nowMs - atMs < sharingAgeMaxMs);
  // The Event that was created last comes first: a proof follows a suspicion, and replicas may keep updating both.
  return current
    .toSorted((a, b) => a.firstMs - b.firstMs)
    .toReversed()
    .map(({ lock, note }) => ({ lock, code: 'shared-identity', message: note }));
}

interface Note {
  readonly lock: string;
  /** When the Event first occurred. `atMs` is when it last did. */
  readonly firstMs: number;
  readonly atMs: number;
  readonly note: string;
  readonly isAlwaysLate: boolean;
}

/** Reads the Events with this reason, oldest first. */
async function readNotes(
  scope: ReadScope,
  reason: string,
  noteOf: (event: CoreEvent, lock: string) => string,
): Promise<readonly Note[]> {
  const notes: Note[] = [];
  const events = { ...coreEvents, namespace: scope.namespace, fieldSelector: `reason=${reason}` };
  await forEachListed(scope.client, events, ({ namespace, object }) => {
    const { kind = '', namespace: ofLock, name = '' } = object.involvedObject ?? {};
    const firstMs = Date.parse(object.eventTime ?? '');
    const atMs = Date.parse(object.series?.lastObservedTime ?? '') || firstMs;
    // A user of one namespace must not be able to fake problems in another.
    if (object.reason !== reason || ofLock !== namespace || Number.isNaN(firstMs)) return;
    const lock = `${kind.toLowerCase()}/${namespace}/${name}`;
    const isAlwaysLate = object.metadata?.annotations?.[slowRenewalsAnnotation] !== undefined;
    notes.push({ lock, firstMs, atMs, isAlwaysLate, note: noteOf(object, lock) });
  });
  return notes.sort((a, b) => a.atMs - b.atMs);
}

function datedProblem({ lock, atMs, note }: Note, code: FindingCode): LockProblem {
  return { lock, code, message: `${note} (seen at ${formatRfc3339Seconds(atMs)})` };
}
