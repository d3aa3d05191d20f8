/** A whole replica, called with and without the key. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { admissionPath, withoutCallKey } from '../../../../src/core/names/call-path.ts';
import { canaryIdentities, canaryLeaseName, canaryWarning } from '../../../../src/core/names/canary.ts';
import { bareRejectionDelayMs } from '../../../../src/webhook/judge/callers.ts';
import type { KubeClient } from '../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import type { WebhookConfiguration } from '../../../../src/kube-client/objects.ts';
import { canaryWebhookName } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { configuration, leaseHeldBy, start } from '../plugged-server.ts';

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

/** Leaves all further requests unanswered. They time out at the end of the test. */
function hangRequests(client: KubeClient): void {
  const { promise, reject } = Promise.withResolvers<never>();
  promise.catch(() => undefined);
  const requests = vi.spyOn(client, 'request').mockReturnValue(promise);
  onTestFinished(() => {
    requests.mockRestore();
    reject(new KubeError('timeout', 'the API server did not answer'));
  });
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

test('all the waits of a call end by its deadline, with the rejection', async () => {
  const { review, time, cluster, context, app } = await startWatched();
  const stored = context.memories.storedIfPodUnknown(lock)!;
  context.memories.found(lock, stored, { namespace: 'apps', name: 'a', uid: 'pod' });
  // The read of the key and that of the holder's pod both hang.
  hangRequests(cluster.client);
  const sentAt = time.monotonicMs();
  const answer = await review(theft, { path: `${admissionPath}/${'0'.repeat(32)}` });
  expect(answer.allowed).toBe(false);
  expect(time.monotonicMs() - sentAt).toBeGreaterThanOrEqual(750);
  expect(time.monotonicMs() - sentAt).toBeLessThanOrEqual(app.limits.judgeTimeoutMs);
});

describe('a probe of the canary', () => {
  const canary = withMetadata(leaseHeldBy(canaryLeaseName, canaryLeaseName), { namespace: 'own' });
  const probe = {
    namespace: 'own',
    name: canaryLeaseName,
    dryRun: true,
    ...takeover(canary, canaryIdentities.routine),
  };

  test('gets its proof and the failing tasks only with the key', async () => {
    const { review, context } = await startWatched();
    context.failures.failedForCertain('PolicyStatus', { reason: 'lockpolicy/team/secret' }, '', 60_000);
    const { warnings } = await review(probe);
    expect(warnings).toContain(canaryWarning);
    expect(warnings?.join()).toContain('lockpolicy/team/secret');
    for (const path of [admissionPath, `${admissionPath}/${'0'.repeat(32)}`])
      expect(await review(probe, { path })).toEqual({ uid: expect.any(String) as string, allowed: true });
  });

  test.each([
    [
      'only the canary’s entry lacks the key, as under a leader of 0.10.0',
      [canaryWebhookName],
      [canaryWarning],
      [],
    ],
    ['no entry has a key', null, undefined, ['CallKey']],
  ])('without the key, if %s', async (_, names, warnings, failing) => {
    const { review, cluster, context, pass } = await startWatched();
    const { webhooks, ...rest } = cluster.objects.get(configuration) as WebhookConfiguration;
    const stripped = webhooks?.map((each) =>
      (names?.includes(each.name ?? '') ?? true)
        ? (JSON.parse(withoutCallKey(JSON.stringify(each))) as object)
        : each,
    );
    // The leader would put the key back at once.
    hangRequests(cluster.client);
    cluster.put('validatingwebhookconfigurations', { ...rest, webhooks: stripped });
    await pass(1);
    expect((await review(probe, withoutKey)).warnings).toEqual(warnings);
    expect(context.failures.current.map(({ task }) => task)).toEqual(failing);
  });
});
