/**
 * Measures the webhook without an API server: `node bench/direct.ts [seconds]`. Reviews go over persistent HTTPS connections to
 * lockwarden, and to controller-runtime and Pepr webhooks that decode both objects and allow them. Each is measured at its maximum rate
 * (default: 2 s), then at a common fixed rate for twice as long. Each figure is the median of three rounds. Connection setup is excluded.
 *
 * The webhooks and the load generator are separate processes on one machine. lockwarden has the Node flags and variables of its image.
 */
import { measureLoad, type LoadResult } from './support/webhook-load.ts';
import { bodies, type Body, type BodyName } from './support/bodies.ts';
import { median, shuffled } from './support/statistics.ts';
import { startControllerRuntime, startLockwarden, type Peer } from './support/peer.ts';
import { startPepr } from './support/pepr.ts';
import { isAllowedBy } from './support/send-review.ts';
import { writeResult } from './support/result.ts';

const [seconds = 2] = process.argv.slice(2).map(Number);
const rounds = 3;
/** LIMIT: 256 handshakes take up to half a second. Requests that wait for them would dominate the p99. */
const leadMs = 1_000;
/** LIMIT: CPU time has a resolution of 10 ms, and at a fixed rate a webhook uses only a quarter of a core. */
const longer = 2;

interface Load {
  readonly body: BodyName;
  readonly connections: readonly number[];
  /** A rate per second that every webhook handles easily. */
  readonly rate: number;
}

/** Renewals are left out, because the API server lets them pass by itself. */
const loads: readonly Load[] = [
  { body: 'takeover', connections: [16, 256], rate: 1_000 },
  { body: 'theft', connections: [16, 256], rate: 1_000 },
  { body: 'ConfigMap of 100 KiB', connections: [16], rate: 100 },
  // More connections exceed lockwarden's memory budget: it answers 503, and the API server retries.
  { body: 'ConfigMap of 1 MiB', connections: [16], rate: 10 },
];
const ratedConnections = 16;

interface Row extends LoadResult {
  readonly webhook: string;
  readonly body: string;
  readonly connections: number;
  readonly rate: number | null;
}

const peers: Readonly<Record<string, Peer>> = {
  lockwarden: await startLockwarden(),
  'controller-runtime': await startControllerRuntime(),
  Pepr: await startPepr(),
};

/** The median of each figure over several runs. */
function medianOf(results: readonly LoadResult[]): LoadResult {
  const of = (key: keyof LoadResult): number => median(results.map((each) => each[key]));
  return {
    requests: of('requests'),
    perSecond: of('perSecond'),
    perCpuSecond: of('perCpuSecond'),
    p50Ms: of('p50Ms'),
    p99Ms: of('p99Ms'),
    p999Ms: of('p999Ms'),
    residentMiB: of('residentMiB'),
  };
}

async function measured(name: string, make: () => Body, count: number, rate: number | null): Promise<Row[]> {
  const results = new Map<string, LoadResult[]>(Object.keys(peers).map((webhook) => [webhook, []]));
  for (let round = 0; round < rounds; round += 1) {
    for (const [webhook, peer] of shuffled(Object.entries(peers))) {
      const { text, isAllowed } = make();
      const expected = webhook === 'lockwarden' ? isAllowed : true;
      if ((await isAllowedBy(peer, text)) !== expected)
        throw new Error(`${webhook} gave the wrong answer to a ${name}`);
      const lasts = rate === null ? seconds : seconds * longer;
      const load = { body: text, connections: count, seconds: lasts, rate, isAllowed: expected, leadMs };
      results.get(webhook)?.push(await measureLoad(peer, load));
    }
  }
  return [...results].map(([webhook, list]) => ({
    webhook,
    body: name,
    connections: count,
    rate,
    ...medianOf(list),
  }));
}

/** Each webhook's figures, with the ratio of lockwarden's requests per CPU second to its own. */
function lineOf([own, ...others]: readonly Row[]): string {
  if (own === undefined) throw new Error('nothing was measured');
  const { body, connections, rate } = own;
  const figures = (row: Row): string =>
    `${row.perCpuSecond.toFixed(0)} per CPU second, p99 ${row.p99Ms.toFixed(2)} ms, ${row.residentMiB.toFixed(0)} MiB`;
  const each = [own, ...others].map((row) => {
    const ratio = row === own ? '' : ` (${(own.perCpuSecond / row.perCpuSecond).toFixed(2)})`;
    return `${row.webhook} ${figures(row)}${ratio}`;
  });
  const at = rate === null ? '' : `, ${rate}/s`;
  return `${body.padEnd(20)} ${String(connections).padStart(3)} connections${at}: ${each.join('; ')}\n`;
}

const rows: Row[] = [];
try {
  for (const { body, connections, rate } of loads) {
    const runs = [
      ...connections.map((count) => ({ count, at: null })),
      { count: ratedConnections, at: rate },
    ];
    for (const { count, at } of runs) {
      const of = await measured(body, bodies()[body], count, at);
      rows.push(...of);
      process.stdout.write(lineOf(of));
    }
  }
} finally {
  for (const peer of Object.values(peers)) await peer.stop();
}
await writeResult('direct', { seconds, rounds, rows });
