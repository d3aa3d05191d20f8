/** Sorts audit events into the order in which their writes were stored in etcd, and drops duplicates. */
import type { ResourceVersion } from '../../core/memory/resource-version.ts';
import { sortLines, sortNearlySorted } from './sort-lines.ts';
import { asList, asText, isObject } from '../../general/json.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { readResourceVersion } from '../../core/locks/version.ts';
import { isTruncated, auditedKindOf, withoutUnusedRequest } from './audit-event.ts';
import type { AuditLineOutline } from './audit-line.ts';
import { auditLevels } from './audit-repair.ts';
import { podNameKey } from '../../core/locks/write.ts';
import { metadataOf } from '../../core/locks/fields.ts';
import type { AuditBody, AuditEvent } from './audit-check.ts';

/**
 * LIMIT: the log time for which events are held back for reordering. It exceeds both the skew between API servers and the delay between a
 * write and its response.
 */
const windowMs = 5_000;
/** LIMIT: in those five seconds, 5,000 nodes renew their Leases 2,500 times. */
const windowEventsMax = 4_096;
const ringLength = windowEventsMax + 1;

/** A line with one event about a Lease. To save time, it is parsed only after sorting. */
export class UnparsedAuditLine {
  readonly text: string;
  readonly outline: AuditLineOutline;
  readonly lineNumber: number;

  constructor(text: string, outline: AuditLineOutline, lineNumber: number) {
    this.text = text;
    this.outline = outline;
    this.lineNumber = lineNumber;
  }
}

/** An event to sort, parsed or not. A parsed event's timestamps must be in the API server's format, so that they sort as strings. */
export type AuditEntry = AuditEvent | UnparsedAuditLine;

interface SortCallbacks {
  readonly parse: (text: string, lineNumber: number) => readonly AuditEvent[];
  readonly onEvent: (event: AuditEvent) => void;
  readonly onRepeated: () => void;
}

/**
 * Passes the events to `onEvent` in the order of their writes, without duplicates. `reach` is the most lines by which an event may be out
 * of order, or null if a full sort is needed.
 *
 * @throws LockwardenError if the sort needs a temporary file and cannot use one
 */
export async function sortAuditEvents(
  batches: AsyncIterable<readonly AuditEntry[]>,
  reach: number | null,
  { parse, onEvent, onRepeated }: SortCallbacks,
): Promise<void> {
  const window = new VersionWindow(onEvent);
  const seen = new DuplicateDetector();
  const unsorted = linesOf(batches);
  for await (const lines of reach === null ? sortLines(unsorted) : sortNearlySorted(unsorted, reach))
    for (const line of lines) {
      const start = line.indexOf('{');
      const times = line.slice(0, line.indexOf(' '));
      const text = line.slice(start);
      // `linesOf` describes the format. A line without a number has an event that was parsed and checked before sorting.
      const lineNumber = line.slice(line.indexOf('#') + 1, start);
      const events = lineNumber === '' ? [JSON.parse(text) as AuditEvent] : parse(text, Number(lineNumber));
      for (const event of events)
        if (seen.isRepeated(event, times)) onRepeated();
        else window.push(withoutUnusedRequest(event));
    }
  window.flush();
}

/**
 * Detects duplicates. Two audit backends may log one request at different levels, and the copy without the object would make the lock's
 * state unknown.
 */
class DuplicateDetector {
  readonly #requests = new Map<string, { readonly rank: number; readonly versions: Set<ResourceVersion> }>();
  #times = '';
  /** The first event with the latest timestamps. It enters `#requests` only if a second has the same, which is rare. */
  #first: AuditEvent | null = null;

  /** Whether an event is a copy of an earlier one. Events must come sorted by time, and then with the most detailed level first. */
  isRepeated(event: AuditEvent, times: string): boolean {
    if (times !== this.#times || this.#requests.size >= windowEventsMax) {
      if (this.#requests.size > 0) this.#requests.clear();
      this.#times = times;
      this.#first = event;
      return false;
    }
    if (this.#first !== null) this.#add(this.#first);
    this.#first = null;
    return !this.#add(event);
  }

  /** Remembers an event. Returns false for a duplicate. */
  #add(event: AuditEvent): boolean {
    // The audit ID is not enough, because a client can choose it with the `Audit-ID` header.
    const [pod] = event.user.extra[podNameKey] ?? [];
    const key = JSON.stringify([event.auditID, event.stage, event.verb, objectKeyOf(event), pod]);
    const first = this.#requests.getOrInsertComputed(key, () => ({
      rank: rankOf(event),
      versions: new Set(),
    }));
    const isNew = first.rank === rankOf(event) && !first.versions.has(versionOf(event));
    first.versions.add(versionOf(event));
    return isNew;
  }
}

