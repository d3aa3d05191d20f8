/** `lockwarden preflight` on a real cluster with client-go's electors and one theft. The watch and the audit log give the same result. */
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import {
  runPreflightCommand,
  type PreflightOptions,
} from '../../../../src/extras/preflight/preflight/preflight.ts';
import { Applier } from '../../support/manifests.ts';
import { systemClock } from '../../../../src/runtime/clock.ts';
import type { KubeClient } from '../../../../src/kube-client/client.ts';
import type { PreflightLock } from '../../../../src/extras/preflight/preflight/lock-report.ts';
import type { PreflightReport } from '../../../../src/extras/preflight/preflight/preflight-report.ts';
import type { ControlPlane } from '../../../support/audited-plane.ts';
import { microTime, withRecord, withSpec } from '../../../support/kube-client/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../../../support/identities.ts';
import { createCandidate, type Candidate } from '../../support/candidate.ts';
import { startCluster } from '../../support/cluster.ts';
import { ElectorGroup } from '../../support/pod-elector.ts';
import { testIo } from '../../../support/commands/io.ts';

/** A running preflight. `end()` stops it and returns its report. */
interface RunningPreflight {
  readonly done: Promise<number>;
  /** Resolves once it has found a lock, and so watches for the next writes. */
  untilWatching(): Promise<void>;
  /** Resolves once its watch has shown all earlier writes to this kind of lock. */
  untilCaughtUp(plural: 'leases' | 'configmaps'): Promise<void>;
  end(): Promise<{ readonly exitCode: number; readonly report: PreflightReport }>;
}

let controlPlane: ControlPlane;
let admin: KubeClient;
let namespace: TestNamespace;
let rogue: Candidate;
/** Kubeconfig of a pod that may only read the locks of its namespace. */
let reader: string;
let electors: ElectorGroup;

beforeAll(async () => {
  ({ controlPlane, client: admin } = await startCluster({ audit: true }));
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'preflight');
  electors = new ElectorGroup(namespace);
  await namespace.serviceAccount('candidate');
  const verbs = ['get', 'list', 'watch'];
  await namespace.serviceAccount('reader', [
    { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs },
    { apiGroups: [''], resources: ['endpoints'], verbs },
  ]);
  rogue = await createCandidate(namespace, 'candidate', 'rogue');
  reader = (await namespace.pod('reader', 'reader')).kubeconfig;
});

afterEach(() => electors.killAll());

afterAll(async () => {
  rogue.close();
  admin.close();
  await controlPlane.stop();
});

const common: PreflightOptions = { for: '10m', output: 'json', lockwardenNamespace: 'lockwarden-system' };

function startPreflight(options: Partial<PreflightOptions>): RunningPreflight {
  const stopped = Promise.withResolvers<undefined>();
  let text = '';
  let progress = '';
  const io = testIo({
    stdout: { write: (part: string) => (text += part) },
    stderr: { isTTY: true, write: (part: string) => (progress += part) },
    stdin: () => {
      throw new Error('nobody reads standard input');
    },
    env: {},
    clock: systemClock(),
    sleep: () => stopped.promise,
    interrupted: () => stopped.promise,
  });
  const done = runPreflightCommand({ ...common, ...options }, io);
  done.catch(() => undefined);
  return {
    done,
    untilWatching: async () => {
      await expect.poll(() => progress, { timeout: 20_000 }).toMatch(/looking at locks: .* [1-9]\d* locks/);
    },
    // A watch keeps the order of writes, so a new lock is counted after them.
    untilCaughtUp: async (plural) => {
      const counted = (): number => Number([...progress.matchAll(/(\d+) locks/g)].at(-1)?.[1]);
      const shown = progress.length;
      await expect.poll(() => progress.length, { timeout: 20_000 }).toBeGreaterThan(shown);
      const before = counted();
      await rogue.locks.post(
        plural,
        `marker-${randomUUID()}`,
        plural === 'leases' ? {} : withRecord({}, '{}'),
      );
      await expect.poll(counted, { timeout: 20_000 }).toBeGreaterThan(before);
    },
    end: async () => {
      stopped.resolve(undefined);
      const exitCode = await done;
      return { exitCode, report: JSON.parse(text) as PreflightReport };
    },
  };
}

function lockOf({ locks }: PreflightReport, name: string, kind = 'Lease'): PreflightLock {
  const found = locks.find(
    (lock) => lock.namespace === namespace.name && lock.name === name && lock.kind === kind,
  );
  if (found === undefined) throw new Error(`the report has no ${kind} ${name}`);
  return found;
}

