/** Extracts the writes to locks from the pieces of an audit log, and counts unusable input. Never throws, whatever the log contains. */
import { refusalMark } from '../fence/expressions.ts';
import { isObject, textAt, type JsonObject } from '../locks/json.ts';
import type { Piece } from '../input/log-pieces.ts';
import { recordsIn } from '../input/log-records.ts';
import { FormatDetector } from '../input/looks-like.ts';
import { isAuditEvent, readAuditEvent, type LoggedWrite } from './audit-event.ts';

/** SOURCE: https://kubernetes.io/docs/reference/labels-annotations-taints/audit-annotations/ */
const failureAnnotation = 'validation.policy.admission.k8s.io/validation_failure';
/** LIMIT: more than all real combinations of resource and level. The level comes from the log, so it may be any text. */
const levelsMax = 32;

/** Statistics of the input, shared by the readers of all files. */
export class ReadCounts {
  /** A line may hold several events. */
  lines = 0;
  /** Skipped lines and events. `cut` counts incomplete last lines, as in a log that is still being written. */
  readonly skipped = { other: 0, unfinished: 0, notEvents: 0, tooLong: 0, cut: 0 };
  /** Writes to lock kinds that failed. */
  readonly failed = { conflict: 0, refusedByLockwarden: 0, refusedByOthers: 0 };
  /** Late writes of old leaders, to any resource, that fences refused, warned about or recorded. */
  fenced = 0;
  /** Writes to lock kinds that were logged without usable objects, by resource and audit level. */
  readonly withoutObjects = new Map<string, number>();
  /** One message for each file without audit events. */
  readonly wrongFiles: string[] = [];
}

/** Reads the pieces of one file. */
export class AuditReader {
  readonly format = new FormatDetector('an audit log of an API server');
  readonly #counts: ReadCounts;

  constructor(counts: ReadCounts) {
    this.#counts = counts;
  }

  read(piece: Piece): readonly LoggedWrite[] {
    if ('tooLong' in piece) {
      this.format.skippedLongLine();
      return this.#skipLine('tooLong');
    }
    const { bytes, complete } = piece;
    // The mark alone may also be in an Event or a condition in which a controller quotes the refusal.
    if (bytes.includes(refusalMark) && bytes.includes(failureAnnotation)) this.#counts.fenced += 1;
    if (complete && isOtherEvent(bytes)) {
      this.format.found();
      return this.#skipLine('other');
    }
    const text = bytes.toString('utf8');
    if (text.trim() === '') return [];
    const events = recordsIn(text, (value) => isAuditEvent(fromRecording(value)));
    if (typeof events === 'string') {
      this.format.foundNothingIn(text);
      return this.#skipLine(events === 'torn' && !complete ? 'cut' : 'notEvents');
    }
    this.#counts.lines += 1;
    return events.flatMap(({ value }) => this.#readEvent(fromRecording(value)));
  }

  #skipLine(reason: keyof ReadCounts['skipped']): [] {
    this.#counts.lines += 1;
    this.#counts.skipped[reason] += 1;
    return [];
  }

  #readEvent(event: JsonObject): readonly LoggedWrite[] {
    const { skipped, failed, withoutObjects } = this.#counts;
    this.format.found();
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
}

const eventMarks = ['audit.k8s.io/', 'auditID'].map((text) => Buffer.from(text));
const resourceMarks = ['"leases', '"configmaps', '"endpoints'].map((text) => Buffer.from(text));
const verbMarks = ['"update', '"patch', '"create', '"delete'].map((text) => Buffer.from(text));

/**
 * A fast filter. Most events are not writes to locks, and searching for a few substrings costs a hundredth of parsing them.
 *
 * INVARIANT: a skipped line is an audit event that lacks the resource or the verb, in any JSON layout. The closing quotes are omitted,
 * because they are escaped if the event is a string inside another object. No encoder escapes letters.
 */
function isOtherEvent(line: Buffer): boolean {
  const has = (mark: Buffer): boolean => line.includes(mark);
  return eventMarks.every(has) && !(resourceMarks.some(has) && verbMarks.some(has));
}

/** Converts the short format of this project's client recordings to an audit event. Returns any other value unchanged. */
function fromRecording(value: JsonObject): JsonObject {
  const { objectRef, uri, code, request, response } = value;
  const [at, done] = [textAt(value, 'at'), textAt(value, 'done')];
  if ('kind' in value || at === '' || done === '' || !isObject(objectRef)) return value;
  return {
    ...value,
    level: 'RequestResponse',
    stage: 'ResponseComplete',
    // Recordings have no request ID. No two requests for one object arrive in the same microsecond.
    auditID: `${at} ${textAt(objectRef, 'name')}`,
    requestURI: uri,
    responseStatus: { code, message: textAt(response, 'message') },
    requestObject: request,
    responseObject: response,
    requestReceivedTimestamp: at,
    stageTimestamp: done,
  };
}
