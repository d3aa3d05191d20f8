/**
 * Measures the time and allocations of a decision: `node bench/decision.ts [decisions]`. Default: 20,000 of each kind.
 *
 *   parse     JSON.parse of the review: the baseline, which every JavaScript webhook needs
 *   decide    the decision alone
 *   plain     from the parsed review to the answer, without metrics
 *   counted   the same with metrics, as in `serve`
 *
 * Calls are timed in batches of 100, because one is too short for the clock. Batches run in random order, so noise affects all steps
 * alike. The last line shows the size and duration of a Prometheus scrape.
 */
import { createHandler } from '../src/enforcement/judge/handler.ts';
import { Judge, answered } from '../src/enforcement/judge/judge.ts';
import { LockMemories } from '../src/enforcement/judge/lock-memories.ts';
import { parseReview, type AdmissionRequest } from '../src/enforcement/judge/review.ts';
import { systemClock } from '../src/runtime/clock.ts';
import { decide } from '../src/core/decide.ts';
import type { LockWrite } from '../src/core/lock.ts';
import { toLockWrite } from '../src/core/locks/write.ts';
import { builtInSettings } from '../src/policy/built-in.ts';
import { createMetrics } from '../src/replica/metrics/metrics.ts';
import { bodies, type Body } from './support/bodies.ts';
import { median, quantile, shuffled } from './support/statistics.ts';
import { writeResult } from './support/result.ts';

const [decisions = 20_000] = process.argv.slice(2).map(Number);
const batch = 100;
const namespace = 'lockwarden-system';
const clock = systemClock();
const metrics = createMetrics(clock, { processMetrics: true });

type Steps = Readonly<Record<'parse' | 'decide' | 'plain' | 'counted', () => unknown>>;

interface Row {
  readonly review: string;
  readonly step: string;
  readonly medianUs: number;
  readonly p99Us: number;
  readonly bytes: number;
}

function handlerWith(memories: LockMemories, counts: boolean): ReturnType<typeof createHandler> {
  const judge = new Judge({
    memories,
    monotonicNow: () => clock.monotonicMs(),
    settingsFor: (lock) => builtInSettings(lock, namespace),
    processOf: () => answered('unknown'),
    ...(counts && { metrics }),
  });
  return createHandler(judge);
}

function requestIn(text: string): AdmissionRequest {
  const parsed = parseReview(text);
  if (!parsed.ok) throw new Error(parsed.message);
  return parsed.request;
}

function writeOf(request: AdmissionRequest): LockWrite {
  const write = toLockWrite(request);
  if ('notALock' in write) throw new Error(write.notALock);
  return write;
}

/** Simulates a replica that has observed the previous write, which is the case with the most evidence. */
function stepsOf({ text, isAllowed }: Body): Steps {
  const request = requestIn(text);
  const write = writeOf(request);
  const memories = new LockMemories();
  if (write.before !== null) memories.stored(write.lock, write.before, clock.monotonicMs(), true);
  const facts = memories.factsFor(write, clock.monotonicMs());
  const settings = builtInSettings(write.lock, namespace);
  if (settings === null) throw new Error('the lock is not guarded');
  const expected = isAllowed ? 'Allow' : 'Deny';
  const plain = handlerWith(memories, false);
  const counted = handlerWith(memories, true);
  return {
    parse: (): unknown => JSON.parse(text),
    decide: () => {
      const { outcome } = decide(write, facts, settings);
      if (outcome !== expected) throw new Error(`decided ${outcome}`);
    },
    plain: () => plain(request),
    counted: () => counted(request),
  };
}

/** Resolves to the mean duration of a call, in microseconds. */
async function timed(step: () => unknown): Promise<number> {
  const started = process.hrtime.bigint();
  for (let call = 0; call < batch; call += 1) await step();
  return Number(process.hrtime.bigint() - started) / 1_000 / batch;
}

/** The same for synchronous steps, without the cost of `await`. */
function timedSync(step: () => unknown): number {
  const started = process.hrtime.bigint();
  for (let call = 0; call < batch; call += 1) step();
  return Number(process.hrtime.bigint() - started) / 1_000 / batch;
}

/** Bytes allocated per call. It takes the median, because a garbage collection spoils some samples. */
async function allocatedBy(step: () => unknown): Promise<number> {
  const samples: number[] = [];
  for (let sample = 0; sample < 50; sample += 1) {
    const before = process.memoryUsage().heapUsed;
    for (let call = 0; call < batch; call += 1) {
      const result = step();
      if (result instanceof Promise) await result;
    }
    samples.push((process.memoryUsage().heapUsed - before) / batch);
  }
  return median(samples.filter((bytes) => bytes > 0));
}

async function measured(review: string, body: Body): Promise<readonly Row[]> {
  const steps = stepsOf(body);
  const names = Object.keys(steps) as (keyof Steps)[];
  const times = new Map(names.map((name) => [name, [] as number[]]));
  const rounds = Math.ceil(decisions / batch);
  for (let round = -rounds / 4; round < rounds; round += 1) {
    for (const name of shuffled(names)) {
      const isSync = name === 'parse' || name === 'decide';
      const tookUs = isSync ? timedSync(steps[name]) : await timed(steps[name]);
      if (round >= 0) times.get(name)?.push(tookUs);
    }
  }
  const rows: Row[] = [];
  for (const [step, list] of times) {
    const figures = { medianUs: median(list), p99Us: quantile(list, 0.99) };
    rows.push({ review, step, ...figures, bytes: await allocatedBy(steps[step]) });
  }
  return rows;
}

const rows: Row[] = [];
for (const review of ['renewal', 'takeover', 'theft'] as const)
  rows.push(...(await measured(review, bodies()[review]())));
for (const { review, step, medianUs, p99Us, bytes } of rows) {
  const parsing = rows.find((row) => row.review === review && row.step === 'parse')?.medianUs ?? NaN;
  process.stdout.write(
    `${review.padEnd(9)} ${step.padEnd(8)} median ${medianUs.toFixed(2).padStart(6)} us (${(medianUs / parsing).toFixed(2)} of parsing), p99 ${p99Us.toFixed(2).padStart(6)} us, ${(bytes / 1_024).toFixed(1)} KiB\n`,
  );
}
const started = performance.now();
const text = await metrics.registry.metrics();
const scrapeMs = performance.now() - started;
const series = text.split('\n').filter((line) => line !== '' && !line.startsWith('#')).length;
process.stdout.write(`${series} series, scraped in ${scrapeMs.toFixed(1)} ms\n`);
await writeResult('decision', { decisions, rows, series, scrapeMs });
