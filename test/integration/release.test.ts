/** `lockwarden release` on a real API server: what it frees and what it leaves alone, with lockwarden and without. */
import { afterAll, beforeAll, describe, expect, inject, test, vi } from 'vitest';

import { findLegacyKind } from '../../src/inspect/cluster/reading/one-lock.ts';
import { runExplainCommand } from '../../src/commands/explain/explain.ts';
import { runReleaseCommand, type ReleaseOptions } from '../../src/commands/release/release.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt } from '../../src/general/json.ts';
import { mergePatch } from '../../src/core/locks/merge-patch.ts';
import { readLock } from '../../src/core/locks/registry.ts';
import { PolicyStore } from '../../src/policy/store.ts';
import { holderChangedLogMessage } from '../../src/webhook/log/record.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { CandidateProcess } from '../../src/sandbox/candidate-process.ts';
import { standInScopeOf } from '../../src/features/stand-in/scope-of-policies.ts';
import { failureOf, microTime, Namespace, withRecord, withSpec } from '../support/kube-client/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate, readHolder, type Candidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { startInProcessServer, type InProcessServer } from './support/in-process-server.ts';
import { untilShared } from './support/shared-lock.ts';
import { installStandIn, ownNamespace } from './support/stand-in.ts';
import { testIo } from '../support/commands/io.ts';

let controlPlane: ControlPlane;
let admin: KubeClient;
let namespace: TestNamespace;
let locks: Namespace;
let server: InProcessServer;
let leader: Candidate;
let next: Candidate;

/** A lease that does not expire while the test runs. */
const longSeconds = 600;
const renewedTimes = () => ({ acquireTime: microTime(-1_500), renewTime: microTime() });
const lockKinds = { lease: 'Lease', configmap: 'ConfigMap', endpoints: 'Endpoints' } as const;

beforeAll(async () => {
  ({ controlPlane, client: admin } = await startCluster());
  const { kubeconfig } = controlPlane;
  namespace = await createTestNamespace(kubeconfig, 'release');
  locks = new Namespace(admin, namespace.name);
  await namespace.serviceAccount('candidate');
  await installStandIn(admin, standInScopeOf(new PolicyStore(ownNamespace), ownNamespace));
  leader = await createCandidate(namespace, 'candidate', 'leader-0');
  next = await createCandidate(namespace, 'candidate', 'next-0');
});

afterAll(async () => {
  for (const each of [leader, next]) each.close();
  admin.close();
  await controlPlane.stop();
});

interface Result {
  readonly exitCode: number;
  readonly text: string;
  readonly errors: string;
}

async function free(lock: string, options: Partial<ReleaseOptions> = {}): Promise<Result> {
  let text = '';
  let errors = '';
  const common = { force: false, dryRun: false, output: 'text', reason: 'it hangs' } as const;
  const place = { kubeconfig: controlPlane.kubeconfig, namespace: namespace.name };
  const exitCode = await runReleaseCommand(
    { lock, ...place, ...common, lockwardenNamespace: ownNamespace, ...options },
    {
      ...testIo(),
      stdout: { write: (part) => (text += part) },
      stderr: { write: (part) => (errors += part) },
      clock: systemClock(),
    },
  );
  return { exitCode, text, errors };
}

test('it works while lockwarden is down, and the stand-in protects the locks', async () => {
  expect(await leader.create('unwatched', longSeconds)).toBeNull();
  await vi.waitFor(async () => {
    const taken = withSpec(await locks.get('leases', 'unwatched'), {
      holderIdentity: 'x',
      renewTime: microTime(),
    });
    const failure = await failureOf(
      admin.request({
        method: 'PUT',
        path: locks.path('leases', 'unwatched'),
        query: { dryRun: 'All' },
        body: taken,
      }),
    );
    expect(failure?.message).toContain('PrematureTakeover');
  }, 30_000);
  expect((await free('lease/unwatched')).exitCode).toBe(3);
  expect((await free('lease/unwatched', { force: true })).exitCode).toBe(0);
  expect(await next.take('unwatched')).toBeNull();
});

