import { expect, test, vi } from 'vitest';
import { canaryIdentities } from '../../../../src/core/names/canary.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { CachedCanaryLease } from '../../../../src/webhook/canary/cached-canary.ts';
import type { CanaryLeaseClient, CanaryTakeoverResult } from '../../../../src/webhook/canary/canary-lease.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';

function setUp(outcome: CanaryTakeoverResult['outcome'], canaryFailsOpen = false) {
  const time = new ManualTime();
  const lease = {
    ensureLive: vi.fn().mockResolvedValue({ lease: {}, serverMs: 0 }),
    renew: vi.fn().mockResolvedValue({ lease: {}, serverMs: 7 }),
    withCause: vi.fn().mockResolvedValue({ cause: 'callFailed', detail: '' }),
    trySteal: vi
      .fn<CanaryLeaseClient['trySteal']>()
      .mockResolvedValue({ outcome, dateMs: null, warnings: [] }),
  };
  const cached = new CachedCanaryLease({ config: { canaryFailsOpen }, clock: time });
  const attempt = (afterMs = 0, { asksSuspension = false, mayRenew = true } = {}) => {
    time.advance(afterMs);
    const { signal } = new AbortController();
    return cached.attempt({ asksSuspension, mayRenew })(lease as unknown as CanaryLeaseClient, signal);
  };
  const thieves = () => lease.trySteal.mock.calls.map(([, thief]) => thief);
  const times = () => lease.trySteal.mock.calls.map(([{ serverMs }]) => serverMs);
  return { lease, attempt, thieves, times };
}

test('the canary is read every five minutes, and the time of the server runs on in between', async () => {
  const { attempt, times } = setUp('proven');
  for (const afterMs of [0, 299_999, 1]) await attempt(afterMs);
  expect(times()).toEqual([0, 299_999, 0]);
});

test('only a proof with the identity for it shows that there is no suspension', async () => {
  const { attempt, thieves } = setUp('proven');
  expect((await attempt()).isUnsuspended).toBe(false);
  expect((await attempt(0, { asksSuspension: true })).isUnsuspended).toBe(true);
  expect(thieves()).toEqual([canaryIdentities.routine, canaryIdentities.unlessSuspended]);
});

test.each(['conflict', 'already-exists', 'not-found'] as const)(
  'the canary is read again after %s',
  async (kind) => {
    const { lease, attempt } = setUp('proven');
    lease.trySteal.mockRejectedValueOnce(new KubeError(kind, 'no'));
    expect((await attempt()).outcome).toBe('proven');
    expect(lease.ensureLive).toHaveBeenCalledTimes(2);
  },
);

test('another error is passed on, and the canary stays cached', async () => {
  const { lease, attempt } = setUp('proven');
  lease.trySteal.mockRejectedValueOnce(new KubeError('timeout', 'no answer'));
  await expect(attempt()).rejects.toThrow('no answer');
  await attempt();
  expect(lease.ensureLive).toHaveBeenCalledOnce();
});

test('an allowed theft is repeated with the identity that is rejected, unless its cause is found', async () => {
  const allowed = { cause: 'allowed', detail: '' } as const;
  const closed = setUp(allowed);
  const open = setUp(allowed, true);
  await closed.attempt();
  expect(closed.thieves()).toEqual([canaryIdentities.routine, canaryIdentities.refused]);
  expect((await open.attempt()).outcome).toMatchObject({ cause: 'callFailed' });
  expect(open.thieves()).toEqual([canaryIdentities.routine]);
});

test('a wrong decision renews the canary if that is permitted, at most every five seconds', async () => {
  const { attempt, times } = setUp({ cause: 'judgedWrongly', detail: '' });
  await attempt(0, { mayRenew: false });
  for (const afterMs of [0, 4_999, 1]) await attempt(afterMs);
  expect(times()).toEqual([0, 0, 7, 5_006, 5_007, 7]);
});
