/** The layout that a lock's terminal and HTML timelines share: a row (lane) for each holder, the time axis, and captions. */
import { formatTimeSpan as duration } from '../../../core/time/span.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../../text/print/words.ts';
import type { LoggedViolation } from '../../../inspect/logs/entry.ts';
import { countWrites, isReplayed } from '../../../inspect/logs/rejections.ts';
import { totalLengthMs, type TimePeriod } from '../../../features/summary/coverage.ts';
import type { TimelineSpan, LockTimeline } from '../../../inspect/logs/timeline.ts';

interface Lane {
  readonly label: string;
  readonly kind: TimelineSpan['kind'];
  readonly spans: readonly TimelineSpan[];
}

/** LIMIT: more lanes of holders are unreadable. The rest share one. */
const lanesMax = 12;

/**
 * A lane for each of the longest holders, in order of first appearance. Three more show all other holders, the times without a holder, and
 * those with an unknown one.
 */
export function lanesOf(timeline: LockTimeline): readonly Lane[] {
  const { held = [], free = [], unknown = [] } = Object.groupBy(timeline.spans, ({ kind }) => kind);
  const holders = [...Map.groupBy(held, spanLabelOf)].map(([label, spans]): Lane => ({
    label,
    kind: 'held',
    spans,
  }));
  const longest = holders
    .toSorted((a, b) => totalLengthMs(b.spans) - totalLengthMs(a.spans))
    .slice(0, lanesMax);
  const others = holders.filter((lane) => !longest.includes(lane));
  const lanes: Lane[] = [
    ...holders.filter((lane) => longest.includes(lane)),
    { label: `${others.length} others`, kind: 'held', spans: others.flatMap(({ spans }) => spans) },
    { label: 'nobody', kind: 'free', spans: free },
    { label: 'not known', kind: 'unknown', spans: unknown },
  ];
  return lanes.filter(({ spans }) => spans.length > 0);
}

/** Where a time lies in a period: 0 at its start or before, and 1 at its end or after. */
export function positionOnTimeAxis({ fromMs, toMs }: TimePeriod, atMs: number): number {
  return Math.max(0, Math.min(1, (atMs - fromMs) / (toMs - fromMs)));
}

export function drawnRejections({ rejections, fromMs, toMs }: LockTimeline): readonly LoggedViolation[] {
  return rejections.filter(({ atMs, lastMs }) => lastMs >= fromMs && atMs <= toMs);
}

const second = 1_000;
const minute = 60_000;
const hour = 3_600_000;
const day = 86_400_000;
const tickSteps = [
  ...[1, 2, 5, 10, 15, 30].map((each) => each * second),
  ...[1, 2, 5, 10, 15, 30].map((each) => each * minute),
  ...[1, 2, 3, 6, 12].map((each) => each * hour),
  ...[1, 2, 7, 14, 30, 90].map((each) => each * day),
];

/** Yields the ticks of the time axis with their labels: round times in UTC, at most about `countMax` of them. */
export function* timeAxisTicks(
  { fromMs, toMs }: TimePeriod,
  countMax: number,
): Iterable<[atMs: number, label: string]> {
  const stepMinMs = (toMs - fromMs) / countMax;
  const stepMs = tickSteps.find((each) => each >= stepMinMs) ?? Math.ceil(stepMinMs / day) * day;
  for (let atMs = Math.ceil(fromMs / stepMs) * stepMs; atMs <= toMs; atMs += stepMs) {
    const time = new Date(atMs).toISOString();
    const timeOfDay = stepMs >= minute ? time.slice(11, 16) : time.slice(11, 19);
    yield [atMs, stepMs >= day ? time.slice(5, 10) : timeOfDay];
  }
}

/**
 * Formats a span's start, end and length. `<=` and `>=` mark a time that is only a bound. `-` means unknown, because the span reaches the
 * timeline's edge.
 */
export function formatSpanTimes(
  span: TimelineSpan,
  timeline: LockTimeline,
): Record<'from' | 'to' | 'length', string> {
  const { kind, fromMs, toMs, isFromKnown, isToKnown } = span;
  const hasStart = isFromKnown || fromMs > timeline.fromMs;
  const hasEnd = isToKnown || toMs < timeline.toMs;
  const end = timeline.isLive && span === timeline.spans.at(-1) ? 'now' : formatRfc3339Seconds(toMs);
  return {
    from: hasStart ? `${isFromKnown || kind === 'unknown' ? '' : '<='}${formatRfc3339Seconds(fromMs)}` : '-',
    to: hasEnd ? `${isToKnown || kind === 'unknown' ? '' : '>='}${end}` : '-',
    length: hasStart && hasEnd ? duration(toMs - fromMs) : '-',
  };
}

export function spanLabelOf({ kind, holder, cause }: TimelineSpan): string {
  if (cause !== undefined) return `(nobody: not renewed, ${cause})`;
  return kind === 'unknown' ? '(not known)' : (holder ?? '(nobody)');
}

export function timelineSummaryOf({ spans, rejections, fromMs, toMs }: LockTimeline): string {
  const { held = [], free = [], unknown = [] } = Object.groupBy(spans, ({ kind }) => kind);
  const freeMs = totalLengthMs(free.filter(({ isFromKnown, isToKnown }) => isFromKnown && isToKnown));
  const rejected = countWrites(
    rejections.filter(({ record }) => record.enforcement === 'Deny' && !record.dryRun),
  );
  return [
    duration(toMs - fromMs),
    countWithNoun(new Set(held.map(spanLabelOf)).size, 'holder'),
    `${rejected} ${rejections.some(({ record }) => isReplayed(record)) ? 'would have been rejected' : 'rejected'}`,
    ...(freeMs > 0 ? [`free for ${duration(freeMs)}`] : []),
    ...(totalLengthMs(unknown) > 0 ? [`not known for ${duration(totalLengthMs(unknown))}`] : []),
  ].join(', ');
}
