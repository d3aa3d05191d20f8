/**
 * Measures what it costs to follow locks that are renewed: a whole replica, a client-go informer, and a floor that only parses events.
 * Each rate is measured by itself, and for the replica again with takeovers. The last rate is meant to be more than a replica can follow.
 *
 *   node bench/renewals.ts [--locks 100000] [--rates 1000,10000,50000] [--seconds 30] [--runs 2] [--only lockwarden] [--label renewals]
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { formatKubeconfig } from '../src/commands/start/sandbox/kubeconfig.ts';
import { Namespace } from '../test/unit/kube-client/support/cluster.ts';
import { ownNamespace } from '../test/integration/support/stand-in.ts';
import { buildProgram } from '../tools/image/program.ts';
import { installCrds, startPlane } from './support/control-plane.ts';
import { peerFile } from './support/peer.ts';
import { cpuSecondsOf, residentMiBOf } from './support/processes.ts';
import { heapMiBOf, limitFor } from './support/production.ts';
import { Feed, newLeases } from './support/renewals/feed.ts';
import { expiredLocks, shareFacts, takeOver } from './support/renewals/takeovers.ts';
import { metricOf, program, startReplica } from './support/replica.ts';
import { printRow, writeResult } from './support/result.ts';
import { median, quantile } from './support/statistics.ts';
import { buildGoProgramIfNotCached } from '../tools/go-program.ts';

const { values: flags } = parseArgs({
  options: {
    locks: { type: 'string', default: '100000' },
    rates: { type: 'string', default: '1000,10000,50000' },
    seconds: { type: 'string', default: '30' },
    runs: { type: 'string', default: '2' },
    only: { type: 'string' },
    label: { type: 'string', default: 'renewals' },
  },
});
const [locks, seconds] = [Number(flags.locks), Number(flags.seconds)];
/** LIMIT: a program compiles its code for the first events. */
const warmUpSeconds = 4;

/** `port` is that of the webhook, if there is one. */
interface Follower {
  readonly process: ChildProcess;
  readonly port?: number;
  /** Whether it has done the work that follows its list. Default: it has none. */
  readonly isSettled?: () => Promise<boolean>;
  /** The heap after a full garbage collection. */
  readonly heapMiB?: () => Promise<number>;
}

await buildProgram(program);
const plane = await startPlane();
const caFile = join(dirname(plane.kubeconfig), 'feed-ca.pem');

const heapFile = join(dirname(plane.kubeconfig), 'heap');
/** Plain JavaScript, because stripping types would add to the replica's memory. */
const heapOnSignal = [
  '--expose-gc',
  `--import=data:text/javascript,import { writeFileSync } from 'node:fs'; process.on('SIGUSR2', () => { gc(); writeFileSync(${JSON.stringify(heapFile)}, String(process.memoryUsage().heapUsed)); });`,
];

async function heapMiBIn(replica: ChildProcess): Promise<number> {
  await writeFile(heapFile, '');
  replica.kill('SIGUSR2');
  for (;;) {
    await sleep(100);
    const bytes = Number(await readFile(heapFile, 'utf8'));
    if (bytes > 0) return bytes / 2 ** 20;
    if (replica.exitCode !== null || replica.signalCode !== null) throw new Error('the replica has ended');
  }
}

const followers: Readonly<Record<string, (feed: Feed) => Promise<Follower>>> = {
  lockwarden: async ({ url: server, caPem: authority }) => {
    const kubeconfig = join(dirname(plane.kubeconfig), 'feed-kubeconfig');
    // The feed adds the credentials.
    await writeFile(
      kubeconfig,
      formatKubeconfig({ name: 'feed', server, authority, user: { token: 'none' } }),
    );
    const nodeFlags = [`--max-old-space-size=${heapMiBOf(limitFor(locks))}`, ...heapOnSignal];
    const replica = await startReplica({ name: 'bench', kubeconfig, nodeFlags });
    // The first count of protection tries every theft on every lock.
    const counted = () => metricOf(replica, 'lockwarden_locks_by_protection', 'state="Enforcing"');
    const isSettled = async () => (await counted()) > locks / 2;
    return { ...replica, isSettled, heapMiB: () => heapMiBIn(replica.process) };
  },
  informer: async ({ url }) => {
    const source = {
      name: 'informer-peer',
      moduleDir: peerFile('controller-runtime'),
      packagePath: './informer',
    };
    const args = ['--server', url, '--ca-file', caFile];
    const child = spawn(await buildGoProgramIfNotCached(source), args, {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    child.stdin.write('\n');
    await once(child.stdout, 'data');
    return { process: child };
  },
  floor: ({ url }) =>
    Promise.resolve({ process: spawn(process.execPath, [peerFile('watch-floor.ts'), url, caFile]) }),
};

async function measure(feed: Feed, follower: Follower, rate: number): Promise<object> {
  const {
    process: { pid = NaN },
    port,
    heapMiB,
  } = follower;
  const follow = async (lasts: number): Promise<{ followedPerSecond: number; cores: number }> => {
    const before = await cpuSecondsOf(pid);
    const taken = await feed.renew(rate, lasts);
    return { followedPerSecond: taken / lasts, cores: ((await cpuSecondsOf(pid)) - before) / lasts };
  };
  // Without a webhook there is no percentile, and no pass over all locks to include. A shorter time is enough.
  const alone = {
    ...(await follow(port === undefined ? seconds / 3 : seconds)),
    residentMiB: await residentMiBOf(pid),
  };
  if (port === undefined) return alone;
  const [{ cores: coresWithTakeovers }, took] = await Promise.all([
    follow(seconds),
    takeOver(feed, port, seconds),
  ]);
  const latencies = { p50Ms: median(took), p99Ms: quantile(took, 0.99), maxMs: Math.max(...took) };
  return { ...alone, coresWithTakeovers, ...latencies, heapMiB: await heapMiB?.() };
}

const rows: object[] = [];
try {
  await Namespace.create(plane.client, ownNamespace);
  await installCrds(plane.client);
  const leases = newLeases(locks, expiredLocks);
  await shareFacts(plane.client, ownNamespace, leases);
  for (let run = 1; run <= Number(flags.runs); run += 1)
    for (const [follower, start] of Object.entries(followers)) {
      if ((flags.only ?? follower) !== follower) continue;
      const feed = await Feed.start(plane, newLeases(locks, expiredLocks));
      await writeFile(caFile, feed.caPem);
      const startMs = performance.now();
      const started = await start(feed);
      try {
        await feed.watched;
        const listedSeconds = (performance.now() - startMs) / 1_000;
        do await feed.renew(1_000, warmUpSeconds);
        while ((await started.isSettled?.()) === false);
        const times = { listedSeconds, settledSeconds: (performance.now() - startMs) / 1_000 };
        for (const rate of flags.rates.split(',').map(Number))
          rows.push(printRow({ follower, run, rate, ...times, ...(await measure(feed, started, rate)) }));
      } finally {
        started.process.kill('SIGKILL');
        feed.close();
      }
      await sleep(100);
    }
} finally {
  await plane.stop();
}
await writeResult(flags.label, { locks, seconds, rows });
