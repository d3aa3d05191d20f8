/** Extracts events and writes to locks from the pieces of an audit log, and counts unusable input. Never throws, whatever the log contains. */
import { refusalMark } from '../fence/expressions.ts';
import { isObject, textAt, type JsonObject } from '../locks/json.ts';
import type { Piece } from '../input/log-pieces.ts';
import { recordsIn } from '../input/log-records.ts';
import { FormatDetector } from '../input/looks-like.ts';
import { isLockWrite, readAuditEvent, type LoggedWrite } from './audit-event.ts';
import { csvReaderFor, eventsOfRecord, googleApiVersion, type CsvReader } from './audit-formats.ts';
import { repaired, withRequestRepaired } from './audit-repair.ts';

/** SOURCE: https://kubernetes.io/docs/reference/labels-annotations-taints/audit-annotations/ */
const failureAnnotation = 'validation.policy.admission.k8s.io/validation_failure';
/** LIMIT: more than all real combinations of resource and level. The level comes from the log, so it may be any text. */
const levelsMax = 32;

/** Statistics of the input, shared by the readers of all files. */
export class ReadCounts {
  /** A line may hold several events. */
  lines = 0;
  /** Skipped lines and events. `cut` counts incomplete last lines, as in a log that is still being written. */
  readonly skipped = { other: 0, unfinished: 0, notEvents: 0, tooLong: 0, cut: 0, repeated: 0 };
  /** Events of interest that an export has damaged, and what is wrong with the first. They are among `notEvents`. */
  readonly damaged = { count: 0, why: '' };
  /** Writes to lock kinds that failed. */
  readonly failed = { conflict: 0, refusedByLockwarden: 0, refusedByOthers: 0 };
  /** Late writes of old leaders, to any resource, that fences refused, warned about or recorded. */
  fenced = 0;
  /** Writes to lock kinds that were logged without usable objects, by resource and audit level. */
  readonly withoutObjects = new Map<string, number>();
  /** Whether there were entries of Cloud Logging. */
  isFromGke = false;
  /** One message for each file without audit events. */
  readonly wrongFiles: string[] = [];
}

/** The events that a command needs. */
export interface EventFilter {
  /** A fast test of a line in the API server's format. It must pass every line that has a matching event. */
  readonly mayMatch: (line: Buffer) => boolean;
  /** Only the verb, the users, `objectRef` and `responseStatus` have been repaired at this point. */
  readonly matches: (event: JsonObject) => boolean;
}

/**
 * Most events are of no interest, and searching for a few words costs a hundredth of parsing them.
 *
 * INVARIANT: this finds a JSON string that starts with one of the words, in any layout. The closing quote is omitted, because it is
 * escaped if the event is a string inside another object. No encoder escapes letters.
 */
function hasAnyOf(words: readonly string[]): (line: Buffer) => boolean {
  const marks = words.map((word) => Buffer.from(`"${word}`));
  return (line) => marks.some((mark) => line.includes(mark));
}

const lockResources = ['leases', 'configmaps', 'endpoints'];
const hasLockResource = hasAnyOf(lockResources);
const hasWriteVerb = hasAnyOf(['update', 'patch', 'create', 'delete']);
const hasPods = hasAnyOf(['pods']);

export const lockWrites: EventFilter = {
  mayMatch: (line) => hasLockResource(line) && hasWriteVerb(line),
  matches: isLockWrite,
};

/** Every request for a kind of lock, and writes to pods. */
export const lockAndPodEvents: EventFilter = {
  mayMatch: (line) => hasLockResource(line) || (hasPods(line) && hasWriteVerb(line)),
  matches: (event) => {
    const resource = textAt(event, 'objectRef', 'resource');
    const isWrite = /^(?:update|patch|create|delete)/.test(textAt(event, 'verb'));
    return lockResources.includes(resource) || (resource === 'pods' && isWrite);
  },
};

/** The requests of one user. */
export function eventsOfUser(username: string): EventFilter {
  return {
    mayMatch: hasAnyOf([username]),
    matches: (event) => textAt(event, 'user', 'username') === username,
  };
}

const eventMarks = ['audit.k8s.io/', 'auditID'].map((text) => Buffer.from(text));
const hasEventMarks = (line: Buffer): boolean => eventMarks.every((mark) => line.includes(mark));
const fenceMark = Buffer.from(refusalMark);

/** Reads the pieces of one file. */
export class AuditReader {
  readonly format = new FormatDetector('an audit log of an API server');
  readonly #counts: ReadCounts;
  readonly #filter: EventFilter;
  #csv: CsvReader | null = null;
  #hasBinaryPart = false;

  constructor(counts: ReadCounts, filter = lockWrites) {
    this.#counts = counts;
    this.#filter = filter;
  }

