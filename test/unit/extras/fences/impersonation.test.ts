/** How often the reconciler asks whether a ServiceAccount may impersonate, and what it says when it gets no answer. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { textAt } from '../../../../src/general/json.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { ImpersonationCache } from '../../../../src/extras/fences/impersonation.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { fence } from '../../../support/extras/fences/fence.ts';

let cluster: Cluster;
let reviews: ImpersonationCache;
let nowMs: number;

beforeEach(async () => {
  cluster = await startCluster();
  const clock = { monotonicMs: () => monotonicMs(nowMs) };
  reviews = new ImpersonationCache({ client: cluster.server.client, clock });
});

afterEach(() => cluster.server.close());

function askAt(minutes: number, of = fence): Promise<boolean | null> {
  nowMs = minutes * 60_000;
  return reviews.mayImpersonate(of, new AbortController().signal);
}

function allowIn(namespace: string): void {
  cluster.answer = ({ body }) => ({
    status: 201,
    body: { status: { allowed: textAt(body, 'spec', 'resourceAttributes', 'namespace') === namespace } },
  });
}

function fail(): void {
  cluster.answer = () => ({ status: 500, body: failure(500, 'InternalError', 'no authorizer') });
}

it('asks again after five minutes, and at once for a fence that names another namespace', async () => {
  allowIn('shop');
  expect(await askAt(0)).toBe(false);
  expect(await askAt(1, { ...fence, writes: [{ resources: ['pods'], namespaces: ['shop'] }] })).toBe(true);
  allowIn('team');
  expect([await askAt(4), await askAt(5)]).toEqual([false, true]);
});

it('keeps an answer through a short failure, but not through a long one', async () => {
  allowIn('team');
  expect(await askAt(0)).toBe(true);
  fail();
  expect([await askAt(5), await askAt(10)]).toEqual([true, null]);
});

it('pauses for a minute after a failure', async () => {
  fail();
  expect(await askAt(0)).toBeNull();
  allowIn('team');
  expect([await askAt(0.9), await askAt(1)]).toEqual([null, true]);
});
