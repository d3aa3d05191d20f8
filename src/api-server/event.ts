/**
 * Builds Kubernetes Event objects. Pure.
 * SOURCE: https://github.com/kubernetes/api/blob/v0.36.3/events/v1/types.go (Event)
 */
import type { EventsApiEvent } from './objects.ts';
import type { ResourceCollection } from './paths.ts';
import { events } from './resources.ts';
import { formatMicroTime } from '../core/locks/recorded-time.ts';

/** The content of an Event. Callers must escape untrusted text first. */
export interface EventContent {
  /** The object that it is about. `namespace` is empty for a cluster-scoped object; `uid` may be left out. */
  readonly regarding: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly namespace: string;
    readonly name: string;
    readonly uid?: string;
  };
  readonly type: 'Normal' | 'Warning';
  /** Why, in CamelCase: `LeaderElected`. */
  readonly reason: string;
  /** What was done, in CamelCase: `Elect`. */
  readonly action: string;
  /** A sentence for people. */
  readonly note: string;
  /** Sixteen characters that make its name unique; by default random ones. Of several Events with one name, only the first is stored. */
  readonly id?: string;
  readonly annotations?: Readonly<Record<string, string>>;
}

/** An event that occurred `count` times. `firstMs` and `lastMs` are Unix milliseconds. */
export interface EventSeries {
  readonly content: EventContent;
  /** The name of the Event object. */
  readonly name: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/apis/core/validation/events.go (NoteLengthLimit; reason, action, instance) */
const noteBytesMax = 1024;
const wordLengthMax = 128;
/** LIMIT: a name of an object has 253 characters; the suffix and its dot take seventeen. */
const nameLengthMax = 236;

/** Events with the same key are merged into one series. */
export function eventSeriesKey({ regarding, type, reason, action, note, id = '' }: EventContent): string {
  const { apiVersion, kind, namespace, name, uid = '' } = regarding;
  return JSON.stringify([apiVersion, kind, namespace, name, uid, type, reason, action, note, id]);
}

/** The collection that the Event goes into: that of the object's namespace, or of `default` for a cluster-scoped object. */
export function eventCollectionFor({ regarding }: EventContent): ResourceCollection<EventsApiEvent> {
  return { ...events, namespace: namespaceOf(regarding.namespace) };
}

/** The name of an Event about an object. `suffix` (sixteen characters) makes it unique. */
export function eventName({ regarding: { name } }: EventContent, suffix: string): string {
  // Names of RBAC objects may contain characters that Event names may not.
  const allowed = name
    .toLowerCase()
    .replaceAll(/[^a-z0-9.-]/gu, '-')
    .slice(0, nameLengthMax);
  const about = allowed
    .replaceAll(/^[.-]+|(?<![.-])[.-]+$/gu, '')
    .replaceAll(/[.-]+/gu, (run) => (run.includes('.') ? '.' : run));
  return `${about === '' ? 'lockwarden' : about}.${suffix}`;
}

/** The Event, to be created. `instance` is the replica. */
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

/** Truncates `note` to an Event's byte limit, and marks the truncation with an ellipsis. `end` is appended, and never cut. */
export function truncateEventNote(note: string, end = ''): string {
  const bytes = Buffer.from(note, 'utf8');
  if (bytes.length + Buffer.byteLength(end) <= noteBytesMax) return note + end;
  const ellipsis = `…${end}`;
  const start = bytes.subarray(0, Math.max(0, noteBytesMax - Buffer.byteLength(ellipsis)));
  // In stream mode, the decoder leaves out an incomplete last character.
  return new TextDecoder().decode(start, { stream: true }) + ellipsis;
}
