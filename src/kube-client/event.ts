/**
 * Builds Kubernetes Event objects, without sending requests.
 * SOURCE: https://github.com/kubernetes/api/blob/v0.36.3/events/v1/types.go (Event)
 */
import { randomBytes } from 'node:crypto';
import type { EventsApiEvent } from './objects.ts';
import type { ResourceCollection } from './paths.ts';
import { events } from './resources.ts';
import { formatMicroTime } from '../core/locks/recorded-time.ts';
import { objectNameLengthMax } from '../core/names/object-name.ts';

/** What an Event says, and about which object. Callers must escape untrusted text first. */
export interface EventContent {
  /** The object that the Event is about. `namespace` is empty for a cluster-scoped object. */
  readonly regarding: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly namespace: string;
    readonly name: string;
    readonly uid?: string;
  };
  readonly type: 'Normal' | 'Warning';
  /** What happened, in CamelCase, such as `LeaderElected`. */
  readonly reason: string;
  /** What lockwarden was doing, in CamelCase, such as `Elect`. */
  readonly action: string;
  readonly note: string;
  /**
   * The sixteen-character suffix of the name; random by default. A fixed one prevents duplicates, because only the first Event with a name
   * is stored.
   */
  readonly id?: string;
  readonly annotations?: Readonly<Record<string, string>>;
}

/** An Event and its repeats, which are stored as one object. Times are in Unix milliseconds. */
export interface EventSeries {
  readonly content: EventContent;
  readonly name: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * The limits for the note, and for the reason, action and reporting instance.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/apis/core/validation/events.go (NoteLengthLimit)
 */
const noteBytesMax = 1024;
const wordLengthMax = 128;
/** LIMIT: the unique suffix of an Event's name and its dot take seventeen characters. */
const nameLengthMax = objectNameLengthMax - 17;

/** The key that identifies an Event's repeats. Events with the same key are merged into one series. */
export function eventSeriesKey({ regarding, type, reason, action, note, id = '' }: EventContent): string {
  const { apiVersion, kind, namespace, name, uid = '' } = regarding;
  return JSON.stringify([apiVersion, kind, namespace, name, uid, type, reason, action, note, id]);
}

export function eventCollectionFor({ regarding }: EventContent): ResourceCollection<EventsApiEvent> {
  return { ...events, namespace: namespaceOf(regarding.namespace) };
}

/** Builds a valid name for an Event from that of its object, and its `id` or a random one. */
export function eventName({ regarding, id = randomBytes(8).toString('hex') }: EventContent): string {
  // The names of RBAC objects may contain characters that Event names may not.
  const allowed = regarding.name
    .toLowerCase()
    .replaceAll(/[^a-z0-9.-]/gu, '-')
    .slice(0, nameLengthMax);
  const about = allowed
    .replaceAll(/^[.-]+|(?<![.-])[.-]+$/gu, '')
    .replaceAll(/[.-]+/gu, (run) => (run.includes('.') ? '.' : run));
  return `${about === '' ? 'lockwarden' : about}.${id}`;
}

/** Builds the Event object for a series. `instance` names the reporting replica. */
export function buildEventObject(series: EventSeries, instance: string): EventsApiEvent {
  const { name, count, firstMs } = series;
  const { regarding, type, reason, action, note, annotations } = series.content;
  return {
    apiVersion: events.apiVersion,
    kind: 'Event',
    metadata: { name, namespace: namespaceOf(regarding.namespace), ...(annotations && { annotations }) },
    eventTime: formatMicroTime(firstMs),
    reportingController: 'lockwarden.dev/lockwarden',
    reportingInstance: instance.slice(0, wordLengthMax),
    type,
    reason: reason.slice(0, wordLengthMax),
    action: action.slice(0, wordLengthMax),
    regarding,
    note: truncateEventNote(note),
    ...(count > 1 && eventSeriesPatch(series)),
  };
}

/** The patch that updates the count and the last time of a stored Event. */
export function eventSeriesPatch({ count, lastMs }: EventSeries): EventsApiEvent {
  return { series: { count, lastObservedTime: formatMicroTime(lastMs) } };
}

function namespaceOf(namespace: string): string {
  return namespace === '' ? 'default' : namespace;
}

/** Cuts a note to the size that the API server accepts. `end` is appended to the note, and is never cut. */
export function truncateEventNote(note: string, end = ''): string {
  const bytes = Buffer.from(note, 'utf8');
  if (bytes.length + Buffer.byteLength(end) <= noteBytesMax) return note + end;
  const ellipsis = `…${end}`;
  const start = bytes.subarray(0, Math.max(0, noteBytesMax - Buffer.byteLength(ellipsis)));
  // In stream mode, TextDecoder drops a UTF-8 character that the truncation has cut in half.
  return new TextDecoder().decode(start, { stream: true }) + ellipsis;
}