describe('with lockwarden', () => {
  beforeAll(async () => {
    server = await startInProcessServer(controlPlane.kubeconfig);
  });

  afterAll(() => server.stop());

  test('a live leader loses its lock only with --force, and other releases are rejected', async () => {
    expect(await leader.create('live', longSeconds)).toBeNull();
    const { kubeconfig } = await namespace.pod('waiting-0', 'candidate');
    const waiting = new CandidateProcess({
      binary: inject('elector'),
      kubeconfig,
      namespace: namespace.name,
      name: 'live',
      identity: 'waiting-0',
    });
    const kept = await free('lease/live');
    expect(kept).toMatchObject({ exitCode: 3, errors: '' });
    expect(kept.text).toContain('holder   `leader-0`');
    expect(kept.text).toMatch(/renewed {2}\d+s ago; its lease is 600 s/);
    expect(kept.text).toContain('not freed: its lease has not expired');
    // Even the administrator is rejected.
    const byHand = await failureOf(
      locks.patch('leases', 'live', 'merge', { spec: { holderIdentity: '' } }, 'lockwarden-release'),
    );
    expect(byHand?.message).toContain('[lockwarden U11 ForeignRelease');
    expect(byHand?.message).toContain(`lockwarden release lease/live -n ${namespace.name} --reason TEXT`);

    const tried = await free('lease/live', { force: true, dryRun: true });
    expect(tried).toMatchObject({ exitCode: 0 });
    expect(await readHolder(locks, 'live')).toBe('leader-0');

    // The candidate would otherwise take the lock before the test has read the released record.
    await waiting.untilFollowing('leader-0');
    waiting.pause();
    const freed = await free('lease/live', { force: true, output: 'json' });
    expect(freed.exitCode).toBe(0);
    expect(freed.errors).toContain('[lockwarden U11 ForeignRelease');
    expect(JSON.parse(freed.text)).toMatchObject({
      outcome: 'Released',
      why: null,
      reason: 'it hangs',
      force: true,
      dryRun: false,
      was: { holder: 'leader-0', pod: { name: 'leader-0' }, lease: 'live', leaseDurationMs: 600_000 },
    });
    expect(objectAt(await locks.get('leases', 'live'), 'spec')).toMatchObject({
      holderIdentity: '',
      leaseDurationSeconds: 1,
      leaseTransitions: 0,
    });
    // This unmodified client-go candidate would otherwise have waited for ten minutes.
    waiting.resume();
    await waiting.until('started-leading');
    await waiting.kill();
  });

  test('the log and an Event say who freed it, and why', async () => {
    const { user } = JSON.parse((await free('lease/live', { output: 'json' })).text) as { user: string };
    await vi.waitFor(() =>
      expect(
        server.lines().filter(({ msg, name }) => msg === holderChangedLogMessage && name === 'live'),
      ).toContainEqual(
        expect.objectContaining({
          holder: 'leader-0',
          newHolder: null,
          requester: user,
          releaseReason: 'it hangs',
        }),
      ),
    );
    const { body } = await admin.request({
      method: 'GET',
      path: `/api/v1/namespaces/${namespace.name}/events`,
      query: { fieldSelector: 'involvedObject.name=live,reason=LockReleased' },
    });
    expect(listAt(body, 'items')).toMatchObject([
      { message: `${user} freed it by hand: it hangs (it was held by leader-0)` },
    ]);
  });

  test('a lock whose holder’s process has ended is freed without --force, long before its lease expires', async () => {
    const dead = await createCandidate(namespace, 'candidate', 'dead-0');
    expect(await dead.create('orphan', longSeconds)).toBeNull();
    // The pod was never scheduled, so no process can outlive it.
    await namespace.admin.core.deleteNamespacedPod({
      namespace: namespace.name,
      name: 'dead-0',
      gracePeriodSeconds: 0,
    });
    await vi.waitFor(
      async () => expect((await free('lease/orphan', { dryRun: true })).text).toContain('process  has ended'),
      20_000,
    );
    expect(await free('lease/orphan')).toMatchObject({ exitCode: 0, errors: '' });
    expect(await next.take('orphan')).toBeNull();
    dead.close();
  });

  test('a lock that a non-holder deleted stays protected, and `explain` does not call it free', async () => {
    expect(await leader.create('deleted', longSeconds)).toBeNull();
    await untilShared(admin, { kind: 'Lease', namespace: namespace.name, name: 'deleted' });
    await next.locks.delete('leases', 'deleted');
    expect((await next.create('deleted', 15))?.message).toContain('[lockwarden C3 PrematureRecreation');
    await vi.waitFor(async () => {
      const io = testIo();
      const about = { lock: 'lease/deleted', namespace: namespace.name, output: 'table' } as const;
      const { kubeconfig } = controlPlane;
      await runExplainCommand({ ...about, kubeconfig, lockwardenNamespace: ownNamespace }, io);
      expect(io.text).toContain('Acquiring it now would be rejected');
    }, 10_000);
  });

  test.each([
    ['lease', 'leases'],
    ['configmap', 'configmaps'],
    ['endpoints', 'endpoints'],
  ] as const)('--force ends the lockout after a stranger has deleted a %s', async (kind, resource) => {
    const name = `gone-${kind}`;
    const heldBy = (holderIdentity: string) => {
      const spec = { holderIdentity, leaseDurationSeconds: longSeconds, ...renewedTimes() };
      return kind === 'lease' ? { spec } : withRecord({}, JSON.stringify(spec));
    };
    const take = () => failureOf(next.locks.post(resource, name, heldBy('next-0')));
    await leader.locks.post(resource, name, heldBy('leader-0'));
    await untilShared(admin, { kind: lockKinds[kind], namespace: namespace.name, name });
    await locks.delete(resource, name);
    expect((await take())?.message).toMatch(/was deleted by `.+` while held.*waiting is right/);

    await expect(free(`${kind}/${name}-typo`, { force: true })).rejects.toThrow('check the name');
    const unforced = await free(`${kind}/${name}`);
    expect(unforced.exitCode).toBe(3);
    expect(unforced.text).toContain('lockwarden keeps it for its last holder');
    expect((await free(`${kind}/${name}`, { force: true, dryRun: true })).exitCode).toBe(0);
    expect((await take())?.message).toContain('PrematureRecreation');

    expect((await free(`${kind}/${name}`, { force: true, holder: 'another-0' })).exitCode).toBe(3);
    const freed = await free(`${kind}/${name}`, { force: true, holder: 'leader-0' });
    expect(freed.exitCode).toBe(0);
    expect(freed.text).toContain(
      'may take the lock back. To prevent that, delete its pod: `kubectl delete pod leader-0',
    );
    const { metadata } = await locks.get(resource, name);
    const body = mergePatch({ metadata }, heldBy('next-0'));
    await next.locks.client.request({ method: 'PUT', path: locks.path(resource, name), body });
  });

  test('the deleter of a Java client’s Lease is warned, and --force then leaves no holder in it', async () => {
    const spec = { holderIdentity: 'leader-0', leaseDurationSeconds: longSeconds, ...renewedTimes() };
    await leader.locks.post('leases', 'java', { spec: { leaseTransitions: 0 } });
    await leader.locks.patch('leases', 'java', 'merge', { spec }, 'Kubernetes Java Client');
    await untilShared(admin, { kind: 'Lease', namespace: namespace.name, name: 'java' });
    const { warnings } = await admin.request({ method: 'DELETE', path: locks.path('leases', 'java') });
    expect(warnings).toEqual([expect.stringContaining('for a new leader: kubectl delete pod leader-0')]);
    const { exitCode, errors } = await free('lease/java', { force: true });
    expect([exitCode, errors.includes('Java')]).toEqual([0, false]);
    expect(objectAt(await locks.get('leases', 'java'), 'spec')).not.toHaveProperty('holderIdentity');
  });

  test('`explain` finds the older lock that the holder of a Lease holds too', async () => {
    const spec = { holderIdentity: 'both-0', leaseDurationSeconds: longSeconds, renewTime: microTime() };
    const lock = { kind: 'Lease', namespace: namespace.name, name: 'dual' } as const;
    const state = readLock('Lease', await locks.post('leases', 'dual', { spec }));
    const holding = (holderIdentity: string) => withRecord({}, JSON.stringify({ ...spec, holderIdentity }));
    await locks.post('configmaps', 'dual', holding('another-0'));
    expect(await findLegacyKind(admin, lock, state)).toBeNull();
    await locks.post('endpoints', 'dual', holding('both-0'));
    expect(await findLegacyKind(admin, lock, state)).toBe('Endpoints');
  });

  test('an expired lock is freed without --force', async () => {
    const spec = {
      holderIdentity: 'gone-0',
      leaseDurationSeconds: 1,
      renewTime: microTime(),
      leaseTransitions: 7,
    };
    await leader.locks.post('leases', 'expired', { spec });
    await vi.waitFor(
      async () => expect((await free('lease/expired', { dryRun: true })).exitCode).toBe(0),
      10_000,
    );
    expect(await free('lease/expired')).toMatchObject({ exitCode: 0, errors: '' });
    expect(objectAt(await locks.get('leases', 'expired'), 'spec')).toMatchObject({ leaseTransitions: 7 });
    expect((await free('lease/expired')).text).toContain('nobody holds');
  });

  test.concurrent.each([
    ['empty', '', false],
    ['bad-time', '{"holderIdentity":"","leaseDurationSeconds":1,"renewTime":"now"}', false],
    ['no-json', '{', true],
  ])('an edit that spoils a free lock gets a warning, and is repaired: %s', async (name, text, force) => {
    await leader.locks.post('configmaps', name, withRecord({}, '{}'));
    const body = withRecord(await locks.get('configmaps', name), text);
    const { warnings } = await admin.request({ method: 'PUT', path: locks.path('configmaps', name), body });
    expect(warnings).toEqual([expect.stringContaining('U17 UnreadableRecord')]);
    if (force) await expect(free(`cm/${name}`)).rejects.toThrow('--force repairs it');
    expect(await free(`cm/${name}`, { force })).toMatchObject({ exitCode: 0, errors: '' });
    expect(readLock('ConfigMap', await locks.get('configmaps', name)).reading).toMatchObject({
      record: { holder: null, renewTime: { at: expect.any(Number) as number } },
    });
  });

  test('locks in annotations are freed as well', async () => {
    const record = { holderIdentity: 'old-0', leaseDurationSeconds: 600, leaderTransitions: 3 };
    const renewed = { ...record, acquireTime: microTime(), renewTime: microTime() };
    await leader.locks.post(
      'configmaps',
      'legacy',
      withRecord({ data: { kept: 'yes' } }, JSON.stringify(renewed)),
    );
    expect((await free('cm/legacy')).exitCode).toBe(3);
    expect((await free('cm/legacy', { force: true })).exitCode).toBe(0);
    const object = await locks.get('configmaps', 'legacy');
    expect(object['data']).toEqual({ kept: 'yes' });
    const { annotations } = objectAt(object, 'metadata') as { annotations: Record<string, string> };
    expect(JSON.parse(annotations['control-plane.alpha.kubernetes.io/leader'] ?? '')).toMatchObject({
      holderIdentity: '',
      leaseDurationSeconds: 1,
      leaderTransitions: 3,
    });
  });
});
