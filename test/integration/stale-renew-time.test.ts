/** A policy with `staleRenewTime: Deny` on a real API server. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { formatMicroTime } from '../../src/core/locks/recorded-time.ts';
import { failureOf, Namespace } from '../support/kube-client/cluster.ts';
import { Installation, patience } from './support/installation.ts';
import { createPolicy } from './support/requests.ts';

const timeout = 180_000;

let installation: Installation;

beforeAll(async () => {
  installation = await Installation.start();
  const { client } = installation.cluster;
  await Namespace.create(client, 'team');
  await createPolicy(client, { name: 'clocks', namespace: 'team' }, { staleRenewTime: 'Deny' });
}, timeout);

afterAll(() => installation[Symbol.asyncDispose]());

/** Creates a held Lease, and resolves to the rejection or to `allowed`. */
async function answerTo(name: string, { behindMs = 0 }): Promise<string> {
  const now = formatMicroTime(Date.now() - behindMs);
  const spec = { holderIdentity: 'a', leaseDurationSeconds: 15, acquireTime: now, renewTime: now };
  const path = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
  const query = name === 'tried' ? { dryRun: 'All' } : {};
  const request = installation.cluster.client.request({
    method: 'POST',
    path,
    query,
    body: { metadata: { name }, spec },
  });
  return (await failureOf(request))?.message ?? 'allowed';
}

const slow = { behindMs: 3_600_000 };

test('a slow clock leaves a lock without a leader, and the commands say why', { timeout }, async () => {
  await vi.waitFor(
    async () => expect(await answerTo('tried', slow)).toContain('S3 StaleRenewTime'),
    patience,
  );
  await vi.waitFor(async () => {
    expect(await answerTo('orders', slow)).toMatch(
      /will not end by itself: correct the clock.*lockpolicy\/team\/clocks/,
    );
    expect((await installation.lockwarden('status')).stdout).toContain('Correct the clock');
  }, patience);
  const { stdout } = await installation.lockwarden('diagnose', '-n', 'team');
  expect(stdout).toContain('Correct the clock');
  expect(stdout).not.toContain('lockwarden release');
  expect(await answerTo('orders', {})).toBe('allowed');
});
