/**
 * Measures what it costs to follow locks that are renewed: a whole replica, one of the last release, a client-go informer, and a floor that
 * only parses events.
 * Each rate is measured by itself, and for the replica again with takeovers. The last rate is meant to be more than a replica can follow.
 * `--candidates` adds a policy that names the candidates of all locks.
 *
 *   node bench/renewals.ts [--locks 100000] [--rates 1000,10000,50000] [--seconds 30] [--runs 2]
 *      [--only lockwarden,release,informer,floor] [--candidates] [--label renewals]
 */
import '../test/support/cut-off.ts';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { Namespace } from '../test/support/kube-client/cluster.ts';
import { ownNamespace } from '../test/integration/support/stand-in.ts';
import { buildRelease, lastRelease } from '../test/support/releases.ts';
import { buildProgram } from '../tools/image/program.ts';
import { installCrds, startPlane } from './support/control-plane.ts';
import { peerFile } from './support/peer.ts';
import { anonymousMiBOf, cpuSecondsOf, residentMiBOf } from './support/processes.ts';
import { Feed, newLeases } from './support/renewals/feed.ts';
import { namespaceOf } from './support/renewals/leases.ts';
import { settle, startOnFeed } from './support/renewals/replica.ts';
import { expiredLocks, shareFacts, takeOver } from './support/renewals/takeovers.ts';
import { program } from './support/replica.ts';
import { printRow, writeResult } from './support/result.ts';
import { median, quantile } from './support/statistics.ts';
import { buildGoProgramIfNotCached } from '../tools/go-program.ts';

const { values: flags } = parseArgs({
  options: {
    locks: { type: 'string', default: '100000' },
    rates: { type: 'string', default: '1000,10000,50000' },
    seconds: { type: 'string', default: '30' },
    runs: { type: 'string', default: '2' },
    only: { type: 'string', default: 'lockwarden,release,informer,floor' },
    candidates: { type: 'boolean' },
    label: { type: 'string', default: 'renewals' },
  },
});
const locks = Number(flags.locks);
const seconds = Number(flags.seconds);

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

async function startLockwarden(feed: Feed, script?: string): Promise<Follower> {
  await shareFacts(plane.client, ownNamespace, feed.leases);
  const replica = await startOnFeed(plane, feed, { nodeFlags: heapOnSignal, script });
  return { ...replica, heapMiB: () => heapMiBIn(replica.process) };
}

const followers: Readonly<Record<string, (feed: Feed) => Promise<Follower>>> = {
  lockwarden: startLockwarden,
  release: async (feed) => startLockwarden(feed, (await buildRelease(lastRelease)).program),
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
    Promise.resolve({ process: spawn(process.execPath, [peerFile('watch-floor.js'), url, caFile]) }),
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
    anonymousMiB: await anonymousMiBOf(pid),
  };
  if (url === undefined) return alone;
  const [{ cores: coresWithTakeovers }, took] = await Promise.all([
    follow(seconds),
    takeOver(feed, url, seconds),
  ]);
  const latencies = { p50Ms: median(took), p99Ms: quantile(took, 0.99), maxMs: Math.max(...took) };
  return { ...alone, coresWithTakeovers, ...latencies, heapMiB: await heapMiB?.() };
}

async function following(follower: string, start: (feed: Feed) => Promise<Follower>): Promise<object[]> {
  const feed = await Feed.start(plane, newLeases(locks, expiredLocks));
  await writeFile(caFile, feed.caPem);
  const startMs = performance.now();
  const started = await start(feed);
  try {
    await feed.watched;
    const listedSeconds = (performance.now() - startMs) / 1_000;
    await settle(feed, started.isSettled);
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

/** A list in a policy has at most 64 items, so it takes two for the hundred namespaces. */
async function nameCandidates(): Promise<void> {
  for (const from of [0, 50]) {
    const namespaces = Array.from({ length: 50 }, (_, index) =>
      namespaceOf({ index: from + index, term: 0 }),
    );
    const candidates = { serviceAccounts: namespaces.map((namespace) => `${namespace}/controller`) };
    const spec = { match: { namespaces }, candidates };
    const type = { apiVersion: 'lockwarden.dev/v1alpha1', kind: 'ClusterLockPolicy' };
    const body = { ...type, metadata: { name: `candidates-${from}` }, spec };
    await plane.client.request({
      method: 'POST',
      path: `/apis/${type.apiVersion}/clusterlockpolicies`,
      body,
    });
  }
}

const isChosen = (name: string): boolean => flags.only.split(',').includes(name);
const rows: object[] = [];
try {
  await Namespace.create(plane.client, ownNamespace);
  await installCrds(plane.client);
  if (flags.candidates === true) await sleep(1_000).then(nameCandidates);
  for (let run = 1; run <= Number(flags.runs); run += 1) {
    for (const [name, start] of Object.entries(followers))
      if (isChosen(name)) rows.push(...(await following(name, start)));
  }
} finally {
  await plane.stop();
}
await writeResult(flags.label, { locks, seconds, candidates: flags.candidates, rows });
