/** Puts audit events into the order in which their writes were stored, and drops repeated ones. */
import type { ResourceVersion } from '../../core/resource-version.ts';
import { sortLines, sortNearlySorted } from '../../text/input/sort-lines.ts';
import { asList, asText, isObject } from '../../core/locks/json.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { readResourceVersion } from '../../core/locks/version.ts';
import { isTruncated, lockKindOfAuditEvent } from './audit-event.ts';
import type { AuditLineKeyFields } from './audit-line.ts';
import { auditLevels } from './audit-repair.ts';
import { podNameKey } from '../../core/locks/write.ts';
import { metadataOf } from '../../core/locks/fields.ts';
import type { AuditRequestOrResponseBody, AuditEvent } from './audit-check.ts';

/** LIMIT: more than the clocks of API servers differ by, and than an answer is delayed after its write. */
const windowMs = 5_000;
/** LIMIT: 5,000 nodes renew their Leases 2,500 times in that window. */
const windowEventsMax = 4_096;
const ringLength = windowEventsMax + 1;

/** A line with one event about a Lease, which is parsed only after sorting. */
export class UnparsedAuditLine {
  readonly text: string;
  readonly outline: AuditLineKeyFields;
  readonly lineNumber: number;

  constructor(text: string, outline: AuditLineKeyFields, lineNumber: number) {
    this.text = text;
    this.outline = outline;
    this.lineNumber = lineNumber;
  }
}

/** An event must have been repaired, so that its times sort as text. */
export type AuditEventOrUnparsedLine = AuditEvent | UnparsedAuditLine;

export interface SortedAuditEventCallbacks {
  /** Returns the repaired events of an `UnparsedLine`. */
  readonly parse: (text: string, lineNumber: number) => readonly AuditEvent[];
  readonly onEvent: (event: AuditEvent) => void;
  readonly onRepeated: () => void;
}

/**
 * Passes on the events in the order in which their writes were stored. `reach` is the result of `maxLineDisorderIn`.
 *
 * @throws LockwardenError if the disk is needed and fails
 */
export async function emitAuditEventsInStorageOrder(
  batches: AsyncIterable<readonly AuditEventOrUnparsedLine[]>,
  reach: number | null,
  { parse, onEvent, onRepeated }: SortedAuditEventCallbacks,
): Promise<void> {
  const window = new VersionWindow(onEvent);
  const seen = new Copies();
  const unsorted = linesOf(batches);
  for await (const lines of reach === null ? sortLines(unsorted) : sortNearlySorted(unsorted, reach))
    for (const line of lines) {
      const start = line.indexOf('{');
      const [times, text] = [line.slice(0, line.indexOf(' ')), line.slice(start)];
      const lineNumber = Number(line.slice(line.indexOf('#') + 1, start));
      for (const event of lineNumber === 0 ? [JSON.parse(text) as AuditEvent] : parse(text, lineNumber))
        if (seen.isRepeated(event, times)) onRepeated();
        else window.push(event);
    }
  window.flush();
}

/**
 * Drops the copies of an event. Two audit backends may log one request at different levels, and the copy with less content would make the
 * state of its lock unknown.
 */
class Copies {
  readonly #requests = new Map<string, { readonly rank: number; readonly versions: Set<ResourceVersion> }>();
  #times = '';
  /** Copies have the same times. Few events do, so the first is looked at only if a second follows. */
  #first: AuditEvent | null = null;

