/**
 * Extracts the message, time and pod from a log line. It removes the prefixes of kubectl, stern and journald, and unpacks the JSON of
 * loggers and log consoles. Pure.
 */
import { workloadOf } from '../../../core/holder/pod-names.ts';
import { findJsonRecords } from '../../../text/input/log-records.ts';
import { parseJson, type JsonObject } from '../../../general/json.ts';
import { parseTimestampValue, findTimestampInText, type LogLineTimestamp } from './line-time.ts';

export interface LogEntry {
  /** The message, followed by its structured fields as `key="value"`. */
  readonly text: string;
  /** Finds when and by whom it was logged. This is slow, and needless for an entry that is only counted. */
  readonly header: () => EntryHeader;
}

export interface EntryHeader {
  readonly time: LogLineTimestamp | null;
  /** The pod or systemd unit, which tells apart the processes in one file. Empty if the line does not say. */
  readonly source: string;
  readonly pod: string | null;
}

/** LIMIT: bounds the time for matching patterns. The lines of election libraries are much shorter. */
const textMax = 4_096;
/** LIMIT: enough for the prefixes of kubectl and a runtime, which are searched for the time and the pod. */
const prefixMax = 400;

/** Extracts the entries that match `wanted` from one line. A line of JSON may contain several. */
export function matchingEntries(line: string, wanted: RegExp, nowMs: number): readonly LogEntry[] {
  const at = line.search(wanted);
  if (at === -1) return [];
  const list = line.startsWith('[{') ? parseJson(line) : undefined;
  if (Array.isArray(list))
    return list.flatMap((each) => matchingEntries(JSON.stringify(each), wanted, nowMs));
  const jsonAt = line.search(/\{\s*\\*"/);
  const isMessage = (value: unknown): boolean =>
    typeof value === 'string' && !/^[^{]{0,80}\{"/.test(value) && wanted.test(value.slice(0, textMax));
  const records =
    jsonAt !== -1 && jsonAt < at
      ? findJsonRecords(line, (record) => Object.values(record).some(isMessage))
      : 'none';
  const prefix = line.slice(0, Math.min(prefixMax, typeof records === 'string' ? at : jsonAt));
  const origin = () => originOf(prefix, typeof records === 'string' ? '' : line);
  if (typeof records === 'string') {
    const text = line.slice(0, textMax);
    const time = () => findTimestampInText(prefix, nowMs) ?? timeOfField(text);
    return [{ text, header: () => ({ time: time(), ...origin() }) }];
  }
  return records.map(({ value, writtenAt }) => {
    const text = textOf(value);
    const inText = () => findTimestampInText(text.slice(0, Math.min(prefixMax, text.search(wanted))), nowMs);
    const time = () =>
      timeOfRecord(value) ?? parseTimestampValue(writtenAt) ?? findTimestampInText(prefix, nowMs) ?? inText();
    return { text, header: () => ({ time: time(), ...origin() }) };
  });
}

export const messageKey = /^@?(?:msg|message|log|line|textPayload|content|body|LogMessage|LogEntry)$/i;
const timeKey =
  /^(?:@?t|ts|@?time(?:stamp)?|date(?:time)?|asctime|_time|TimeGenerated.*|__REALTIME_TIMESTAMP)$/i;
/** The keys that describe source code. They are ignored, because names of functions and files may look like an election message. */
const codeKey = /^(?:stacktrace|caller|source|errorVerbose)$/;

function textOf(record: JsonObject): string {
  const fields = Object.entries(record).filter(([key]) => !timeKey.test(key) && !codeKey.test(key));
  const { messages = [], others = [] } = Object.groupBy(fields, ([key]) =>
    messageKey.test(key) ? 'messages' : 'others',
  );
  const parts = [
    ...messages.map(([, value]) => (typeof value === 'string' ? value.trimEnd() : JSON.stringify(value))),
    ...others.map(([key, value]) => `${key}=${JSON.stringify(value)}`),
  ];
  return parts.join('\t').slice(0, textMax);
}

function timeOfRecord(record: JsonObject): LogLineTimestamp | null {
  const times = Object.entries(record).map(([key, value]) =>
    timeKey.test(key) ? parseTimestampValue(value) : null,
  );
  return times.find((each) => each !== null) ?? null;
}

/** Reads the time from a `time=` field anywhere in the text. Some loggers sort their fields, so that the time follows the message. */
function timeOfField(text: string): LogLineTimestamp | null {
  return parseTimestampValue(/\b(?:time|ts|timestamp)="?(\d[^"\s]{9,35})/.exec(text)?.[1]);
}

/** Matches a log level, which only the first line of an entry has. */
export const logLevelPattern = /\b(?:DEBUG|INFO|WARN(?:ING)?|ERROR|[IWEF]\d{4})\b|\blevel"?[=:]/;

const name = '[a-z0-9][-.a-z0-9]{0,252}';
const ofKubectl = new RegExp(String.raw`^\[pod/(${name})/[^\]]+\]`);
const ofField = new RegExp(String.raw`"(?:[\w.]{0,30}\.)?pod(?:[_.]?name)?": ?"(${name})"`, 'i');
const ofJournal = /(?:^|\s)(\S{1,253} [\w.-]{1,64})\[\d{1,9}\]: /;
const ofHostField = /"_HOSTNAME" ?: ?"([^"]{1,253})"/;
/**
 * The names that tools put before a line. stern writes the namespace (if it reads several), the pod and the container; others only the pod.
 */
const ofNames = new RegExp(
  String.raw`^(?:\[?${name}\]?:? {1,40}(?:\| )?){1,3}?(?=$|\d{4}[-/]|\d\d:|[IWEF]\d{4} |time=|level=)`,
);

/** Finds the pod or systemd unit that wrote a line, in its prefix or its JSON. */
function originOf(prefix: string, json: string): Pick<EntryHeader, 'source' | 'pod'> {
  const named = ofKubectl.exec(prefix) ?? ofField.exec(json);
  if (named !== null) return { source: named[0], pod: named[1] ?? null };
  const unit = (ofJournal.exec(prefix) ?? ofHostField.exec(json))?.[1];
  if (unit !== undefined) return { source: unit, pod: null };
  const leading = /^\[?[a-z]/.test(prefix) ? (ofNames.exec(prefix)?.[0].match(/[-.a-z0-9]+/g) ?? []) : [];
  if (leading.some((each) => each.includes('-')))
    return { source: leading.join(' '), pod: leading.at(-2) ?? leading.at(0) ?? null };
  // A pod name after the level is part of the message.
  const [header = ''] = prefix.split(logLevelPattern);
  const pod = header.split(/[\s,|[\]]/).find(isOfDeployment) ?? null;
  return { source: pod ?? '', pod };
}

/** Whether a word is the name of a Deployment's pod. Such names are so distinctive that no other word matches by chance. */
function isOfDeployment(word: string): boolean {
  return word.length > 13 && /^[-a-z0-9]+$/.test(word) && workloadOf(word)?.kind === 'Deployment';
}
