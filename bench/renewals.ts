/**
 * Measures what it costs to follow locks that are renewed: a whole replica, a client-go informer, and a floor that only parses events.
 * Each rate is measured by itself, and for the replica again with takeovers. The last rate is meant to be more than a replica can follow.
 * Then a storm hits a new replica, and a controller-runtime webhook. The exit code is 1 if the replica fails it.
 *
 *   node bench/renewals.ts [--locks 100000] [--rates 1000,10000,50000] [--seconds 30] [--runs 2] [--only lockwarden|informer|floor|storm]
 *      [--label renewals]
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
import { peerFile, startControllerRuntime } from './support/peer.ts';
import { cpuSecondsOf, residentMiBOf } from './support/processes.ts';
import { heapMiBOf, limitFor } from './support/production.ts';
import { Feed, newLeases } from './support/renewals/feed.ts';
import { storm, stormLeaseSeconds, stormLocks } from './support/renewals/storm.ts';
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
/** A quarter of the webhook's timeout. */
const stormP99MaxMs = 500;

/** `url` is that of the webhook, if there is one. */
interface Follower {
  readonly process: ChildProcess;
  readonly url?: string;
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

async function startLockwarden(feed: Feed): Promise<Required<Follower>> {
  const kubeconfig = join(dirname(plane.kubeconfig), 'feed-kubeconfig');
  // The feed adds the credentials.
  const cluster = { name: 'feed', server: feed.url, authority: feed.caPem, user: { token: 'none' } };
  await writeFile(kubeconfig, formatKubeconfig(cluster));
  const nodeFlags = [`--max-old-space-size=${heapMiBOf(limitFor(feed.leases.length))}`, ...heapOnSignal];
  const replica = await startReplica({ name: 'bench', kubeconfig, nodeFlags });
  const counted = () => metricOf(replica, 'lockwarden_locks_by_protection', 'state="Enforcing"');
  return {
    process: replica.process,
    url: `https://127.0.0.1:${replica.port}/validate`,
    isSettled: async () => (await counted()) > feed.leases.length / 2,
    heapMiB: () => heapMiBIn(replica.process),
  };
}

const followers: Readonly<Record<string, (feed: Feed) => Promise<Follower>>> = {
  lockwarden: startLockwarden,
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
    url,
    heapMiB,
  } = follower;
  const follow = async (lasts: number): Promise<{ followedPerSecond: number; cores: number }> => {
    const before = await cpuSecondsOf(pid);
    const taken = await feed.renew(rate, lasts);
    return { followedPerSecond: taken / lasts, cores: ((await cpuSecondsOf(pid)) - before) / lasts };
  };
  // Without a webhook there is no percentile, and no pass over all locks to include. A shorter time is enough.
  const alone = {
    ...(await follow(url === undefined ? seconds / 3 : seconds)),
    residentMiB: await residentMiBOf(pid),
  };
  if (url === undefined) return alone;
  const [{ cores: coresWithTakeovers }, took] = await Promise.all([
    follow(seconds),
    takeOver(feed, url, seconds),
  ]);
  const latencies = { p50Ms: median(took), p99Ms: quantile(took, 0.99), maxMs: Math.max(...took) };
  return { ...alone, coresWithTakeovers, ...latencies, heapMiB: await heapMiB?.() };
}

async function settle(feed: Feed, follower: Follower): Promise<void> {
  do await feed.renew(1_000, warmUpSeconds);
  while ((await follower.isSettled?.()) === false);
}

async function following(follower: string, start: (feed: Feed) => Promise<Follower>): Promise<object[]> {
  const feed = await Feed.start(plane, newLeases(locks, expiredLocks));
  await writeFile(caFile, feed.caPem);
  const startMs = performance.now();
  const started = await start(feed);
  try {
    await feed.watched;
    const listedSeconds = (performance.now() - startMs) / 1_000;
    await settle(feed, started);
    const times = { listedSeconds, settledSeconds: (performance.now() - startMs) / 1_000 };
    const rows: object[] = [];
    for (const rate of flags.rates.split(',').map(Number))
      rows.push(printRow({ follower, rate, ...times, ...(await measure(feed, started, rate)) }));
    return rows;
  } finally {
    started.process.kill('SIGKILL');
    feed.close();
    await sleep(100);
  }
}

/** The replica has checked no takeover before, so its code is as cold as after a quiet night. */
async function storming(): Promise<object[]> {
  const leases = newLeases(stormLocks, 0, stormLeaseSeconds);
  await shareFacts(plane.client, ownNamespace, leases);
  await using peer = await startControllerRuntime();
  const feed = await Feed.start(plane, leases);
  feed.hasPods = true;
  const replica = await startLockwarden(feed);
  try {
    await settle(feed, replica);
    const own = await storm(feed, replica.url);
    if (own.theftsPassed + own.takeoversRejected > 0 || own.p99Ms >= stormP99MaxMs) process.exitCode = 1;
    replica.process.kill('SIGKILL');
    const ofPeer = await storm(feed, peer.url);
    return [
      printRow({ webhook: 'lockwarden', ...own }),
      printRow({ webhook: 'controller-runtime', ...ofPeer }),
    ];
  } finally {
    replica.process.kill('SIGKILL');
    feed.close();
  }
}

const isChosen = (name: string): boolean => (flags.only ?? name) === name;
const [rows, storms]: [object[], object[]] = [[], []];
try {
  await Namespace.create(plane.client, ownNamespace);
  await installCrds(plane.client);
  for (let run = 1; run <= Number(flags.runs); run += 1) {
    if (isChosen('lockwarden')) await shareFacts(plane.client, ownNamespace, newLeases(locks, expiredLocks));
    for (const [name, start] of Object.entries(followers))
      if (isChosen(name)) rows.push(...(await following(name, start)));
    if (isChosen('storm')) storms.push(...(await storming()));
  }
} finally {
  await plane.stop();
}
await writeResult(flags.label, { locks, seconds, rows, storms });