/** Ranks an event's audit level as one digit, which is lower for more detailed levels. */
function rankOf(event: AuditEvent): number {
  return rankOfLevel(isTruncated(event) ? 'Metadata' : event.level);
}

function rankOfLevel(level: string): number {
  return auditLevels.length - auditLevels.indexOf(level);
}

/**
 * Encodes events as sortable lines: `TIMES RANK POSITION#NUMBER{JSON}`. NUMBER is the line number in the log, and is present only if the
 * JSON has not been parsed yet.
 */
async function* linesOf(batches: AsyncIterable<readonly AuditEntry[]>): AsyncGenerator<readonly string[]> {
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
      const reduced = auditedKindOf(entry) === null ? withoutContent : withoutData;
      const bodies = { requestObject: reduced(requestObject), responseObject: reduced(responseObject) };
      return `${times} ${rankOf(entry)}${place}#${JSON.stringify({ ...entry, ...bodies })}`;
    });
}

/** Removes a ConfigMap's data, which is large and may be confidential. Sorting may write events to a temporary file. */
function withoutData(object: AuditBody | null): AuditBody | null {
  if (object === null) return null;
  const items = 'items' in object ? asList(object.items).filter(isObject).map(withoutData) : undefined;
  return { ...object, data: undefined, binaryData: undefined, items };
}

/**
 * Reduces an object that is no lock to its name, version and dry-run options. It may be a Secret, and sorting may write it to a temporary
 * file.
 */
function withoutContent(object: AuditBody | null): AuditBody | null {
  if (object === null) return null;
  const { name, resourceVersion } = metadataOf(object);
  const deleteOptions = object.deleteOptions && { dryRun: object.deleteOptions.dryRun };
  return { metadata: { name, resourceVersion }, dryRun: object.dryRun, deleteOptions };
}

function objectKeyOf({ objectRef, responseObject }: AuditEvent): string {
  const { resource, namespace, name } = objectRef;
  return `${resource}/${namespace}/${name || asText(responseObject?.metadata?.name)}`;
}

/** The `resourceVersion` that a write has produced. Zero unless the event is a write whose response was logged. */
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
  /** The preceding write to the same object, while that is still held back. */
  previous: Slot | undefined;
}

/** Holds audit events back briefly, and reorders the writes to each object by `resourceVersion`. Timestamps only suggest the order. */
class VersionWindow {
  /** A ring buffer, because removing the first item of a long array is slow. */
  readonly #slots: (Slot | undefined)[] = [];
  #added = 0;
  #taken = 0;
  readonly #newest = new Map<string, Slot>();
  readonly #onLeave: (event: AuditEvent) => void;

  constructor(onLeave: (event: AuditEvent) => void) {
    this.#onLeave = onLeave;
  }

  push(event: AuditEvent): void {
    const key = objectKeyOf(event);
    const version = versionOf(event);
    const atMs = parseTimestampMs(event.stageTimestamp) ?? NaN;
    const added: Slot = { event, version, key, atMs, previous: undefined };
    this.#slots[this.#added % ringLength] = added;
    this.#added += 1;
    if (version !== 0) {
      added.previous = this.#newest.get(key);
      this.#newest.set(key, added);
      moveBack(added);
    }
    this.#passOn(atMs - windowMs, windowEventsMax);
  }

  flush(): void {
    this.#passOn(Infinity, 0);
  }

  #passOn(beforeMs: number, keptMax: number): void {
    for (; ; this.#taken += 1) {
      const slot = this.#slots[this.#taken % ringLength];
      if (slot === undefined) return;
      const isDue = slot.atMs < beforeMs || this.#added - this.#taken > keptMax;
      if (!isDue) return;
      this.#slots[this.#taken % ringLength] = undefined;
      if (this.#newest.get(slot.key) === slot) this.#newest.delete(slot.key);
      // Keeps later writes from swapping places with an event that has left.
      slot.version = 0;
      slot.previous = undefined;
      this.#onLeave(slot.event);
    }
  }
}

/** Swaps an event with earlier writes to its object, until their versions are in order. */
function moveBack(added: Slot): void {
  for (let slot = added; slot.previous !== undefined && slot.previous.version > slot.version;) {
    const { previous } = slot;
    [slot.event, previous.event] = [previous.event, slot.event];
    [slot.version, previous.version] = [previous.version, slot.version];
    slot = previous;
  }
}