  /** The writes in a piece, for input that is in order already. */
  read(piece: Piece): readonly LoggedWrite[] {
    return this.eventsIn(piece).flatMap((event) => writesIn(event, this.#counts));
  }

  /** The events that match the filter, as an API server writes them, whatever the export has made of them. */
  eventsIn(piece: Piece): readonly JsonObject[] {
    if ('tooLong' in piece) {
      this.format.skippedLongLine();
      return this.#skipLine('tooLong');
    }
    const { bytes, complete } = piece;
    const mayBeFenced = bytes.includes(fenceMark);
    if (complete && !mayBeFenced && hasEventMarks(bytes) && !this.#filter.mayMatch(bytes)) {
      this.format.found();
      return this.#skipLine('other');
    }
    const text = bytes.toString('utf8');
    if (text.trim() === '') return [];
    const events = this.#parse(text);
    if (typeof events === 'string') {
      this.format.foundNothingIn(text);
      if (this.#beginsBinaryPart(text)) this.#countDamaged(binaryPart);
      else if (complete && hasEventMarks(bytes) && this.#filter.mayMatch(bytes))
        this.#countDamaged(brokenLine(text));
      return this.#skipLine(events === 'torn' && !complete ? 'cut' : 'notEvents');
    }
    this.#counts.lines += 1;
    this.format.found();
    if (mayBeFenced) this.#counts.fenced += events.filter(isFenced).length;
    return events.flatMap((event) => this.#select(withRequestRepaired(event)));
  }

  /** A compressed or UTF-16 file was appended to a plain one. A run of zeros alone is what a rotation or a crash leaves. */
  #beginsBinaryPart(text: string): boolean {
    if (this.#hasBinaryPart || !this.format.hasRecords) return false;
    this.#hasBinaryPart = /[^\0]\0+[^\0]/.test(text);
    return this.#hasBinaryPart;
  }

  #countDamaged(why: string): void {
    this.#counts.damaged.count += 1;
    this.#counts.damaged.why ||= why;
  }

  #parse(text: string): readonly JsonObject[] | 'torn' | 'none' {
    const row = this.#csv?.(text) ?? null;
    if (row !== null) return [row];
    const found = recordsIn(text, (value) => eventsOfRecord(value) !== null);
    if (typeof found !== 'string') return found.flatMap(({ value }) => eventsOfRecord(value) ?? []);
    const csv = csvReaderFor(text);
    this.#csv = csv ?? this.#csv;
    return csv === null ? found : [];
  }

  #select(given: JsonObject): readonly JsonObject[] {
    const { skipped } = this.#counts;
    this.#counts.isFromGke ||= given['apiVersion'] === googleApiVersion;
    const isFlat =
      !isObject(given['objectRef']) && Object.keys(given).some((key) => /^objectRef[._]/i.test(key));
    if (!isFlat && !this.#filter.matches(given)) {
      skipped.other += 1;
      return [];
    }
    const event = isFlat ? 'the fields were flattened; export the original message' : repaired(given);
    if (typeof event !== 'string') return [event];
    skipped.notEvents += 1;
    this.#countDamaged(event);
    return [];
  }

  #skipLine(reason: keyof ReadCounts['skipped']): [] {
    this.#counts.lines += 1;
    this.#counts.skipped[reason] += 1;
    return [];
  }
}

const binaryPart =
  'the log goes on as binary data; if a compressed or UTF-16 file was appended, give it by itself, or else remove those lines';

function brokenLine(text: string): string {
  const id = /auditID\W+([\w-]{1,64})/.exec(text)?.[1] ?? '';
  return `the JSON is cut off or was changed (audit ID \`${id}\`); export it again, or remove that line`;
}

/** The mark alone may also be in an Event or a condition in which a controller quotes the refusal. */
function isFenced({ annotations = '' }: JsonObject): boolean {
  const text = JSON.stringify(annotations);
  return text.includes(failureAnnotation) && text.includes(refusalMark);
}

/** The writes to locks in an event of `AuditReader.eventsIn`. Counts the event if it has none that can be judged. */
export function writesIn(event: JsonObject, counts: ReadCounts): readonly LoggedWrite[] {
  const { skipped, failed, withoutObjects } = counts;
  const result = readAuditEvent(event);
  if (typeof result === 'string') {
    if (result === 'other' || result === 'unfinished' || result === 'notEvents') skipped[result] += 1;
    else failed[result] += 1;
    return [];
  }
  for (const { loggedAs } of result.filter((write) => write.shows === 'nothing')) {
    const key = withoutObjects.size < levelsMax || withoutObjects.has(loggedAs) ? loggedAs : 'others';
    withoutObjects.set(key, (withoutObjects.get(key) ?? 0) + 1);
  }
  return result.filter(({ lock }) => lock !== null);
}
