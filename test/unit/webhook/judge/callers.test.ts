/** A whole replica, called with and without the key. */
import { describe, expect, test, vi } from 'vitest';
import { admissionPath } from '../../../../src/core/names/call-path.ts';
import { canaryIdentities, canaryLeaseName, canaryWarning } from '../../../../src/core/names/canary.ts';
import { bareRejectionDelayMs } from '../../../../src/webhook/judge/callers.ts';
import { leaseHeldBy, start } from '../plugged-server.ts';

const lock = { kind: 'Lease', namespace: 'apps', name: 'controller' } as const;
const withoutKey = { path: admissionPath };

function withMetadata(lease: object, changes: object): object {
  return { ...lease, metadata: { ...(lease as { metadata: object }).metadata, ...changes } };
}

/** The update by which `holderIdentity` takes a lock. */
function takeover(oldObject: object, holderIdentity = 'b'): object {
  const spec = { ...(oldObject as { spec: object }).spec, holderIdentity };
  return { oldObject, object: { ...oldObject, spec } };
}

const theft = takeover(leaseHeldBy('a'));

async function startWatched() {
  const onDecision = vi.fn();
  const replica = await start((each) => {
    each.onDecision(onDecision);
    each.reviewDeclarations(() => ({ errors: [], warnings: ['lease/apps/controller is held by `a`'] }));
  });
  const { memories, metrics, reachability } = replica.context;
  const traces = [
    onDecision,
    vi.spyOn(memories, 'admitted'),
    vi.spyOn(metrics.decisions, 'record'),
    vi.spyOn(reachability, 'reached'),
  ];
  return { ...replica, traces };
}

const deletion = { operation: 'DELETE', oldObject: leaseHeldBy('a'), object: null };

describe.each([
  ['no key', admissionPath],
  ['a made-up key', `${admissionPath}/${'0'.repeat(32)}`],
  ['a key that is too short', `${admissionPath}/0`],
])('a call with %s', (_, path) => {
  test.each([
    ['theft', theft, false],
    ['deletion', deletion, true],
  ])('gets the verdict on a %s, and leaves no trace', async (_, write, allowed) => {
    const { review, traces, context } = await startWatched();
    const before = context.memories.memoryOf(lock);
    expect(await review(write, { path })).toMatchObject({ allowed });
    for (const each of traces) expect(each).not.toHaveBeenCalled();
    expect(context.memories.memoryOf(lock)).toEqual(before);
  });

  test('gets no warnings about a policy', async () => {
    const { review } = await startWatched();
    const policy = { kind: { group: 'lockwarden.dev', version: 'v1alpha1', kind: 'LockPolicy' } };
    expect((await review(policy)).warnings).toHaveLength(1);
    expect(await review(policy, { path })).toEqual({ uid: expect.any(String) as string, allowed: true });
  });
});

test('a call with the key is remembered, counted and reported', async () => {
  const { review, traces } = await startWatched();
  await review(deletion);
  for (const each of traces) expect(each).toHaveBeenCalled();
});

test('without the key, a reader of the lock gets the message of a real write', async () => {
  const { review } = await startWatched();
  for (const { status } of [await review(theft), await review(theft, withoutKey)])
    expect(status?.message).toMatch(/held by `a`.*expires in at most 15 s.*clusterlockpolicy\/all/);
});

test.each([
  ['another UID', withMetadata(leaseHeldBy('a'), { uid: 'guessed' })],
  ['no UID', withMetadata(leaseHeldBy('a'), { uid: '' })],
  ['a former holder', leaseHeldBy('former')],
])('a caller who names %s gets only the rule, after the full answer has had time', async (_, oldObject) => {
  const { review, time } = await startWatched();
  const sentAt = time.monotonicMs();
  const answer = await review(takeover(oldObject), withoutKey);
  expect(Object.keys(answer)).toEqual(['uid', 'allowed', 'status']);
  expect(answer.status).toMatchObject({
    code: 403,
    message:
      'the write breaks a rule of leader election; [lockwarden U15 PrematureTakeover, policy not shown]',
  });
  expect(time.monotonicMs() - sentAt).toBeGreaterThanOrEqual(bareRejectionDelayMs);
});

test('a probe of the canary always gets its proof, but the failing tasks only with the canary’s UID', async () => {
  const { review, context, cluster, pass } = await startWatched();
  const canaryOf = (holder: string, uid: string) =>
    withMetadata(leaseHeldBy(holder, canaryLeaseName), { namespace: 'own', uid });
  const stored = cluster.put('leases', canaryOf(canaryLeaseName, 'real')) as { metadata: { uid: string } };
  await pass(0);
  context.failures.failedForCertain('PolicyStatus', { reason: 'lockpolicy/team/secret' }, '', 60_000);
  const probe = (uid: string) => ({
    namespace: 'own',
    name: canaryLeaseName,
    dryRun: true,
    ...takeover(canaryOf(canaryLeaseName, uid), canaryIdentities.routine),
  });
  expect((await review(probe('guessed'), withoutKey)).warnings).toEqual([canaryWarning]);
  const { warnings } = await review(probe(stored.metadata.uid), withoutKey);
  expect(warnings).toContain(canaryWarning);
  expect(warnings?.join()).toContain('lockpolicy/team/secret');
});
