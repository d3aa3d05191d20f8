import { describe, expect, it } from 'vitest';
import { type PodState } from '../objects.ts';
import { t0 } from '../../../../support/inspect/leases.ts';
import { metricOf } from '../../../../support/webhook/replica-context.ts';
import { World } from './world.ts';

describe('the incident recorder', () => {
  it('makes no request and reports nothing while leaders renew', async () => {
    const world = await new World().lead();
    await world.pass(300);
    expect([world.requests, world.lines]).toEqual([[], []]);
  });

  it.each([
    ['the next revision', 'app-5c9f7b6d48-ddddd', 0, 'LockAbandoned', /abandoned.*newer instead/],
    ['another shard', 'app-7d4b9c8f6d-ccccc', 1, 'LeaderLost', /no leader/],
  ])(
    'tells an abandoned lock from an outage if %s holds a newer one',
    async (_, next, count, reason, note) => {
      const old = 'app-7d4b9c8f6d-bbbbb';
      const world = await new World().lead(old);
      world.created.set('newer', 8);
      await world.lead(next, 'newer');
      world.pod(old, { deleted: 15, ended: { at: 17, exitCode: 143 } });
      world.renewing.delete('orders');
      await world.pass(60);
      expect(world.recorder.leaderless).toBe(count);
      expect(world.events).toMatchObject([{ reason, note: expect.stringMatching(note) as string }]);
      expect(world.events[0]?.note.includes('deadHolder')).toBe(count > 0);
    },
  );

  it('reports a release once, without a request', async () => {
    const world = await new World().lead();
    world.write('orders', '');
    await world.failOver('b', 1);
    expect([world.causes, world.requests]).toEqual([['Released'], []]);
    expect(world.events).toMatchObject([{ type: 'Normal', reason: 'LeaderHandedOver' }]);
  });

  it.each<[string, PodState]>([
    ['Crashed', { ended: { at: 9, exitCode: 2 } }],
    ['OutOfMemory', { ended: { at: 9, exitCode: 137, reason: 'OOMKilled' } }],
    ['PodDeleted', { deleted: 7, ended: { at: 9, exitCode: 143 } }],
    ['HolderStalled', {}],
    // The container ended at the renew deadline, so it has not crashed.
    ['Unknown', { ended: { at: 20, exitCode: 1 } }],
  ])('writes one line, one Event and one count for %s', async (cause, state) => {
    const world = await new World().lead();
    world.pod('a', state);
    await world.failOver();
    expect(world.lines).toMatchObject([{ msg: 'lock lost its leader', lock: 'lease/team/orders', cause }]);
    expect(world.events).toMatchObject([
      { type: 'Warning', regarding: { name: 'orders', uid: 'uid-orders' } },
    ]);
    expect(await metricOf(world.context, `incidents_total{cause="${cause}"}`)).toBe(1);
  });

  it.each([
    ['another program', 'thief', 'Warn', 'Other'],
    ['another pod of its program', 'manager', 'Warn', 'ForeignRelease'],
  ])('does not call it a handover if %s empties the lock', async (_, manager, enforcement, reason) => {
    const world = await new World().lead();
    world.admit(reason, enforcement);
    world.renewing.clear();
    await world.pass(1);
    world.write('orders', '', { manager });
    await world.failOver('b', 2);
    expect(world.causes).toEqual(['TakenEarly']);
    expect(JSON.stringify(world.lines).includes('Stop ops/janitor from releasing')).toBe(reason !== 'Other');
  });

  it.each([
    [['LockDeleted'], 'b'],
    [[], 'a'],
  ])('reports %j if a stranger deletes the live lock, and %s creates it', async (causes, holder) => {
    const world = await new World().lead();
    world.admit('LiveLockDeleted', 'Audit');
    world.context.memories.deleted(
      { kind: 'Lease', namespace: 'team', name: 'orders' },
      null,
      world.context.clock.monotonicMs(),
    );
    await world.failOver(holder, 2);
    expect(world.causes).toEqual(causes);
    expect(JSON.stringify(world.lines).includes('ops/janitor deleted the lock')).toBe(causes.length > 0);
  });

  it('calls it a handover if the holder has renewed since a foreign release that was not stored', async () => {
    const world = await new World().lead();
    world.admit('ForeignRelease', 'Warn');
    await world.pass(2);
    world.renewing.clear();
    world.write('orders', '');
    await world.failOver('b', 2);
    expect(world.causes).toEqual(['Released']);
  });

  it('does not call it a stall if the clock of the node dates a restart before the last renewal', async () => {
    const world = await new World().lead();
    world.pod('a', { ended: { at: 6, exitCode: 137 } });
    await world.failOver();
    expect(world.causes).toEqual(['Unknown']);
  });

  it.each([4, 6])(
    'finds a stall with a lease of %i s in a cluster where nothing else is written',
    async (lease) => {
      const world = await Object.assign(new World(), { lease }).lead();
      await world.failOver('b', lease + 1);
      expect(world.causes).toEqual(['HolderStalled']);
    },
  );

  it('gives the Event of an incident the same name on each replica', async () => {
    const worlds = [await new World().lead(), await new World().lead()];
    for (const world of worlds) await world.failOver();
    const [first, second] = worlds.map(({ events }) => events[0]?.id);
    expect([first, first?.length]).toEqual([second, 16]);
  });

  it('waits for the node before it blames a pod that seems to run', async () => {
    const world = await new World().lead();
    world.nodeSilentSince = 5;
    await world.failOver();
    expect(world.causes).toEqual(['NodeLost']);
  });

  it('finds the static pods of the control plane', async () => {
    const world = await new World().lead('node-1_0b7f', 'kube-system/kube-scheduler');
    world.pod('kube-scheduler-node-1', { ended: { at: 9, exitCode: 137 } }, 'kube-system');
    world.renewing.clear();
    await world.pass(45);
    expect(world.causes).toEqual(['Crashed']);
  });

  it('does not take the name of a node for that of a pod', async () => {
    const world = await new World().lead('worker-1', 'kube-system/address');
    world.renewing.clear();
    await world.pass(90);
    expect(world.lines).toHaveLength(1);
    expect(JSON.stringify([world.lines, world.events])).not.toContain('kube-system/worker-1');
  });

  it('counts a lock that nobody takes, until somebody does', async () => {
    const world = await new World().lead();
    await world.pass(600);
    world.write('orders', '');
    world.renewing.clear();
    await world.pass(30);
    expect([world.causes, world.recorder.leaderless]).toEqual([['NoCandidate'], 1]);
    await world.lead('b');
    expect([world.lines.at(-1)?.msg, world.recorder.leaderless]).toEqual(['lock has a leader again', 0]);
  });

  it('does not count a lock that was released after a short time, because it may be a mutex', async () => {
    const world = await new World().lead();
    world.write('orders', '');
    world.renewing.clear();
    await world.pass(30);
    expect([world.recorder.leaderless, world.causes]).toEqual([0, ['Released']]);
  });

  it.each([
    ['no pod is left', null, 0, 'Normal'],
    ['only another workload has a pod', 'other-7d4b9c8f6d-ccccc', 0, 'Normal'],
    ['a new pod does not take it', 'app-5c9f7b6d48-ddddd', 1, 'Warning'],
  ])('counts the lock of a deleted pod only if somebody wants it: %s', async (_, pod, count, type) => {
    const old = 'app-7d4b9c8f6d-bbbbb';
    const world = await new World().lead(old);
    world.pod(old, { deleted: 7, ended: { at: 9, exitCode: 0 } });
    if (pod !== null) world.pod(pod, {});
    world.renewing.clear();
    await world.pass(60);
    expect([world.recorder.leaderless, world.events.map((each) => each.type)]).toEqual([count, [type]]);
  });

  it('stops counting an outage once its program is removed', async () => {
    const world = await new World().lead();
    world.renewing.clear();
    await world.pass(300);
    expect(world.recorder.leaderless).toBe(1);
    world.objects.delete('/api/v1/namespaces/team/pods/a');
    await world.pass(125);
    expect([world.recorder.leaderless, world.lines.length]).toEqual([0, 1]);
  });

  describe('with a lock whose workload has lost its last pod', () => {
    const next = 'app-5c9f7b6d48-ddddd';

    async function abandon(isReleased = false): Promise<World> {
      const old = 'app-7d4b9c8f6d-bbbbb';
      const world = await new World().lead(old);
      world.pod(old, { deleted: 7, ended: { at: 9, exitCode: 0 } });
      if (isReleased) world.write('orders', '');
      world.renewing.clear();
      await world.pass(300);
      expect(world.recorder.leaderless).toBe(0);
      return world;
    }

    it.each([false, true])(
      'counts it once a pod comes and does not take it (released: %s)',
      async (isReleased) => {
        const world = await abandon(isReleased);
        world.pod(next, {});
        await world.pass(125);
        expect(world.recorder.leaderless).toBe(1);
        await world.lead(next);
        expect(world.recorder.leaderless).toBe(0);
      },
    );

    it('counts it as soon as it rejects a candidate, and until that has stopped', async () => {
      const world = await abandon();
      world.rejectCandidate();
      expect(world.recorder.leaderless).toBe(1);
      await world.pass(250);
      expect(world.recorder.leaderless).toBe(1);
      await world.pass(250);
      expect(world.recorder.leaderless).toBe(0);
    });

    it('does not call it abandoned while another replica rejects its candidates', async () => {
      const old = 'app-7d4b9c8f6d-bbbbb';
      const world = await new World().lead(old);
      world.pod(old, { deleted: 7, ended: { at: 9, exitCode: 0 } });
      world.renewing.clear();
      const lockout = {
        lock: 'lease/team/orders',
        requester: 'r',
        reason: '',
        policy: '',
        refusedAtMs: t0 + 25_000,
      };
      const data = { other: JSON.stringify([lockout]) };
      world.objects.set('/api/v1/namespaces/own/configmaps/lockwarden-lockouts', { data });
      await world.pass(90);
      expect([world.recorder.leaderless, world.events.map(({ reason }) => reason)]).toEqual([
        1,
        ['LeaderLost'],
      ]);
    });

    it('does not count it because the pods cannot be read', async () => {
      const world = await abandon();
      world.isOverloaded = true;
      await world.pass(300);
      expect(world.recorder.leaderless).toBe(0);
    });

    it('stops reading pods once it has a leader', async () => {
      const world = await (await abandon()).lead(next);
      world.requests.length = 0;
      await world.pass(300);
      expect([world.recorder.leaderless, world.requests]).toEqual([0, []]);
    });
  });

  it('blames its own rejections, and not the candidates, for a lock that stays free', async () => {
    const world = await new World().lead();
    world.write('orders', '');
    world.renewing.clear();
    const seen = new Date(t0 + 10_000).toISOString();
    const lock = { lockKind: 'Lease', namespace: 'team', name: 'orders', holder: null, wouldBeHolder: 'b' };
    world.recorder.refused({
      ...lock,
      requester: 'jane',
      enforcement: 'Deny',
      reason: 'CandidateNotAllowed',
      dryRun: false,
      firstSeen: seen,
      lastSeen: seen,
    });
    await world.pass(30);
    expect(world.causes).toEqual(['BlockedByAdmission']);
  });

  it('reports a pause within the lease only if the process was restarted in it', async () => {
    const kept = await new World().lead();
    const restarted = await new World().lead();
    restarted.pod('a', { ended: { at: 9, exitCode: 2 } });
    for (const world of [kept, restarted]) await world.failOver('a', 11);
    expect([kept.causes, restarted.causes]).toEqual([[], ['Crashed']]);
  });

  it.each([
    ['lags', false, true],
    ['is cut off, and replays what it has missed', true, true],
    ['is cut off, and lists again', true, false],
  ])('blames no healthy leader if its own watch %s', async (_, isAway, replays) => {
    const world = await new World().lead();
    const missed: (() => void)[] = [];
    Object.assign(world, { lagging: missed, isAway });
    await world.pass(120);
    Object.assign(world, { lagging: null, isAway: false });
    if (replays) for (const show of missed) show();
    else world.write('orders', 'a', { isLive: false });
    await world.pass(60);
    expect([world.lines, world.recorder.leaderless]).toEqual([[], 0]);
  });

  it('pauses its looks while the API server is overloaded, and reports the losses afterwards', async () => {
    const world = new World();
    for (let index = 0; index < 20; index += 1) {
      world.renewing.set(`lock-${index}`, `pod-${index}`);
      world.pod(`pod-${index}`, {});
    }
    await world.pass(8);
    world.renewing.clear();
    world.isOverloaded = true;
    await world.pass(120);
    // At most ten rounds of eight, where the rate limit alone would allow 550.
    expect(world.requests.filter((path) => path.endsWith('/team/leases')).length).toBeLessThanOrEqual(80);
    expect(world.lines).toEqual([]);
    world.isOverloaded = false;
    await world.pass(90);
    expect(world.recorder.leaderless).toBe(20);
  });

  it('reads a lock only once a minute if its watch keeps lagging', async () => {
    const world = await new World().lead();
    world.lagging = [];
    await world.pass(60);
    world.requests.length = 0;
    await world.pass(120);
    expect(world.requests.filter((path) => path.endsWith('/team/leases'))).toHaveLength(2);
  });

  it('blames no healthy leader if the clock of the API server jumps', async () => {
    const world = await new World().lead();
    world.write('orders', 'a', { stampOffset: 60 });
    await world.pass(1);
    world.write('orders', 'a', { stampOffset: 120 });
    await world.pass(60);
    expect(world.lines).toEqual([]);
  });

  it('cuts identities of any length before it logs them', async () => {
    const world = await new World().lead('a'.repeat(60_000));
    await world.failOver('b'.repeat(60_000));
    expect(world.lines).toHaveLength(1);
    expect(JSON.stringify([world.lines, world.events]).length).toBeLessThan(8_000);
  });

  it('ignores a Lease that is never renewed', async () => {
    const world = new World();
    world.write('cooldown', 'a');
    await world.pass(120);
    expect([world.lines, world.requests]).toEqual([[], []]);
  });

  it('counts every lock that an outage costs, with a bounded number of requests, lines and Events', async () => {
    const world = new World();
    const names = Array.from({ length: 2_000 }, (_, index) => `lock-${index}`);
    for (const name of names) world.renewing.set(name, `${name}-a`);
    await world.pass(6);
    world.renewing.clear();
    world.isAway = true;
    await world.pass(40);
    expect(world.requests.length).toBeLessThanOrEqual(40);
    world.isAway = false;
    for (const name of names) world.write(name, `${name}-b`);
    await world.pass(14);
    expect(await metricOf(world.context, 'incidents_total{cause="ControlPlaneUnavailable"}')).toBe(2_000);
    expect(world.requests.length).toBeLessThan(200);
    expect(world.lines.length).toBeLessThan(1_050);
    expect(world.events.length).toBeLessThan(110);
  });
});