/** Waits until the lock has been renewed `times` times. */
async function untilRenewedTimes(lock: string, times: number): Promise<void> {
  const seen = new Set<unknown>();
  await expect
    .poll(
      async () => {
        const { spec } = (await rogue.locks.get('leases', lock)) as { spec: { renewTime?: unknown } };
        seen.add(spec.renewTime);
        return seen.size;
      },
      { timeout: 20_000, interval: 50 },
    )
    .toBeGreaterThan(times);
}

describe('a well-behaved election', () =>
  test('would have no write denied, including the takeover after a crash', async () => {
    const first = await electors.start('normal', 'normal-0');
    await first.until('started-leading');
    const second = await electors.start('normal', 'normal-1');
    await second.untilFollowing('normal-0');
    const running = startPreflight({ kubeconfig: controlPlane.kubeconfig, namespace: namespace.name });
    await running.untilWatching();
    await untilRenewedTimes('normal', 4);
    await first.kill();
    await second.until('started-leading');
    await untilRenewedTimes('normal', 4);
    const { exitCode, report } = await running.end();

    expect(exitCode).toBe(0);
    expect(report.conclusion).toMatchObject({ startWith: 'defaults', denied: 0, holderChanges: 1 });
    const lock = lockOf(report, 'normal');
    expect(lock).toMatchObject({ holder: 'normal-1', guarded: true, leaseDurationMs: 3_000, unseen: 0 });
    expect(lock.client?.name).toBe('client-go');
    expect(lock.renewals).toBeGreaterThan(5);
    expect(lock.renewedEveryMs).toBeGreaterThan(150);
    expect(lock.renewedEveryMs).toBeLessThan(1_000);
    expect(lock.calls).toMatchObject({ asked: 0 });
    // One machine, one clock.
    expect(lock.clockOffsetMs!.min).toBeLessThanOrEqual(50);
    expect(lock.clockOffsetMs!.max).toBeGreaterThanOrEqual(-50);
    expect(lock.offences).toEqual([]);

    const read = await startPreflight({
      auditLog: [controlPlane.auditLog ?? ''],
      namespace: namespace.name,
    }).end();
    expect(read.exitCode).toBe(0);
    expect(lockOf(read.report, 'normal')).toMatchObject({
      holder: 'normal-1',
      holderChanges: 1,
      offences: [],
    });
  }));

