/** One phase of the webhook stress test: many well-behaved clients take over and renew locks under a background load. */
import { setTimeout as sleep } from 'node:timers/promises';

import { latenciesOf, type WebhookLoad } from './webhook-load.ts';
import { bodies, type BodyName } from './bodies.ts';
import { quantile } from './statistics.ts';
import type { Peer } from './peer.ts';
import { cpuSecondsOf, resetPeakOf, peakResidentMiBOf } from './processes.ts';

/** A background load, in requests per second. */
export interface Background {
  readonly what: 'nothing' | 'an attacker' | 'large objects';
  readonly rate: number;
}

/** Requests per second. */
export interface Rates {
  /** Takeovers by well-behaved clients. They also send as many renewals. */
  readonly others: number;
  /** Each of these rates is a separate phase. */
  readonly attacker: readonly number[];
  readonly large: number;
}

/** The first entry is the baseline. */
export function backgroundsAt({ attacker, large }: Rates): readonly Background[] {
  return [
    { what: 'nothing', rate: 0 },
    ...attacker.map((rate) => ({ what: 'an attacker', rate }) as const),
    { what: 'large objects', rate: large },
  ];
}

export interface PhaseOptions {
  readonly rates: Rates;
  readonly seconds: number;
  /** Whether the webhook refuses thefts. Otherwise it allows everything. */
  readonly judges: boolean;
}

/** Latencies are in milliseconds. */
export interface Phase {
  readonly takeovers: readonly number[];
  readonly renewals: readonly number[];
  /** The rate that the background load achieved. */
  readonly besidePerSecond: number;
  readonly besideP99Ms: number;
  /** The webhook's CPU use, in cores. */
  readonly cpu: number;
  readonly peakResidentMiB: number;
}

/** LIMIT: the number of leaders in a small cluster. Each has its own lock. */
const otherClients = 20;
const connections = 8;
/** LIMIT: the background load needs a second or two to open its 64 connections, catch up, and reach a steady rate. */
const backgroundLeadMs = 3_000;
const leadMs = 1_000;

function clientReviews(name: BodyName): Pick<WebhookLoad, 'body' | 'isAllowed'> {
  const make = bodies()[name];
  const made = Array.from({ length: otherClients }, (_, index) => make(`-${index}`));
  return { body: made.map(({ text }) => text), isAllowed: true };
}

/** An API server handles 200 writes at once, so requests do not wait for answers. With this many connections, a slow webhook gets a queue. */
function backgroundLoad(
  { what, rate }: Background,
  { judges }: PhaseOptions,
): Omit<WebhookLoad, 'seconds'> | null {
  if (what === 'nothing') return null;
  const { text, isAllowed } = bodies()[what === 'an attacker' ? 'theft' : 'ConfigMap of 1 MiB']();
  const judged = { body: text, isAllowed: isAllowed || !judges };
  return { ...judged, connections: what === 'an attacker' ? 64 : 4, rate };
}

/** @throws Error if an answer is unexpected */
export async function runPhase(peer: Peer, background: Background, options: PhaseOptions): Promise<Phase> {
  const { rates, seconds } = options;
  await resetPeakOf(peer.pid);
  const load = backgroundLoad(background, options);
  // The background load starts before the measured clients, and ends after them.
  const backgroundSeconds = seconds + (backgroundLeadMs + 2 * leadMs) / 1_000;
  const backgroundRun = load === null ? null : latenciesOf(peer, { ...load, seconds: backgroundSeconds });
  // Avoids an unhandled rejection. The promise is awaited below.
  backgroundRun?.catch(() => undefined);
  if (load !== null) await sleep(backgroundLeadMs);
  const usedBefore = await cpuSecondsOf(peer.pid);
  const others = { connections, seconds, leadMs, rate: rates.others };
  const [takeovers, renewals] = await Promise.all([
    latenciesOf(peer, { ...clientReviews('takeover'), ...others }),
    latenciesOf(peer, { ...clientReviews('renewal'), ...others }),
  ]);
  const cpu = ((await cpuSecondsOf(peer.pid)) - usedBefore) / (seconds + leadMs / 1_000);
  const latencies = (await backgroundRun) ?? [];
  return {
    takeovers,
    renewals,
    cpu,
    besidePerSecond: latencies.length / backgroundSeconds,
    besideP99Ms: quantile(latencies, 0.99),
    peakResidentMiB: await peakResidentMiBOf(peer.pid),
  };
}
