/** `lockwarden release` as it is called: what it writes, over what, as whom, and when it leaves a lock alone. */
import { describe, expect, it, vi } from 'vitest';
import { buildCommandTree } from '../../../../src/commands/program.ts';
import { runReleaseCommand, type ReleaseOptions } from '../../../../src/commands/release/release.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { objectAt, type JsonObject } from '../../../../src/general/json.ts';
import { mergePatch } from '../../../../src/core/locks/merge-patch.ts';
import { messageOf } from '../../../../src/runtime/errors.ts';
import { failure, type Asked } from '../../../support/kube-client/fake-api-server.ts';
import { lease, orders, type Written } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { resultOf, type Result } from '../../../support/commands/io.ts';

const live: Written = { holder: 'a-0', transitions: 4 };
const expired: Written = { ...live, renewedAgoMs: 20_000 };
const path = '/apis/coordination.k8s.io/v1/namespaces/team/leases/orders';
const rejection = failure(403, 'Forbidden', 'denied the request: no; [lockwarden U11 ForeignRelease, x]');
const userInfo = { username: 'jane', groups: ['ops', 'system:authenticated'] };

let cluster: Cluster;
/** Answers to the next writes, and the lock after each. Later writes succeed, and `next-0` takes the lock. */
let answers: (readonly [number, object, Written?])[];
let writes: Asked[];

const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  answers = [];
  writes = [];
  cluster.onWrite = (asked) => {
    if (asked.url.pathname.endsWith('selfsubjectreviews')) asked.reply(201, { status: { userInfo } });
    else {
      const [status, body, next] = answers.shift() ?? [200, {}];
      if (next !== undefined) store(next);
      else if (status === 200 && asked.method === 'PUT' && !asked.url.searchParams.has('dryRun'))
        store({ holder: 'next-0' });
      writes.push(asked);
      asked.reply(status, body);
    }
  };
});

function store(written: Written): void {
  cluster.objects.set(path, lease(orders, written));
}

function run(options: Partial<ReleaseOptions> = {}): Promise<Result> {
  const target = { kubeconfig, lock: 'lease/orders', lockwardenNamespace: 'lockwarden-system' };
  const flags = { reason: 'its node is off', force: false, dryRun: false, output: 'text' } as const;
  const clock = { monotonicMs: () => monotonicMs(0), wallMs: () => 0 };
  return resultOf((io) => runReleaseCommand({ ...target, ...flags, ...options }, io), { clock });
}