describe('a rogue that takes a lock', () => {
  test('would be denied, according to both the watch and the audit log', async () => {
    const leader = await electors.start('stolen', 'stolen-0');
    await leader.until('started-leading');
    const running = startPreflight({ kubeconfig: controlPlane.kubeconfig });
    await running.untilWatching();
    await untilRenewedTimes('stolen', 4);
    await rogue.locks.patch(
      'leases',
      'stolen',
      'merge',
      { spec: { holderIdentity: 'rogue' } },
      'kubectl-patch',
    );
    await running.untilCaughtUp('leases');
    const { exitCode, report } = await running.end();

    expect(exitCode).toBe(3);
    const denied = { enforcement: 'Deny', rule: 'U15', reason: 'PrematureTakeover', count: 1 };
    const watched = lockOf(report, 'stolen');
    expect(watched.offences).toContainEqual(
      expect.objectContaining({ ...denied, by: ['field manager kubectl-patch'] }),
    );
    expect(watched.denied).toBe(1);
    expect(report.conclusion).toMatchObject({ startWith: 'audit-only', denied: 1, deniedLocks: 1 });
    expect(report.suggestedPolicies).toBe('');
    expect(report.withoutPolicy.join()).toContain('No policy for an unknown writer');
    expect(report.limits.join()).toContain('not who wrote it');

    const read = await startPreflight({
      auditLog: [controlPlane.auditLog ?? ''],
      namespace: namespace.name,
    }).end();
    expect(read.exitCode).toBe(3);
    const recorded = lockOf(read.report, 'stolen');
    const by = [`${rogue.user} (pod rogue)`];
    expect(recorded.offences).toContainEqual(expect.objectContaining({ ...denied, by }));
    expect(recorded.agents.join()).toMatch(/kubernetes\//);
    expect(recorded).toMatchObject({ denied: 1, unseen: 0, unjudged: 0 });
  });

  test('would be denied in an audit-only cluster too', async () => {
    const metadata = { name: 'audit-only', labels: { 'lockwarden.dev/enforcement': 'Audit' } };
    await new Applier(admin).apply({ apiVersion: 'v1', kind: 'Namespace', metadata });
    const spec = { holderIdentity: 'a', leaseDurationSeconds: 600, renewTime: microTime() };
    await rogue.locks.post('leases', 'audited', { spec });
    const running = startPreflight({
      kubeconfig: controlPlane.kubeconfig,
      lockwardenNamespace: metadata.name,
    });
    await running.untilWatching();
    await running.untilCaughtUp('leases');
    await rogue.locks.patch('leases', 'audited', 'merge', { spec: { holderIdentity: 'b' } }, 'kubectl-patch');
    await running.untilCaughtUp('leases');
    const { exitCode, report } = await running.end();
    expect([exitCode, lockOf(report, 'audited').denied]).toEqual([3, 1]);
  });

  test('is also detected in a ConfigMap, of which only the metadata is read', async () => {
    const record = (holder: string, ms: number): string =>
      JSON.stringify({
        holderIdentity: holder,
        leaseDurationSeconds: 15,
        acquireTime: `${new Date(ms).toISOString().slice(0, 19)}Z`,
        renewTime: `${new Date(ms).toISOString().slice(0, 19)}Z`,
        leaderTransitions: 0,
      });
    const { locks } = rogue;
    const holder = await createCandidate(namespace, 'candidate', 'a-0');
    onTestFinished(() => holder.close());
    await holder.locks.post(
      'configmaps',
      'legacy',
      withRecord({ data: { secret: 'x' } }, record('a-0', Date.now())),
    );
    const running = startPreflight({ kubeconfig: controlPlane.kubeconfig, namespace: namespace.name });
    await running.untilWatching();
    await holder.locks.put('configmaps', 'legacy', (object) =>
      withRecord(object, record('a-0', Date.now() + 1_000)),
    );
    await locks.put('configmaps', 'legacy', (object) =>
      withRecord(object, record('thief', Date.now() + 2_000)),
    );
    await running.untilCaughtUp('configmaps');
    const audited = await startPreflight({
      auditLog: [controlPlane.auditLog ?? ''],
      namespace: namespace.name,
    }).end();
    expect(lockOf(audited.report, 'legacy', 'ConfigMap')).toMatchObject({ denied: 1 });
    const { report } = await running.end();
    expect(lockOf(report, 'legacy', 'ConfigMap')).toMatchObject({ holder: 'thief', denied: 1, unseen: 0 });
    expect(JSON.stringify(report)).not.toContain('secret');
  });
});

describe('a client whose clock is behind by more than its lease', () =>
  test('is reported before it has to take a lock', async () => {
    const { locks } = rogue;
    const renewTime = (): string => microTime(-5 * 3_600_000);
    const spec = { holderIdentity: 'rogue', leaseDurationSeconds: 15, acquireTime: renewTime() };
    await locks.post('leases', 'slow', { spec: { ...spec, renewTime: renewTime() } });
    const running = startPreflight({ kubeconfig: controlPlane.kubeconfig, namespace: namespace.name });
    await running.untilWatching();
    for (let count = 0; count < 3; count += 1)
      await locks.put('leases', 'slow', (object) => withSpec(object, { renewTime: renewTime() }));
    await running.untilCaughtUp('leases');
    const read = await startPreflight({
      auditLog: [controlPlane.auditLog ?? ''],
      namespace: namespace.name,
    }).end();
    for (const { report } of [await running.end(), read]) {
      const lock = lockOf(report, 'slow');
      expect(lock).toMatchObject({ nextTakeoverDenied: true });
      expect(lock.remarks.join()).toMatch(/behind the API server’s.* denied \(S1 StaleRenewTime\)/);
    }
  }));

describe('a user with limited permissions', () => {
  test('gets a partial report that names the missing permissions', async () => {
    const leader = await electors.start('readable', 'readable-0');
    await leader.until('started-leading');
    const running = startPreflight({ kubeconfig: reader, namespace: namespace.name });
    await running.untilWatching();
    await untilRenewedTimes('readable', 6);
    const { exitCode, report } = await running.end();
    expect(report.source).toMatchObject({ kind: 'watch', kinds: ['Lease', 'Endpoints'] });
    expect(exitCode).toBe(0);
    expect(lockOf(report, 'readable').renewals).toBeGreaterThan(2);
    const limits = report.limits.join('\n');
    expect(limits).toMatch(/ConfigMaps are left out: .* may not list configmaps in the namespace/);
    expect(limits).toMatch(/what policies say is not complete: .* may not list namespaces/);
  });

  test('gets an error if no lock can be read', async () => {
    const running = startPreflight({ kubeconfig: reader, namespace: 'default' });
    await expect(running.done).rejects.toMatchObject({ kind: 'forbidden' });
  });
});
