/** Puts audit events into the order in which their writes were stored, and drops repeated ones. */
import { sortLines } from '../input/sort-lines.ts';
import { isObject, listAt, textAt, type JsonObject } from '../locks/json.ts';
import { isTruncated } from './audit-event.ts';
import { levels } from './audit-repair.ts';

/** LIMIT: more than the clocks of API servers differ by, and than an answer is delayed after its write. */
const windowMs = 5_000;
/** LIMIT: 5,000 nodes renew their Leases 2,500 times in that window. */
const windowEventsMax = 4_096;

/** The events must have been repaired, so that their times sort as text. @throws LockwardenError if the disk is needed and fails */
export async function* inStorageOrder(
  batches: AsyncIterable<readonly JsonObject[]>,
  onRepeated: () => void,
): AsyncGenerator<JsonObject, void, void> {
  const window = new VersionWindow();
  const seen = new Copies();
  let times = '';
  for await (const line of sortLines(linesOf(batches))) {
    if (!line.startsWith(times) || seen.size >= windowEventsMax) seen.clear();
    times = line.slice(0, line.indexOf(' '));
    const event = JSON.parse(line.slice(line.indexOf('{'))) as JsonObject;
    if (seen.isRepeated(event)) onRepeated();
    else yield* window.push(event);
  }
  yield* window.flush();
}

/** Two backends may log one request at different levels. The copy with less content would make the state of its lock unknown. */
class Copies extends Map<string, { readonly rank: number; readonly versions: Set<string> }> {
  /** Events must come in the order of their ranks. */
  isRepeated(event: JsonObject): boolean {
    // A client may choose the audit ID, so that alone does not identify a request.
    const key = JSON.stringify([event['auditID'], event['stage'], event['verb'], objectKeyOf(event)]);
    const first = this.get(key) ?? { rank: rankOf(event), versions: new Set() };
    this.set(key, first);
    const isRepeated = first.rank !== rankOf(event) || first.versions.has(versionOf(event));
    first.versions.add(versionOf(event));
    return isRepeated;
  }
}

/** One digit, which is lower for more content. */
function rankOf(event: JsonObject): number {
  return levels.length - (isTruncated(event) ? 0 : levels.indexOf(event['level']));
}

/** Between events with the same times, the rank decides, and then the position in the input. */
async function* linesOf(batches: AsyncIterable<readonly JsonObject[]>): AsyncGenerator<readonly string[]> {
  let position = 0;
  for await (const events of batches)
    yield events.map((event) => {
      position += 1;
      const times = `${textAt(event, 'stageTimestamp')}${textAt(event, 'requestReceivedTimestamp')}`;
      const { requestObject, responseObject } = event;
      const bodies = {
        requestObject: withoutData(requestObject),
        responseObject: withoutData(responseObject),
      };
      return `${times} ${rankOf(event)}${String(position).padStart(12, '0')}${JSON.stringify({ ...event, ...bodies })}`;
    });
}

/** The data of ConfigMaps is large and may be confidential, so it is kept off the disk. */
function withoutData(object: unknown): unknown {
  if (!isObject(object)) return object;
  const items = 'items' in object ? listAt(object, 'items').map(withoutData) : undefined;
  return { ...object, data: undefined, binaryData: undefined, items };
}

function objectKeyOf(event: JsonObject): string {
  const name = textAt(event, 'objectRef', 'name') || textAt(event, 'responseObject', 'metadata', 'name');
  return `${textAt(event, 'objectRef', 'resource')}/${textAt(event, 'objectRef', 'namespace')}/${name}`;
}

/** The version that a write stored, padded so that versions compare as text. Empty for any other event. */
function versionOf(event: JsonObject): string {
  const version = textAt(event, 'responseObject', 'metadata', 'resourceVersion');
  const isWrite = ['create', 'update', 'patch'].includes(textAt(event, 'verb'));
  return isWrite && /^\d+$/.test(version) ? version.padStart(20, '0') : '';
}

interface Slot {
  event: JsonObject;
  version: string;
  readonly key: string;
  readonly atMs: number;
  /** The previous write to the same object, while it is in the window. */
  previous: Slot | undefined;
}

/** Times only suggest the order of two writes to one object. Their resource versions prove it, so writes swap places by those. */
class VersionWindow {
  readonly #slots: Slot[] = [];
  readonly #newest = new Map<string, Slot>();

  /** Returns the events that have left the window. */
  push(event: JsonObject): readonly JsonObject[] {
    const [key, version] = [objectKeyOf(event), versionOf(event)];
    const atMs = Date.parse(textAt(event, 'stageTimestamp'));
    const added: Slot = { event, version, key, atMs, previous: undefined };
    this.#slots.push(added);
    if (version !== '') {
      added.previous = this.#newest.get(key);
      this.#newest.set(key, added);
      moveBack(added);
    }
    const staying = this.#slots.findIndex((slot) => slot.atMs >= atMs - windowMs);
    return this.#take(Math.max(staying, this.#slots.length - windowEventsMax));
  }

  flush(): readonly JsonObject[] {
    return this.#take(this.#slots.length);
  }

  #take(count: number): readonly JsonObject[] {
    return this.#slots.splice(0, count).map((slot) => {
      if (this.#newest.get(slot.key) === slot) this.#newest.delete(slot.key);
      // No write moves back past an empty version.
      [slot.version, slot.previous] = ['', undefined];
      return slot.event;
    });
  }
}

function moveBack(added: Slot): void {
  for (let slot = added; slot.previous !== undefined && slot.previous.version > slot.version;) {
    const { previous } = slot;
    [slot.event, previous.event] = [previous.event, slot.event];
    [slot.version, previous.version] = [previous.version, slot.version];
    slot = previous;
  }
}