describe('lockwarden release', () => {
  it('with --holder, forces the release of that holder, and not of its successor', async () => {
    store(live);
    expect((await run()).text).toContain('Add --holder a-0 --force only if');
    expect(await run({ force: true, holder: 'a-1' })).toMatchObject({
      exitCode: 3,
      text: expect.stringContaining('another holder') as string,
    });
    expect(writes).toEqual([]);
    expect((await run({ force: true, holder: 'a-0' })).exitCode).toBe(0);
    await expect(run({ force: true, holder: '' })).rejects.toThrow('--holder is empty');
  });

  it('replaces what it has shown by a lock that nobody holds, and records an Event', async () => {
    store({ ...expired, version: 7 });
    const { exitCode, text, errors } = await run();
    expect({ exitCode, errors }).toEqual({ exitCode: 0, errors: '' });
    expect(text).toMatch(
      /^lease\/team\/orders was freed by jane.\n {2}holder {3}`a-0`\n {2}process .*\n {2}renewed {2}20s ago; its lease is 15 s\nNext: /,
    );
    const [write, event] = writes;
    expect(write).toMatchObject({
      method: 'PUT',
      url: { pathname: path, search: '?fieldManager=lockwarden-release' },
    });
    expect(write?.body).toMatchObject({
      metadata: { resourceVersion: '7', annotations: { 'lockwarden.dev/release-reason': 'its node is off' } },
    });
    const now = '2026-03-01T12:00:00.000000Z';
    expect(objectAt(write?.body, 'spec')).toEqual({
      holderIdentity: '',
      leaseDurationSeconds: 1,
      acquireTime: now,
      renewTime: now,
      leaseTransitions: 4,
    });
    expect(event?.body).toMatchObject({
      reason: 'LockReleased',
      regarding: { kind: 'Lease', name: 'orders', uid: 'uid-orders' },
      note: 'jane freed it by hand: its node is off (it was held by a-0)',
    });
  });

  it.each([
    ['renewed it within its lease', live],
    ['has no stamp', { ...live, stampedAgoMs: null }],
    ['promised no time', { ...live, renewedAgoMs: null }],
  ])('leaves the lock to a holder that %s', async (_, written) => {
    store(written);
    const { exitCode, text } = await run();
    expect(exitCode).toBe(3);
    expect(text).toContain('not freed: ');
    expect(text).toContain('--force');
    expect(writes).toEqual([]);
  });

  it('leaves it alone if it was renewed, or taken, between the read and the write', async () => {
    for (const [meanwhile, why, force] of [
      [live, 'its holder has renewed it meanwhile', false],
      [{ ...live, holder: 'b-0' }, '`b-0` has taken it meanwhile', true],
    ] as const) {
      store(expired);
      answers = [[409, failure(409, 'Conflict'), meanwhile]];
      writes = [];
      const { exitCode, text, errors } = await run({ force });
      expect(exitCode).toBe(3);
      expect(errors).toBe('lockwarden: somebody has written the lock meanwhile; looking again\n');
      expect(text).toContain(`not freed: ${why}`);
      expect(writes).toHaveLength(1);
    }
  });

  it('advises to stop the holder before it names --force, but not a holder that has just taken over', async () => {
    store(live);
    expect((await run()).text).toMatch(/Next: for a new leader, stop its process\.\n.*--force/);
    store(expired);
    answers = [[409, failure(409, 'Conflict'), { ...live, holder: 'b-0' }]];
    expect((await run()).text).toContain('Next: `lockwarden explain');
  });

  it('does not promise a takeover if candidates cannot read the record', async () => {
    const record = JSON.stringify({ holderIdentity: 'a-0', leaseDurationSeconds: 2, renewTime: 'now' });
    const annotations = { 'control-plane.alpha.kubernetes.io/leader': record };
    const metadata = { name: 'orders', namespace: 'team', annotations };
    cluster.objects.set('/api/v1/namespaces/team/configmaps/orders', { metadata });
    const { text } = await run({ lock: 'configmap/orders' });
    expect(text).toContain('unable to read its record, which --force repairs');
    expect(text).not.toContain('takes over');
  });

  it.each([
    ['Spring-Cloud-Kubernetes-Application', '', true],
    ['Kubernetes Java Client', undefined, false],
    ['fabric8-kubernetes-client', '', false],
  ])('gives a Lease of %s the holder %j, and warns of a wait: %s', async (manager, holder, warns) => {
    const text = JSON.stringify(lease(orders, expired)).replace('elector', manager);
    cluster.objects.set(path, JSON.parse(text) as JsonObject);
    const { errors } = await run();
    expect(objectAt(writes[0]?.body, 'spec')['holderIdentity']).toBe(holder);
    expect(errors.includes('wait one more lease')).toBe(warns);
  });

  it('advises waiting for a task that has taken a mutex', async () => {
    store({ durationS: 600, transitions: null, acquiredAgoMs: 3_000 });
    const { text } = await run();
    expect(text).toContain('wait until its holder has finished');
    expect(text).not.toMatch(/new leader|stop its|delete|has renewed/);
  });

  it.each([60, 137, 270])(
    'neither calls a new leader with a lease of %i s a task, nor invites --force',
    async (durationS) => {
      store({ ...live, durationS, acquiredAgoMs: 3_010 });
      const { exitCode, text } = await run();
      expect(exitCode).toBe(3);
      expect(text).toMatch(
        /\nThis holder is new\..*\nNext: otherwise wait until its holder renews or frees it/,
      );
      expect(text).not.toMatch(/task|--force|stop its|delete|has renewed/);
    },
  );

  it.each([
    ['renews', { acquiredAgoMs: 20_000 }, 'for a new leader, stop its process'],
    [
      'never renews',
      { acquiredAgoMs: 200_000, renewedAgoMs: 200_000, durationS: 600 },
      'it may be the mutex',
    ],
  ])('has a step once such a holder %s', async (_, written, step) => {
    store({ ...live, durationS: 60, ...written });
    expect((await run()).text).toContain(`Next: ${step}`);
  });

  it('says that a holder is new, also if its client does not count holders', async () => {
    store({ durationS: 60, transitions: null, acquiredAgoMs: 3_000 });
    expect((await run()).text).toContain('This holder is new');
  });

  it.each([
    [5_000, true],
    [3_600_000, false],
  ])('says whether a holder of %i ms is new', async (acquiredAgoMs, isNew) => {
    store({ ...live, acquiredAgoMs });
    expect((await run()).text.includes('This holder is new')).toBe(isNew);
  });

  it('tries again if something else was written, and with --force if a live leader renewed', async () => {
    for (const [first, second, force] of [
      [expired, { ...expired, version: 2 }, false],
      [live, { ...live, renewedAgoMs: 1_000, version: 2 }, true],
    ] as const) {
      store(first);
      answers = [[409, failure(409, 'Conflict'), second]];
      writes = [];
      expect((await run({ force })).exitCode).toBe(0);
      expect(writes[1]?.body).toMatchObject({ metadata: { resourceVersion: '2' } });
    }
  });

  it('impersonates the group of releasers, but only with --force', async () => {
    store(live);
    expect((await run({ force: true })).exitCode).toBe(0);
    expect(writes[0]?.headers).toMatchObject({
      'impersonate-user': 'jane',
      'impersonate-group': 'ops, lockwarden:releasers',
    });

    store(expired);
    answers = [[403, rejection]];
    writes = [];
    const { exitCode, text } = await run();
    expect(exitCode).toBe(3);
    expect(text).toContain('[lockwarden U11 ForeignRelease');
    expect(writes[0]?.headers).not.toHaveProperty('impersonate-user');
  });

  it('says so if it may not read what lockwarden has seen', async () => {
    store(live);
    cluster.forbidden.add('/api/v1/namespaces/lockwarden-system/configmaps');
    const { exitCode, text } = await run();
    expect(exitCode).toBe(3);
    expect(text).toMatch(/process {2}is not known \(.*may not list configmaps/);
    expect(text).not.toContain('lockwarden has not seen');
  });

  it.each([
    'impersonate resource "users" in API group "" at the cluster scope',
    'impersonate-on:user-info:update resource "leases" in API group "coordination.k8s.io" in the namespace "team"',
  ])(
    'retries without impersonation if the user cannot %s, and names the missing permission',
    async (denied) => {
      const missing = `users "jane" is forbidden: User "jane" cannot ${denied}`;
      const forbidden = [403, failure(403, 'Forbidden', missing)] as const;
      store(live);
      answers = [forbidden];
      expect((await run({ force: true })).exitCode).toBe(0);
      expect(writes[1]?.headers).not.toHaveProperty('impersonate-user');

      store(live);
      answers = [forbidden, [403, rejection]];
      const { exitCode, text } = await run({ force: true });
      expect(exitCode).toBe(3);
      expect(text).toContain('permission to impersonate your own user and the group `lockwarden:releasers`');
    },
  );

  it('stores nothing, and records nothing, in a dry run', async () => {
    store(expired);
    const { exitCode, text } = await run({ dryRun: true });
    expect(exitCode).toBe(0);
    expect(text).toContain('would be freed');
    expect(writes.map(({ url }) => url.searchParams.get('dryRun'))).toEqual(['All']);
  });

  it.each([
    ['--dry-run', true],
    ['--dry-run=server', true],
    ['--dry-run=none', false],
  ])('takes %s before the lock', (flag, dryRun) => {
    const command = buildCommandTree('0.0.0').commands.find((each) => each.name() === 'release')!;
    const given = vi.fn();
    command.action(given).parse([flag, 'lease/orders', '--reason', 'x'], { from: 'user' });
    expect(given.mock.calls[0]?.slice(0, 3)).toMatchObject(['lease/orders', undefined, { dryRun }]);
  });

  it('has nothing to do for a lock that nobody holds', async () => {
    store({ holder: null });
    expect(await run()).toMatchObject({
      exitCode: 0,
      text: expect.stringMatching(/^lease\/team\/orders is free already/) as string,
    });
    expect(writes.map(({ url }) => url.searchParams.get('dryRun'))).toEqual(['All']);
  });

  it('leaves a deleted lock to whoever has created it again meanwhile, even with --force', async () => {
    answers = [[409, failure(409, 'AlreadyExists'), { ...live, holder: 'b-0' }]];
    const { exitCode, text } = await run({ force: true });
    expect(exitCode).toBe(3);
    expect(text).toContain('not freed: `b-0` has taken it meanwhile');
    expect(writes).toHaveLength(1);
  });

  it('says so if it may not ask whether the name of a missing lock is kept', async () => {
    store({ holder: null });
    answers = [[403, failure(403, 'Forbidden', 'User "jane" cannot update resource "leases"')]];
    expect((await run()).errors).toContain(
      'whether lockwarden keeps this name for a former holder is not known',
    );
  });

  it.each([
    ['a-0', 3, /^\S+ was released, but the same holder has taken it back\.\n[^]*stop its process\.\n$/],
    ['b-0', 0, /^\S+ was freed by jane, and `b-0` has taken it\.\n[^]*may work until it notices/],
  ])(
    'says that %s has taken the lock after a forced release, and exits with %i',
    async (holder, code, said) => {
      store(live);
      answers = [[200, {}, { holder }]];
      const { text, exitCode } = await run({ force: true });
      expect(text).toMatch(said);
      expect(exitCode).toBe(code);
    },
  );

  it('says that nobody has taken the lock only if it has watched', async () => {
    store(live);
    answers = [[200, {}, { holder: null }]];
    expect((await run({ force: true })).text).toContain('nobody was seen to take it within three seconds');
    store(expired);
    expect((await run()).text).toContain('Next: any candidate may take it.');
  });

  it('warns that the holder may come back, unless its lease has expired', async () => {
    const warning = 'it may take the lock back. To prevent that, stop its process.';
    store(live);
    expect((await run({ force: true, dryRun: true })).text).toContain(warning);
    store(expired);
    expect((await run({ force: true })).text).not.toContain(warning);
  });

  it('prints the outcome as JSON', async () => {
    store(live);
    const { text } = await run({ output: 'json' });
    expect(JSON.parse(text)).toMatchObject({
      lock: { kind: 'Lease', namespace: 'team', name: 'orders' },
      outcome: 'Held',
      user: 'jane',
      was: { holder: 'a-0', lease: 'live', renewedAgoMs: { min: 2_000 }, leaseDurationMs: 15_000 },
    });
  });

  it.each([
    ['fail.leases.lockwarden.dev', true],
    ['policy.example', false],
  ])('says that the lock fails closed if %s cannot be called: %s', async (webhook, isClosed) => {
    store(expired);
    answers.push([500, failure(500, 'InternalError', `failed calling webhook "${webhook}": no endpoints`)]);
    const message = await run().then(() => '', messageOf);
    expect(message).toContain('no endpoints');
    expect(/fails closed.*: lockwarden status$/.test(message)).toBe(isClosed);
  });

  it('rejects what cannot be freed, and an empty reason', async () => {
    await expect(run()).rejects.toThrow(/does not exist/);
    cluster.objects.set('/api/v1/namespaces/team/configmaps/orders', { metadata: { name: 'orders' } });
    await expect(run({ lock: 'cm/orders' })).rejects.toThrow(/is not a lock/);
    await expect(run({ reason: ' ' })).rejects.toMatchObject({ code: 'UsageInvalid' });
  });
});

describe('a Lease without a duration', () => {
  const id = '0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e';
  const created: Written = {
    durationS: null,
    renewedAgoMs: null,
    transitions: null,
    acquiredAgoMs: 60_000,
    stampedAgoMs: 60_000,
    createdAgoMs: 60_000,
  };
  const ofTofu = { labels: { tfstate: 'true' } };
  const ofPod = { ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'a' }] };
  const deletion = 'kubectl delete lease orders -n team';

  it.each<[string, Written, JsonObject, string]>([
    ['OpenTofu holds it', { holder: id }, ofTofu, `force-unlock ${id}`],
    [
      'OpenTofu holds it, and an edit has added a duration',
      { holder: id, durationS: 1 },
      ofTofu,
      `force-unlock ${id}`,
    ],
    ['OpenTofu’s holder was emptied', { holder: '', durationS: 1 }, ofTofu, deletion],
    ['its holder has created it', {}, {}, deletion],
    ['its holder has created it with a renew time', { renewedAgoMs: 60_000 }, {}, deletion],
    ['its holder’s pod owns it', { stampedAgoMs: 5_000 }, ofPod, deletion],
  ])('is left alone, with the step that works, if %s', async (_, written, metadata, step) => {
    cluster.objects.set(path, mergePatch(lease(orders, { ...created, ...written }), { metadata }));
    for (const force of [false, true]) {
      const { exitCode, text } = await run({ force });
      expect([exitCode, writes]).toEqual([3, []]);
      expect(text).toContain(step);
      expect(text).not.toContain('--force');
    }
  });

  it.each<[string, Written]>([
    ['Pekko holds it', { holder: 'shop@10.0.0.1:17355' }],
    ['its holder took it by an update', { createdAgoMs: 90_000 }],
    ['its holder renews it', { renewedAgoMs: 2_000 }],
  ])('is released if %s', async (_, written) => {
    store({ ...created, ...written });
    expect((await run({ force: true, dryRun: true })).exitCode).toBe(0);
    expect(writes[0]?.body).toMatchObject({ spec: { holderIdentity: '' } });
  });

  it('is free once OpenTofu has unlocked it', async () => {
    cluster.objects.set(path, mergePatch(lease(orders, { ...created, holder: null }), { metadata: ofTofu }));
    expect((await run()).text).toContain('is free already');
  });
});
