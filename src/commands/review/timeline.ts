/** `lockwarden review timeline`: draws who held a lock when, the periods without a holder, and the rejected writes. */
import { formatTimeSpan } from '../../core/time/span.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { formatData } from '../../text/print/data.ts';
import { countWithNoun } from '../../text/print/words.ts';
import { parseLockArgument } from '../cli/lock-name.ts';
import { renderTimelinePage } from './drawing/html.ts';
import { renderTimelineText } from './drawing/text.ts';
import { withCaveatsPrinted, locateLogSources, type SourceFlags } from '../cli/review-io.ts';
import type { JsonObject } from '../../general/json.ts';
import { isInPeriod, type AskedPeriod } from '../../inspect/logs/asked-period.ts';
import { loggedLockKey, type LockLogEntry, type LoggedLockName } from '../../inspect/logs/entry.ts';
import { describeGoneLogs } from '../../inspect/logs/gone-logs.ts';
import { mergeRepeats } from '../../inspect/logs/rejections.ts';
import { logOfTimeline, type ReportFilters } from '../../inspect/logs/saved-report.ts';
import { asTotals } from '../../inspect/logs/totals.ts';
import { NewestLogEntries } from '../../inspect/logs/newest.ts';
import { lockTimelineOf, type LockTimeline } from '../../inspect/logs/timeline.ts';
import { readPeriod } from './read-period.ts';
import { whyNotFound } from './unseen.ts';
import {
  coverageAsJson,
  subtractPeriods,
  totalLengthMs,
  type TimeCoverage,
} from '../../features/summary/coverage.ts';
import { processIo } from '../cli/io.ts';
import type { LossWithFacts } from '../../symptoms/loss-record.ts';
import { loggedLockName } from '../../webhook/log/record.ts';
import { lossExplainers, type LossExplainer } from '../../inspect/logs/seams.ts';

export interface TimelineOptions extends SourceFlags {
  readonly lock: string;
  readonly output: keyof typeof renderers | 'json';
}

const renderers = { text: renderTimelineText, html: renderTimelinePage };

/**
 * Prints one lock's timeline as text, HTML or JSON.
 * @throws LockwardenError if the logs do not mention the lock
 */
export async function runReviewTimelineCommand(options: TimelineOptions, io = processIo()): Promise<number> {
  const { kind, namespace, name } = parseLockArgument(options.lock, options.namespace);
  const lock = { lockKind: kind ?? 'Lease', namespace: namespace ?? 'default', name };
  const sources = await locateLogSources({ ...options, namespace: lock.namespace }, io);
  const newest = new NewestLogEntries();
  const losses: LossWithFacts[] = [];
  const filters = { namespace: lock.namespace, lockKind: lock.lockKind, name };
  const isOfLock = ({ record }: LockLogEntry): boolean => loggedLockKey(record) === loggedLockKey(lock);
  const readerIo = withCaveatsPrinted(io);
  const reading = await readPeriod(sources, readerIo, {
    needsChanges: true,
    filters,
    onEntry(entry) {
      if (isOfLock(entry)) newest.add(entry);
    },
    onLoss(each) {
      if (each.loss.lock === loggedLockName(lock)) losses.push(each);
    },
  });

  const { coverage, goneLogs, summarised } = reading;
  const entries = [...newest.entries(), ...asTotals(summarised.filter(isOfLock))];
  if (entries.length + losses.length === 0) {
    const others = countWithNoun(reading.rejections, 'rejection is', 'rejections are');
    const advice = `they cover ${formatTimeSpan(totalLengthMs(coverage.seen))}, and ${others} about other locks or times; check -n, --since, and which logs these are`;
    const place = `\`${options.lock}\` in the namespace \`${lock.namespace}\``;
    throw new LockwardenError(
      'StorageFailed',
      `the logs do not mention ${place}: ${whyNotFound(reading, advice)}`,
    );
  }
  if (goneLogs !== null) readerIo.onCaveat(describeGoneLogs(goneLogs));
  if (newest.leftOut > 0)
    readerIo.onCaveat(
      `the ${countWithNoun(newest.leftOut, 'oldest record is', 'oldest records are')} left out; give a shorter period, with --since`,
    );
  const hasPeriod = options.since !== undefined || options.until !== undefined;
  const [explainer] = await lossExplainers.load();
  const timeline = timelineOf(
    lock,
    { entries, losses, coverage, explainer },
    hasPeriod ? sources.period : null,
  );
  if (options.output === 'json') {
    const rereading = { filters, leftOut: newest.leftOut, log: logOfTimeline(entries, losses) };
    io.stdout.write(formatTimelineJson(timeline, coverage, rereading));
  } else io.stdout.write(renderers[options.output](timeline, coverage, io, explainer));
  return 0;
}

interface LockRecords {
  readonly entries: readonly LockLogEntry[];
  readonly losses: readonly LossWithFacts[];
  readonly coverage: TimeCoverage;
  readonly explainer: LossExplainer | undefined;
}

/** Draws the period that was asked for, or else the time around the records. */
function timelineOf(
  lock: LoggedLockName,
  { entries, losses, coverage, explainer }: LockRecords,
  asked: AskedPeriod | null,
): LockTimeline {
  // A log whose level leaves out changes of holder is drawn anyway, because its rejections name the holder.
  const gaps = coverage.gaps.filter(({ cause }) => cause !== 'LogLevel');
  // A violation that was saved without the changes of holder may lie far outside what the logs cover. The time outside is drawn as a gap.
  const isWidened = entries.some(({ total }) => total?.hasChanges === false);
  const beyond = isWidened ? subtractPeriods([{ fromMs: 0, toMs: Infinity }], [coverage]) : [];
  const context = { losses, explainer, gaps: [...gaps, ...beyond] };
  if (asked === null) return lockTimelineOf(lock, entries, context);
  const timeline = lockTimelineOf(lock, entries, { ...context, asked: coverage });
  const rejections = mergeRepeats(entries.filter((entry) => isInPeriod(entry, asked)));
  const incidents = timeline.incidents.filter(({ time }) => Date.parse(time) < (asked.toMs ?? Infinity));
  return { ...timeline, rejections, incidents };
}

/** What `review` needs to read a saved timeline again. */
interface Rereading {
  readonly filters: ReportFilters;
  readonly leftOut: number;
  readonly log: readonly JsonObject[];
}

function formatTimelineJson(timeline: LockTimeline, coverage: TimeCoverage, rereading: Rereading): string {
  const time = (ms: number): string => new Date(ms).toISOString();
  const spans = timeline.spans.map(({ fromMs, toMs, ...rest }) => ({
    ...rest,
    from: time(fromMs),
    to: time(toMs),
    durationMs: toMs - fromMs,
  }));
  const rejections = timeline.rejections.map(({ record }) => record);
  const { lock, fromMs, toMs, incidents } = timeline;
  return formatData(
    {
      lock,
      from: time(fromMs),
      to: time(toMs),
      spans,
      rejections,
      incidents,
      coverage: coverageAsJson(coverage),
      ...rereading,
    },
    'json',
  );
}
