/** What a replica tells the reconciler of fences about their Leases. */
import { beforeEach, expect, it } from 'vitest';
import type { KubeClient } from '../../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../../src/kube-client/errors.ts';
import type { PodRef } from '../../../../../src/core/facts.ts';
import type { JsonObject } from '../../../../../src/general/json.ts';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import type { FenceLeases } from '../../../../../src/extras/fences/lease-facts.ts';
import { LockMemories } from '../../../../../src/webhook/judge/lock-memories.ts';
import { systemClock } from '../../../../../src/runtime/clock.ts';
import { FenceLeaseReader } from '../../../../../src/extras/fences/replica/fence-leases.ts';
import { fence } from '../../../../support/extras/fences/fence.ts';
import { leaseOf, microTimeOf } from '../support/lease.ts';

const startMs = Date.parse('2026-01-01T00:00:00Z');
const hourMs = 3_600_000;
const pod = { namespace: 'team', name: 'operator-0', uid: 'p' };
const lockOf = (name: string) => ({ kind: 'Lease', namespace: 'team', name }) as const;
const legacy = { volumes: [{ secret: { secretName: 'token' } }] };
const projected = { projected: { sources: [{ serviceAccountToken: {} }] } };

let memories: LockMemories<never>;
let leases: FenceLeaseReader;
let elapsedMs: number;
let podSpec: JsonObject | KubeError;
let requests: number;

beforeEach(() => {
  memories = new LockMemories();
  elapsedMs = 0;
  podSpec = {};
  requests = 0;
  const client: KubeClient = {
    server: 'https://cluster.invalid',
    request: () => {
      requests += 1;
      if (podSpec instanceof KubeError) return Promise.reject(podSpec);
      const body = { metadata: pod, spec: { serviceAccountName: 'operator', ...podSpec } };
      return Promise.resolve({ status: 200, body, dateMs: null, warnings: [] });
    },
    stream: () => Promise.reject(new Error('nothing is watched')),
    close: () => undefined,
  };
  const clock = { ...systemClock(), monotonicMs: () => monotonicMs(elapsedMs) };
  leases = new FenceLeaseReader({ client, clock, memories }, () => [...memories.locks()]);
});

function renew(name = 'operator', appointer?: string): void {
  const state = readLock('Lease', leaseOf(name, pod.name, startMs + elapsedMs, appointer));
  memories.stored(lockOf(name), state, monotonicMs(elapsedMs), 'watch');
}

function facts(): Promise<FenceLeases> {
  const at = monotonicMs(elapsedMs);
  memories.addClockSample({ sentAt: at, receivedAt: at, dateMs: startMs + elapsedMs });
  return leases.of(fence, new AbortController().signal);
}

it('names the last renewal only once its lease has expired', async () => {
  renew();
  elapsedMs = hourMs - 1_000;
  renew('backup');
  expect(await facts()).toMatchObject({
    holder: { expiredRenewal: undefined },
    liveLeases: [{ name: 'operator' }, { name: 'backup' }],
  });
  elapsedMs = hourMs + 2_000;
  expect(await facts()).toMatchObject({
    holder: { expiredRenewal: microTimeOf(startMs) },
    liveLeases: [{ name: 'backup' }],
  });
});

it('reads the pod of a holder once, but again after a failure', async () => {
  renew();
  podSpec = new KubeError('timeout', 'the API server did not answer');
  expect((await facts()).holder?.username).toBeNull();
  podSpec = {};
  await facts();
  expect((await facts()).holder?.username).toBe('system:serviceaccount:team:operator');
  expect(requests).toBe(2);
});

it.each<[string, boolean, JsonObject, PodRef | null | undefined, string?]>([
  ['mounts only a Secret', true, legacy, undefined],
  ['mounts no token', true, { automountServiceAccountToken: false }, undefined],
  ['mounts its token beside a Secret', false, { volumes: [...legacy.volumes, projected] }, undefined],
  ['mounts its token, but took the lock with other credentials', true, { volumes: [projected] }, null],
  ['mounts only a Secret, but took the lock with a token of its own', false, legacy, pod],
  ['was appointed by somebody without a pod', false, { volumes: [projected] }, null, 'kube-apiserver'],
])('a holder that %s lacks a bound token: %s', async (_, lacksPodToken, spec, author, appointer) => {
  podSpec = spec;
  renew('operator', appointer);
  const assertion = { uid: 'operator', version: 5, holder: pod.name, acquireTime: null, transitions: null };
  const holderPodFacts = author === undefined ? [] : [{ ...assertion, pod: author }];
  memories.addSharedFacts(lockOf('operator'), { holderPodFacts, deleted: null }, monotonicMs(0));
  expect((await facts()).holder).toMatchObject({ lacksPodToken });
});