  /** Events must come in the order of their times, and then of their ranks. */
  isRepeated(event: AuditEvent, times: string): boolean {
    if (times !== this.#times || this.#requests.size >= windowEventsMax) {
      if (this.#requests.size > 0) this.#requests.clear();
      [this.#times, this.#first] = [times, event];
      return false;
    }
    if (this.#first !== null) this.#add(this.#first);
    this.#first = null;
    return !this.#add(event);
  }

  /** Returns whether the event is new. */
  #add(event: AuditEvent): boolean {
    // A client may choose the audit ID, so that alone does not identify a request.
    const [pod] = event.user.extra[podNameKey] ?? [];
    const key = JSON.stringify([event.auditID, event.stage, event.verb, objectKeyOf(event), pod]);
    const first = this.#requests.get(key) ?? { rank: rankOf(event), versions: new Set() };
    this.#requests.set(key, first);
    const isNew = first.rank === rankOf(event) && !first.versions.has(versionOf(event));
    first.versions.add(versionOf(event));
    return isNew;
  }
}

/** Ranks an event by its audit level, as one digit that is lower for more content. */
function rankOf(event: AuditEvent): number {
  return rankOfLevel(isTruncated(event) ? 'Metadata' : event.level);
}

function rankOfLevel(level: string): number {
  return auditLevels.length - auditLevels.indexOf(level);
}

/**
 * Lines of the form `TIMES RANK POSITION#NUMBER{…}`. So between events with the same times, the rank decides, and then the position in the
 * input. Only an unparsed line has a number.
 */
async function* linesOf(
  batches: AsyncIterable<readonly AuditEventOrUnparsedLine[]>,
): AsyncGenerator<readonly string[]> {
  let position = 0;
  for await (const entries of batches)
    yield entries.map((entry) => {
      position += 1;
      const place = String(position).padStart(12, '0');
      if (entry instanceof UnparsedAuditLine) {
        const { stageTimestamp, requestReceivedTimestamp, level } = entry.outline;
        return `${stageTimestamp}${requestReceivedTimestamp} ${rankOfLevel(level)}${place}#${entry.lineNumber}${entry.text}`;
      }
      const times = `${entry.stageTimestamp}${entry.requestReceivedTimestamp}`;
      const { requestObject, responseObject } = entry;
      const reduced = lockKindOfAuditEvent(entry) === null ? withoutContent : withoutData;
      const bodies = { requestObject: reduced(requestObject), responseObject: reduced(responseObject) };
      return `${times} ${rankOf(entry)}${place}#${JSON.stringify({ ...entry, ...bodies })}`;
    });
}

/** The data of ConfigMaps is large and may be confidential, so it is kept off the disk. */
function withoutData(object: AuditRequestOrResponseBody | null): AuditRequestOrResponseBody | null {
  if (object === null) return null;
  const items = 'items' in object ? asList(object.items).filter(isObject).map(withoutData) : undefined;
  return { ...object, data: undefined, binaryData: undefined, items };
}

/** Keeps only what identifies a write to an object that is no lock, because it may be a Secret. */
function withoutContent(object: AuditRequestOrResponseBody | null): AuditRequestOrResponseBody | null {
  if (object === null) return null;
  const { name, resourceVersion } = metadataOf(object);
  return { metadata: { name, resourceVersion }, dryRun: object.dryRun };
}

function objectKeyOf({ objectRef, responseObject }: AuditEvent): string {
  const { resource, namespace, name } = objectRef;
  return `${resource}/${namespace}/${name || asText(responseObject?.metadata?.name)}`;
}

/** The version that a write stored. Zero for any other event. */
function versionOf({ verb, responseObject }: AuditEvent): ResourceVersion {
  return verb === 'create' || verb === 'update' || verb === 'patch'
    ? (readResourceVersion(responseObject) ?? 0)
    : 0;
}

interface Slot {
  event: AuditEvent;
  version: ResourceVersion;
  readonly key: string;
  readonly atMs: number;
  /** The previous write to the same object, while it is in the window. */
  previous: Slot | undefined;
}

/** Times only suggest the order of two writes to one object. Their resource versions prove it, so writes swap places by those. */
class VersionWindow {
  /** The events in the window, as a ring buffer, because taking the first of a long array moves all others. */
  readonly #slots: (Slot | undefined)[] = [];
  #added = 0;
  #taken = 0;
  readonly #newest = new Map<string, Slot>();
  readonly #onLeave: (event: AuditEvent) => void;

  constructor(onLeave: (event: AuditEvent) => void) {
    this.#onLeave = onLeave;
  }

  push(event: AuditEvent): void {
    const [key, version] = [objectKeyOf(event), versionOf(event)];
    const atMs = parseTimestampMs(event.stageTimestamp) ?? NaN;
    const added: Slot = { event, version, key, atMs, previous: undefined };
    this.#slots[this.#added % ringLength] = added;
    this.#added += 1;
    if (version !== 0) {
      added.previous = this.#newest.get(key);
      this.#newest.set(key, added);
      moveBack(added);
    }
    this.#take(atMs - windowMs, windowEventsMax);
  }

  flush(): void {
    this.#take(Infinity, 0);
  }

  #take(beforeMs: number, keptMax: number): void {
    for (; ; this.#taken += 1) {
      const slot = this.#slots[this.#taken % ringLength];
      if (slot === undefined || !(slot.atMs < beforeMs || this.#added - this.#taken > keptMax)) return;
      this.#slots[this.#taken % ringLength] = undefined;
      if (this.#newest.get(slot.key) === slot) this.#newest.delete(slot.key);
      // No write moves back past version zero.
      slot.version = 0;
      slot.previous = undefined;
      this.#onLeave(slot.event);
    }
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
