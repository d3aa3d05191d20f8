/** The `webhook` part of bench/stress.ts. */
import type { Vitals } from '../peers/vitals.ts';
import { median, quantile } from './statistics.ts';
import { describeLatencies, clientLatencies, type ClientLatencies } from './client-latencies.ts';
import { startControllerRuntime, type MonitoredPeer } from './peer.ts';
import { backgroundsAt, runPhase, type Background, type Phase, type Rates } from './stress-phase.ts';

export interface Stress {
  readonly rounds: number;
  readonly seconds: number;
  readonly rates: Rates;
}

/** The results of one webhook under one background load. Latencies are given overall and per round. */
interface Row extends Background, ClientLatencies {
  readonly webhook: string;
  /** The fraction of the well-behaved clients' requests that were sent. It drops if all connections are busy. */
  readonly sent: number;
  readonly takeoverP99sMs: readonly number[];
  readonly renewalP99sMs: readonly number[];
  readonly besidePerSecond: number;
  readonly besideP99Ms: number;
  readonly cpu: number;
  readonly peakResidentMiB: number;
  /** Per round, and only for lockwarden. */
  readonly vitals: readonly Vitals[];
}

const names = ['lockwarden', 'controller-runtime'] as const;
type Name = (typeof names)[number];

/** Measures both webhooks in turns under each background load, and prints the results. */
export async function stressWebhook(own: MonitoredPeer, stress: Stress): Promise<readonly Row[]> {
  const peers = { lockwarden: own, 'controller-runtime': await startControllerRuntime() };
  const phases = new Map<string, { phase: Phase; vitals: Vitals }[]>();
  const key = (name: Name, { what, rate }: Background): string => `${name}, ${what} at ${rate}`;
  const backgrounds = backgroundsAt(stress.rates);
  const once = async (name: Name, background: Background, seconds: number): Promise<void> => {
    await own.vitals();
    const judges = name === 'lockwarden';
    const phase = await runPhase(peers[name], background, { rates: stress.rates, seconds, judges });
    const measured = { phase, vitals: await own.vitals() };
    phases.set(key(name, background), [...(phases.get(key(name, background)) ?? []), measured]);
  };
  try {
    // Warm up the code and the connections.
    for (const name of names) for (const background of backgrounds) await once(name, background, 1);
    phases.clear();
    for (let round = 0; round < stress.rounds; round += 1) {
      const order = round % 2 === 0 ? names : names.toReversed();
      for (const name of order)
        for (const background of backgrounds) await once(name, background, stress.seconds);
    }
  } finally {
    await peers['controller-runtime'].stop();
  }
  const rows = names.flatMap((name) =>
    backgrounds.map((background) =>
      rowOf(stress, [name, background], phases.get(key(name, background)) ?? []),
    ),
  );
  for (const row of rows) report(row, rows);
  return rows;
}

function rowOf(
  { rates, seconds }: Stress,
  [webhook, background]: readonly [Name, Background],
  measured: readonly { readonly phase: Phase; readonly vitals: Vitals }[],
): Row {
  const phases = measured.map(({ phase }) => phase);
  const others = phases.reduce((sum, phase) => sum + phase.takeovers.length + phase.renewals.length, 0);
  return {
    ...background,
    webhook,
    sent: others / (2 * rates.others * seconds * phases.length),
    ...clientLatencies(phases),
    takeoverP99sMs: phases.map((phase) => quantile(phase.takeovers, 0.99)),
    renewalP99sMs: phases.map((phase) => quantile(phase.renewals, 0.99)),
    besidePerSecond: median(phases.map((phase) => phase.besidePerSecond)),
    besideP99Ms: median(phases.map((phase) => phase.besideP99Ms)),
    cpu: median(phases.map((phase) => phase.cpu)),
    peakResidentMiB: Math.max(...phases.map((phase) => phase.peakResidentMiB)),
    vitals: webhook === 'lockwarden' ? measured.map(({ vitals }) => vitals) : [],
  };
}

function report(row: Row, rows: readonly Row[]): void {
  const baseline = rows.find(({ webhook, what }) => webhook === row.webhook && what === 'nothing') ?? row;
  const loop = (key: 'loopP50Ms' | 'loopP99Ms' | 'loopMaxMs'): string =>
    median(row.vitals.map((each) => each[key])).toFixed(2);
  const columns = [
    `${row.webhook.padEnd(18)} beside ${row.what.padEnd(13)} at ${row.besidePerSecond.toFixed(0).padStart(4)}/s`,
    ...(row.sent < 0.95 ? [`only ${(100 * row.sent).toFixed(0)} % could be sent`] : []),
    describeLatencies(row, baseline),
    `CPU ${row.cpu.toFixed(2)}, at most ${row.peakResidentMiB.toFixed(0)} MiB`,
    ...(row.vitals.length === 0
      ? []
      : [`event loop p50 ${loop('loopP50Ms')}, p99 ${loop('loopP99Ms')}, max ${loop('loopMaxMs')} ms late`]),
  ];
  process.stdout.write(`${columns.join('; ')}\n`);
}
