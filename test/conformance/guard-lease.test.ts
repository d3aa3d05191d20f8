/** The guard Lease, with a real API server and real processes. It is renewed only while the API server calls lockwarden. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/api-server/client.ts';
import { objectAt, stringAt, type JsonObject } from '../../src/api-server/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { microTime, Namespace } from '../api-server/support/cluster.ts';
import { startCluster } from './support/cluster.ts';
import { ownNamespace, ReplicaSet } from './support/replica-set.ts';
import { onAnyPort, startServe, untilCalled, type ServeProcess } from './support/serve-process.ts';
import { logDuration } from './support/timing.ts';

const lease = 'lockwarden-guard';
const leasePath = `/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases/${lease}`;
/** LIMIT: a busy machine takes several times what an idle one does. */
const patience = { timeout: 30_000, interval: 50 };

let controlPlane: ControlPlane;
let client: KubeClient;
let own: Namespace;
let team: Namespace;
let running: ServeProcess[] = [];

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  own = await Namespace.create(client, ownNamespace);
  team = await Namespace.create(client, 'team');
});

afterEach(async () => {
  await Promise.all(running.splice(0).map((each) => each.kill()));
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

/** Starts a standalone process, and waits until the API server calls it. */
async function start(args: readonly string[] = [], env: Record<string, string> = {}): Promise<ServeProcess> {
  const { kubeconfig } = controlPlane;
  const process = startServe({
    kubeconfig,
    args: [...onAnyPort, '--replica-name=alone', '--shutdown-grace-period=2s', ...args],
    env,
  });
  running = [...running, process];
  await process.untilReady();
  await untilCalled(client);
  return process;
}

interface Reading {
  readonly spec: JsonObject;
  readonly uid: string;
  readonly renewedMs: number;
  /** An upper bound of the API server's time. */
  readonly serverMs: number;
}

async function read(): Promise<Reading> {
  const { body, dateMs } = await client.request({ method: 'GET', path: leasePath });
  const spec = objectAt(body, 'spec');
  const renewedMs = Date.parse(stringAt(spec, 'renewTime'));
  return {
    spec,
    uid: stringAt(objectAt(body, 'metadata'), 'uid'),
    renewedMs,
    serverMs: (dateMs ?? 0) + 1_000,
  };
}

const isHeld = ({ spec }: Reading): boolean => stringAt(spec, 'holderIdentity') !== '';

/** Waits until the Lease satisfies the predicate, and returns the elapsed milliseconds. */
async function until(predicate: (reading: Reading) => boolean): Promise<number> {
  const begunAt = performance.now();
  await vi.waitFor(async () => expect(predicate(await read())).toBe(true), patience);
  return performance.now() - begunAt;
}

describe('the guard Lease of a standalone process', { timeout: 90_000 }, () => {
  test('is renewed while it runs, in API-server time, whatever its own clock says', async () => {
    // src/clock.ts reads the wall clock in this way and in no other.
    const ahead = 'const{now}=Date;Date.now=()=>now()+3600000';
    await start([], { NODE_OPTIONS: `--import=data:text/javascript,${ahead}` });
    await until(isHeld);
    const times = new Set<number>();
    const begunAt = performance.now();
    while (performance.now() - begunAt < 12_000) {
      const { spec, renewedMs, serverMs } = await read();
      expect(spec).toMatchObject({ holderIdentity: 'alone', leaseDurationSeconds: 10 });
      expect(renewedMs).toBeLessThan(serverMs);
      expect(serverMs - renewedMs).toBeLessThan(8_000);
      times.add(renewedMs);
      await sleep(100);
    }
    expect([...times]).toEqual([...times].sort((a, b) => a - b));
    expect(times.size).toBeGreaterThanOrEqual(3);
    expect(times.size).toBeLessThanOrEqual(6);
  });

  test('is recreated immediately after a deletion', async () => {
    await start();
    await until(isHeld);
    const before = await read();
    await own.delete('leases', lease);
    const ms = await until(({ uid, renewedMs }) => uid !== before.uid && renewedMs >= before.renewedMs);
    logDuration('guard Lease back', ms);
    expect(ms).toBeLessThan(2_000);
    expect(isHeld(await read())).toBe(true);
  });

  test('is not renewed after a kill, and the next process logs the outage and the locks acquired during it', async () => {
    const process = await start();
    const { serverMs: startedAt } = await read();
    await until((reading) => isHeld(reading) && reading.renewedMs >= startedAt - 1_000);
    await process.kill();
    const before = await read();
    await until(({ serverMs, renewedMs }) => serverMs - renewedMs > 13_000);
    expect(await read()).toMatchObject({ spec: before.spec });
    const acquired = microTime();
    const spec = {
      holderIdentity: 'a',
      leaseDurationSeconds: 15,
      acquireTime: acquired,
      renewTime: acquired,
    };
    await team.post('leases', 'taken-meanwhile', { spec });
    await sleep(2_000);
    const next = await start();
    const outage = await next.untilLine('switch stood watch');
    expect(outage).toMatchObject({ level: 'warn', acquired: 1, locks: ['lease/team/taken-meanwhile'] });
    expect(Date.parse(String(outage['since']))).toBe(before.renewedMs + 10_000);
    expect(outage['seconds']).toBeGreaterThanOrEqual(4);
    await until(({ renewedMs }) => renewedMs > before.renewedMs);
    await sleep(4_000);
    expect(next.lines.filter(({ msg }) => msg === 'switch stood watch')).toHaveLength(1);
  });

  test('is released during a graceful shutdown, which is logged', async () => {
    const process = await start();
    await until(isHeld);
    process.signal('SIGTERM');
    logDuration('guard Lease emptied', await until((reading) => !isHeld(reading)));
    await process.exit;
    const messages = process.lines.map(({ msg }) => msg);
    expect(messages.indexOf('switch awake')).toBeGreaterThan(0);
    expect(messages.indexOf('stopped')).toBeGreaterThan(messages.indexOf('switch awake'));
    const next = await start();
    expect(await next.untilLine('switch stood watch')).toMatchObject({ level: 'info' });
    expect(isHeld(await read())).toBe(true);
  });

  test('is not created if the switch is disabled', async () => {
    await own.delete('leases', lease).catch(() => undefined);
    const process = await start(['--stand-in=false']);
    await process.untilLine('canary proven');
    await sleep(4_000);
    await expect(read()).rejects.toMatchObject({ kind: 'not-found' });
    process.signal('SIGTERM');
    await process.exit;
    await expect(read()).rejects.toMatchObject({ kind: 'not-found' });
  });
});

describe('the guard Lease of three replicas', { timeout: 120_000 }, () =>
  test('has one writer, survives a shutdown and a crash, and is released by the last replica', async () => {
    const { kubeconfig } = controlPlane;
    const replicas = await ReplicaSet.create({
      kubeconfig,
      client,
      args: ['--shutdown-grace-period=10s'],
      withNamespace: false,
    });
    try {
      await replicas.start(3);
      await replicas.untilReady();
      await untilCalled(client);
      await vi.waitFor(read, patience);
      await until(isHeld);

      const seen: Reading[] = [];
      const begunAt = performance.now();
      while (performance.now() - begunAt < 12_000) {
        seen.push(await read());
        await sleep(100);
      }
      expect(new Set(seen.map(({ renewedMs }) => renewedMs)).size).toBeLessThanOrEqual(6);
      expect(Math.max(...seen.map(({ serverMs, renewedMs }) => serverMs - renewedMs))).toBeLessThan(10_000);

      // Its holder shuts down, and the next one is killed. The others take over, so it never expires.
      const holder = async (): Promise<string> => stringAt((await read()).spec, 'holderIdentity');
      const ended = await holder();
      expect(await replicas.end(ended)).toBe(0);
      expect(await holder()).not.toBe('');
      logDuration('renewed by another', await until(({ spec }) => spec['holderIdentity'] !== ended));
      await until(({ serverMs, renewedMs }) => serverMs - renewedMs < 4_000);
      await replicas.start(1);
      await replicas.untilReady();
      const killed = await holder();
      await replicas.kill(killed);
      logDuration('renewed after a kill', await until(({ spec }) => spec['holderIdentity'] !== killed));
      await until(({ serverMs, renewedMs }) => serverMs - renewedMs < 4_000);
      for (const { process } of replicas.history)
        expect(process.lines.map(({ msg }) => msg)).not.toContain('switch stood watch');

      // Stop all at once, as when a Deployment is scaled to zero. First wait until the killed replica is forgotten.
      await sleep(17_000);
      const last = replicas.replicas;
      for (const { process } of last) process.signal('SIGTERM');
      const ms = await until((reading) => !isHeld(reading));
      logDuration('emptied by the last of those that ended together', ms);
      expect(ms).toBeLessThan(3_000);
      await Promise.all(last.map(({ process }) => process.exit));
      const awake = last.flatMap(({ process }) => process.lines.filter(({ msg }) => msg === 'switch awake'));
      expect(awake).toHaveLength(1);
    } finally {
      await replicas.close();
    }
  }),
);
