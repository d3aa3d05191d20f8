/** `lockwarden review timeline`: draws who held a lock when, with gaps and rejections. */
import { namespaceOf } from '../../config.ts';
import { LockwardenError } from '../../errors.ts';
import { printData } from '../../print/data.ts';
import { counted } from '../../print/words.ts';
import { lockOrName } from '../lock-name.ts';
import { drawHtml } from '../shared/drawing/html.ts';
import { drawText } from '../shared/drawing/text.ts';
import { parseSince, processReviewIo, type ReviewSourceOptions } from '../shared/review-io.ts';
import type { Observed } from '../../diagnosis/incident-record.ts';
import { lockOfRecord } from '../../diagnosis/judged-writes.ts';
import { lockKey, type Entry } from '../../inspect/review/entry.ts';
import { NewestEntries } from '../../inspect/review/newest.ts';
import { timelineOf, type Timeline } from '../../inspect/review/timeline.ts';
import { readEntries } from '../shared/sources/read-entries.ts';

export interface TimelineOptions extends ReviewSourceOptions {
  readonly lock: string;
  readonly namespace: string;
  readonly output: keyof typeof renderers;
}

const renderers = { text: drawText, html: drawHtml, json: printJson };

/** @throws LockwardenError if the logs do not mention the lock */
export async function reviewTimeline(options: TimelineOptions, io = processReviewIo()): Promise<number> {
  const { kind, name } = lockOrName(options.lock.trim());
  const lock = { lockKind: kind ?? 'Lease', namespace: namespaceOf(options.namespace), name };
  const sinceMs = parseSince(options.since);
  const newest = new NewestEntries();
  const observed: Observed[] = [];
  const onEntry = (entry: Entry): void => {
    if (lockKey(entry.record) === lockKey(lock)) newest.add(entry);
  };
  const read = await readEntries(options, io, onEntry, undefined, (incident) => {
    if (incident.observed.loss.lock === lockOfRecord(lock)) observed.push(incident.observed);
  });
  io.stderr.write(read.warning);

  const entries = newest.entries();
  if (entries.length + observed.length === 0)
    throw new LockwardenError(
      'StorageFailed',
      `the logs do not mention \`${options.lock}\` in the namespace \`${lock.namespace}\`, and ${counted(read.rejections, 'rejection is', 'rejections are')} about other locks or times: check -n, --since, and which logs these are`,
    );
  const toMs = io.clock.wallMs();
  const period = sinceMs === null ? undefined : { fromMs: toMs - sinceMs, toMs };
  io.stdout.write(renderers[options.output](timelineOf(lock, entries, period, undefined, observed), io));
  return 0;
}

/** Formats times as RFC 3339, like the records. */
function printJson(timeline: Timeline): string {
  const time = (ms: number): string => new Date(ms).toISOString();
  const spans = timeline.spans.map(({ fromMs, toMs, ...span }) => ({
    ...span,
    from: time(fromMs),
    to: time(toMs),
    durationMs: toMs - fromMs,
  }));
  const rejections = timeline.rejections.map(({ record }) => record);
  const { lock, fromMs, toMs, incidents } = timeline;
  return printData({ lock, from: time(fromMs), to: time(toMs), spans, rejections, incidents }, 'json');
}
