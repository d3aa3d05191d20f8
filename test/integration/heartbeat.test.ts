/** The heartbeat, with a real API server and real processes. It is renewed only while the API server calls lockwarden. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { Namespace } from '../support/kube-client/cluster.ts';
import { startCluster } from './support/cluster.ts';
import { ownNamespace } from './support/replica-set.ts';
import { onAnyPort, startServe, untilCalled, type ServeProcess } from './support/serve-process.ts';
import { logDuration } from './support/timing.ts';

const lease = 'lockwarden-guard';
const leasePath = `/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases/${lease}`;
/** LIMIT: a busy machine takes several times what an idle one does. */
const patience = { timeout: 30_000, interval: 50 };

let controlPlane: ControlPlane;
let client: KubeClient;
let own: Namespace;
let running: ServeProcess[] = [];

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  own = await Namespace.create(client, ownNamespace);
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
  const renewedMs = Date.parse(textAt(spec, 'renewTime'));
  return {
    spec,
    uid: textAt(objectAt(body, 'metadata'), 'uid'),
    renewedMs,
    serverMs: (dateMs ?? 0) + 1_000,
  };
}

const isHeld = ({ spec }: Reading): boolean => textAt(spec, 'holderIdentity') !== '';

/** Waits until the Lease satisfies the predicate, and returns the elapsed milliseconds. */
async function until(predicate: (reading: Reading) => boolean): Promise<number> {
  const begunAt = performance.now();
  await vi.waitFor(async () => expect(predicate(await read())).toBe(true), patience);
  return performance.now() - begunAt;
}

describe('the heartbeat of a standalone process', { timeout: 90_000 }, () => {
  test('is renewed while it runs, in API-server time, whatever its own clock says', async () => {
    // src/runtime/clock.ts reads the wall clock in this way and in no other.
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
    logDuration('heartbeat back', ms);
    expect(ms).toBeLessThan(2_000);
    expect(isHeld(await read())).toBe(true);
  });

  test('is released during a graceful shutdown, which is logged', async () => {
    const process = await start();
    await until(isHeld);
    process.signal('SIGTERM');
    logDuration('heartbeat emptied', await until((reading) => !isHeld(reading)));
    await process.exit;
    const messages = process.lines.map(({ msg }) => msg);
    expect(messages.indexOf('switch awake')).toBeGreaterThan(0);
    expect(messages.indexOf('stopped')).toBeGreaterThan(messages.indexOf('switch awake'));
    const next = await start();
    expect(await next.untilLine('switch stood watch')).toMatchObject({ level: 'info' });
    expect(isHeld(await read())).toBe(true);
  });

  test('is not created if the stand-in is disabled', async () => {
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
