/** Reads what Events remember of the last hour of locks: their near misses, and their last leaders. */
import { scopedToNamespace } from '../../../api-server/resource.ts';
import { addEvent } from '../../../reports/diagnosis/event-facts.ts';
import { noEvidence } from '../../../reports/diagnosis/evidence.ts';
import { textAt } from '../../../core/locks/json.ts';
import { printable } from '../../../text/print/text.ts';
import { instant } from '../../../text/print/words.ts';
import { nearMissReason } from '../../../reports/records/near-miss.ts';
import { listEach, type ClusterScope } from './read.ts';

/** By lock. */
export interface LockEvents {
  /** A sentence about the latest near miss that a replica has seen. */
  readonly nearMisses: ReadonlyMap<string, string>;
  /** The identity that client-go last reported as the leader. */
  readonly lastLeaders: ReadonlyMap<string, string | null>;
}

/** LIMIT: lockwarden's note is shorter, but anybody in a namespace can write an Event. */
const noteMax = 200;

/** @throws KubeError */
export async function readLockEvents({ client, namespace }: ClusterScope): Promise<LockEvents> {
  const eventsWith = (reason: string) =>
    scopedToNamespace({ path: '/api/v1/events', fieldSelector: `reason=${reason}` }, namespace);
  const nearMisses: { lock: string; atMs: number; note: string }[] = [];
  await listEach(client, eventsWith(nearMissReason), ({ namespace: place, object }) => {
    const about = (key: string): string => textAt(object, 'involvedObject', key);
    const atMs = Date.parse(textAt(object, 'eventTime'));
    // A user who may write Events in one namespace must not be able to make up findings in another.
    if (textAt(object, 'reason') !== nearMissReason || about('namespace') !== place || Number.isNaN(atMs))
      return;
    const lock = `${about('kind').toLowerCase()}/${place}/${about('name')}`;
    nearMisses.push({ lock, atMs, note: printable(textAt(object, 'message'), noteMax) });
  });
  const evidence = noEvidence();
  await listEach(client, eventsWith('LeaderElection'), ({ object }) => addEvent(evidence, object));
  return {
    nearMisses: new Map(
      oldestFirst(nearMisses).map(({ lock, atMs, note }) => [lock, `${note} (seen at ${instant(atMs)})`]),
    ),
    lastLeaders: new Map(oldestFirst(evidence.acquisitions).map(({ lock, holder }) => [lock, holder])),
  };
}

function oldestFirst<T extends { readonly atMs: number }>(items: readonly T[]): readonly T[] {
  return items.toSorted((a, b) => a.atMs - b.atMs);
}
