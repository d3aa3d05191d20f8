/** Sends a webhook the same reviews repeatedly. */
import { setTimeout as sleep } from 'node:timers/promises';

import { cpuSecondsOf, residentMiBOf } from './processes.ts';
import { quantile } from './statistics.ts';
import type { Peer } from './peer.ts';
import { afterWarmUp, runVegeta, type Answer, type Load } from './vegeta.ts';

/** LIMIT: V8 compiles the path of a review during the first 15,000 or so. A shorter warm-up measures the compiler. */
export const warmUpMs = 5_000;
/** LIMIT: a warm webhook only needs the time to accept 256 connections. */
export const connectMs = 1_000;

export interface WebhookLoad {
  readonly body: string | readonly string[];
  readonly connections: number;
  readonly seconds: number;
  /** Requests per second; null: as fast as the answers come. */
  readonly rate: number | null;
  /** The decision that every answer must have. Default: any. */
  readonly isAllowed?: boolean;
  /** As in a `Load`. */
  readonly leadMs?: number;
}

export interface LoadResult {
  readonly requests: number;
  readonly perSecond: number;
  /** Requests for each second of CPU time that the webhook used. */
  readonly perCpuSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly residentMiB: number;
}

/** @throws Error if a request failed or its status was not 200 */
export async function measureLoad(peer: Peer, load: WebhookLoad): Promise<LoadResult> {
  const [answers, before] = await Promise.all([answersOf(peer, load), cpuAfterWarmUp(peer, load)]);
  const used = (await cpuSecondsOf(peer.pid)) - before.cpuSeconds;
  const answered = answers.filter(({ atMs, tookMs }) => atMs + tookMs >= before.atMs).length;
  const latencies = afterWarmUp(answers, load);
  return {
    requests: latencies.length,
    perSecond: latencies.length / load.seconds,
    perCpuSecond: answered / used,
    p50Ms: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    p999Ms: quantile(latencies, 0.999),
    residentMiB: await residentMiBOf(peer.pid),
  };
}

/** The webhook's CPU time after the warm-up, which opens the connections. A handshake costs as much as a dozen reviews. */
async function cpuAfterWarmUp(
  { pid }: Peer,
  { leadMs = 0 }: WebhookLoad,
): Promise<{ readonly atMs: number; readonly cpuSeconds: number }> {
  await sleep(leadMs);
  return { atMs: performance.timeOrigin + performance.now(), cpuSeconds: await cpuSecondsOf(pid) };
}

/** Resolves to each review's latency in milliseconds. Calls may overlap. @throws Error if a request fails or an answer is unexpected */
export async function latenciesOf(peer: Peer, load: WebhookLoad): Promise<readonly number[]> {
  return afterWarmUp(await answersOf(peer, load), load);
}

function answersOf(
  { url, caPem }: Peer,
  { body, isAllowed, ...load }: WebhookLoad,
): Promise<readonly Answer[]> {
  const expected: Load['expected'] = {
    status: 200,
    ...(isAllowed !== undefined && { text: `"allowed":${String(isAllowed)}` }),
  };
  const targets = [body].flat().map((each) => ({ method: 'POST' as const, url, body: each }));
  return runVegeta({ targets, caPem, expected, ...load });
}
