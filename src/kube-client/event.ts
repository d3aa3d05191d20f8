/**
 * Builds Kubernetes Event objects, without sending requests.
 * SOURCE: https://github.com/kubernetes/api/blob/v0.36.3/events/v1/types.go (Event)
 */
import type { EventsApiEvent } from './objects.ts';
import type { ResourceCollection } from './paths.ts';
import { events } from './resources.ts';
import { formatMicroTime } from '../core/locks/recorded-time.ts';

/** The caller-supplied content of a Kubernetes Event. Callers must escape untrusted text first. */
export interface EventContent {
  /** The object that the Event is about. `namespace` is empty for a cluster-scoped object; `uid` is optional. */
  readonly regarding: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly namespace: string;
    readonly name: string;
    readonly uid?: string;
  };
  readonly type: 'Normal' | 'Warning';
  /** The Event's `reason`, in CamelCase, such as `LeaderElected`. */
  readonly reason: string;
  /** The Event's `action`, which says what was done, in CamelCase, such as `Elect`. */
  readonly action: string;
  readonly note: string;
  /**
   * The sixteen-character suffix of the Event's name; random by default. A fixed suffix prevents duplicates, because the API server stores
   * only the first Event with a given name.
   */
  readonly id?: string;
  readonly annotations?: Readonly<Record<string, string>>;
}

/** A Kubernetes Event that occurred `count` times. `firstMs` and `lastMs` are its first and last occurrence, in Unix milliseconds. */
export interface EventSeries {
  readonly content: EventContent;
  readonly name: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * The API server's length limits for an Event's note, and for its reason, action and reporting instance.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/apis/core/validation/events.go (NoteLengthLimit)
 */
const noteBytesMax = 1024;
const wordLengthMax = 128;
/** LIMIT: an Event's name may have 253 characters, of which the unique suffix and its dot take seventeen. */
const nameLengthMax = 236;

/** Builds a key from an Event's content. Events with the same key are merged into one series with a count. */
export function eventSeriesKey({ regarding, type, reason, action, note, id = '' }: EventContent): string {
  const { apiVersion, kind, namespace, name, uid = '' } = regarding;
  return JSON.stringify([apiVersion, kind, namespace, name, uid, type, reason, action, note, id]);
}

/** The collection in which an Event is created: that of its object's namespace, or of `default` for a cluster-scoped object. */
export function eventCollectionFor({ regarding }: EventContent): ResourceCollection<EventsApiEvent> {
  return { ...events, namespace: namespaceOf(regarding.namespace) };
}

/** Builds an Event's name from the name of the object that it is about, and a unique `suffix` of sixteen characters. */
export function eventName({ regarding: { name } }: EventContent, suffix: string): string {
  // The object's name is sanitized, because the names of RBAC objects may contain characters that Event names may not.
  const allowed = name
    .toLowerCase()
    .replaceAll(/[^a-z0-9.-]/gu, '-')
    .slice(0, nameLengthMax);
  const about = allowed
    .replaceAll(/^[.-]+|(?<![.-])[.-]+$/gu, '')
    .replaceAll(/[.-]+/gu, (run) => (run.includes('.') ? '.' : run));
  return `${about === '' ? 'lockwarden' : about}.${suffix}`;
}

/** Builds the Event object to create. `instance` names the reporting replica. */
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
    ...(count > 1 && buildEventSeriesPatch(series)),
  };
}

/** The merge patch that updates an Event when it repeats. */
export function buildEventSeriesPatch({ count, lastMs }: EventSeries): EventsApiEvent {
  return { series: { count, lastObservedTime: formatMicroTime(lastMs) } };
}

function namespaceOf(namespace: string): string {
  return namespace === '' ? 'default' : namespace;
}

/**
 * Truncates an Event's `note` to its byte limit, and marks the cut with an ellipsis. The suffix `end` is appended to the note, and is never
 * cut.
 */
export function truncateEventNote(note: string, end = ''): string {
  const bytes = Buffer.from(note, 'utf8');
  if (bytes.length + Buffer.byteLength(end) <= noteBytesMax) return note + end;
  const ellipsis = `…${end}`;
  const start = bytes.subarray(0, Math.max(0, noteBytesMax - Buffer.byteLength(ellipsis)));
  // In stream mode, TextDecoder drops a UTF-8 character that the truncation has cut in half.
  return new TextDecoder().decode(start, { stream: true }) + ellipsis;
}
