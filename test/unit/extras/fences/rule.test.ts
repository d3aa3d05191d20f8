/** The generated expressions, evaluated: who is rejected, and that nobody else is. */
import { describe, expect, it } from 'vitest';
import { isAdmissionPolicy } from '../../../../src/webhook/registration/admission-paths.ts';
import type { LockFence } from '../../../../src/extras/fences/api.ts';
import { quotedRenewTime } from '../../../../src/extras/fences/expressions.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { celRejectionOf } from '../../../../src/inspect/admission/admission-policy.ts';
import { fence } from '../../../support/extras/fences/fence.ts';

const leader = 'operator-7d4b9c8f6d-x2x4z';
const other = 'operator-7d4b9c8f6d-b5n6m';
const uuid = '16ea6e9e-9696-44b2-b8f9-b03234b89ff9';

const time = (second: number): string => `2026-01-01T00:00:${String(second).padStart(2, '0')}`;
const lease = (spec: JsonObject = {}): JsonObject => ({
  metadata: { name: 'operator', namespace: 'team' },
  spec: { holderIdentity: leader, leaseDurationSeconds: 15, renewTime: `${time(10)}.500000Z`, ...spec },
});
/** A ConfigMap that was written in these seconds. */
const written = (...seconds: readonly number[]): JsonObject => ({
  metadata: {
    name: 'x',
    managedFields: seconds.map((second) => ({ manager: 'm', time: `${time(second)}Z` })),
  },
  data: { written: String(seconds) },
});

interface Write {
  readonly pod?: string | null;
  readonly username?: string;
  readonly lock?: JsonObject | null;
  readonly object?: JsonObject | null;
  readonly oldObject?: JsonObject | null;
  readonly of?: LockFence;
  readonly expiredRenewal?: string;
}

/** Why a write is rejected; by default that of another pod, two seconds after a renewal. */
function rejection({
  pod = other,
  username = 'operator',
  lock = lease(),
  of = fence,
  expiredRenewal,
  ...objects
}: Write): string | null {
  const extra = pod === null ? {} : { 'authentication.kubernetes.io/pod-name': [pod] };
  const { object = written(1, 12), oldObject = written(1) } = objects;
  const userInfo = { username: `system:serviceaccount:team:${username}`, extra };
  return celRejectionOf(fenceObjects(of, 'lockwarden-system', expiredRenewal).find(isAdmissionPolicy) ?? {}, {
    request: { userInfo },
    object,
    oldObject,
    params: lock,
  });
}

describe('a fence', () => {
  it('rejects another pod of the workload while the lock is live, and says why', () =>
    expect(rejection({})).toBe(
      `lease/team/operator: ${other} does not hold this lock and may not write what it protects; held by ${leader}; last renewed at ${time(10)}.500000Z; if that lease has expired: lockwarden release lease/operator -n team --reason TEXT; [lockwarden F1 NotTheHolder]`,
    ));

  it.each([
    ['the holder', { pod: leader }],
    ['a pod of another workload', { pod: 'operator-webhook-7d4b9c8f6d-x2x4z' }],
    ['a Job of the same ServiceAccount', { pod: 'migrate-x2x4z' }],
    ['a token that is bound to no pod', { pod: null }],
    ['another ServiceAccount', { username: 'garbage-collector' }],
  ])('allows %s', (_, write: Write) => expect(rejection(write)).toBeNull());

  it.each([
    ['was deleted', null],
    ['was released', lease({ holderIdentity: '', leaseDurationSeconds: 1 })],
    ['has no holder', lease({ holderIdentity: undefined })],
    ['has no renew time', lease({ renewTime: null })],
    ['has a renew time that cannot be parsed', lease({ renewTime: '0001-01-01T00:00:00.000000Z' })],
    ['has no duration', lease({ leaseDurationSeconds: undefined })],
    ['has no spec', { metadata: {} }],
  ])('lets everybody write when the lock %s', (_, lock) => expect(rejection({ lock })).toBeNull());

  it.each([
    [15, 22, true],
    [15, 24, false],
    [5, 13, true],
    [5, 15, false],
    [1, 11, false],
  ])(
    'with a lease of %i s, renewed at 10.5 s: a write at %i s is rejected: %s',
    (seconds, at, isRejected) => {
      const lock = lease({ leaseDurationSeconds: seconds });
      expect(rejection({ lock, object: written(1, at) }) !== null).toBe(isRejected);
    },
  );

  it('lets a deletion pass only if the object was written after the lease had expired', () => {
    expect(rejection({ object: null })).not.toBeNull();
    expect(rejection({ object: null, oldObject: written(1, 25) })).toBeNull();
  });

  it('shows in its rejection which renewal it has seen, whatever the holder calls itself', () => {
    const lock = lease({ holderIdentity: `${leader}_; last renewed at 1999; if x` });
    expect(quotedRenewTime(rejection({ lock }) ?? '')).toBe(`${time(10)}.500000Z`);
  });

  it.each<[string, Write]>([
    ['a deletion', { object: null }],
    ['`scale`', { object: { spec: { replicas: 2 } }, oldObject: { spec: { replicas: 1 } } }],
    ['an eviction', { object: { metadata: { name: 'x' } }, oldObject: null }],
    ['the removal of a field', { object: { ...written(1), data: {} } }],
  ])('lets %s pass for the renewal that was seen to expire, and for no other', (_, write) => {
    const expiredRenewal = `${time(10)}.500000Z`;
    expect(rejection(write)).not.toBeNull();
    expect(rejection({ ...write, expiredRenewal })).toBeNull();
    // The clock of the next holder may be behind.
    for (const renewTime of [`${time(10)}.500001Z`, `${time(9)}.000000Z`])
      expect(rejection({ ...write, expiredRenewal, lock: lease({ renewTime }) })).not.toBeNull();
  });

  it('lets a write pass that changes nothing, since it gets no time', () =>
    expect(rejection({ object: written(1) })).toBeNull());

  it('checks objects without any times', () => {
    expect(
      rejection({ object: { spec: { replicas: 2 } }, oldObject: { spec: { replicas: 1 } } }),
    ).not.toBeNull();
    expect(
      rejection({ object: { metadata: { managedFields: [{ time: null }, {}] } }, oldObject: null }),
    ).not.toBeNull();
  });
});

/** SOURCE: the clients' own code, and what they wrote to a real API server. */
it.each<[string, string, [string, string], (pod: string) => string]>([
  ['client-go, by the documentation', 'operator', [leader, other], (pod) => pod],
  ['controller-runtime', 'operator', [leader, other], (pod) => `${pod}_${uuid}`],
  ['cert-manager', 'operator', [leader, other], (pod) => `${pod}-external-cert-manager-controller`],
  ['Cilium’s operator', 'operator', [leader, other], (pod) => `${pod}-bBcD0123xy`],
  ['java-operator-sdk, fabric8 and Strimzi', 'operator', ['operator-0', 'operator-1'], (pod) => pod],
  ['the official Java and Python clients', 'operator', ['operator-1', 'operator-10'], (pod) => pod],
  ['a DaemonSet', 'operator', ['operator-x2x4z', 'operator-b5n6m'], (pod) => `${pod}_${uuid}`],
  ['a workload with dots', 'operator.v1', ['operator.v1-0', 'operator.v1-1'], (pod) => pod],
  [
    'a qualified host name',
    'operator',
    ['operator-0', 'operator-1'],
    (pod) => `${pod}.operator.team.svc_${uuid}`,
  ],
])('distinguishes the identities of %s', (_, workload, pods, identityOf) => {
  const of = { ...fence, candidates: { serviceAccount: 'operator', workload } };
  for (const [holder = '', standby = ''] of [pods, pods.toReversed()]) {
    const lock = lease({ holderIdentity: identityOf(holder) });
    expect(rejection({ of, lock, pod: holder })).toBeNull();
    expect(rejection({ of, lock, pod: standby })).toContain(`held by ${identityOf(holder)};`);
  }
});

it.each([
  ['a UUID', uuid],
  ['fabric8’s default', `operator-${uuid}`],
  ['a node’s name, under hostNetwork', `ip-10-0-0-1.ec2.internal_${uuid}`],
  ['a pod of another workload', `operator-webhook-7d4b9c8f6d-x2x4z_${uuid}`],
  ['a pod of another StatefulSet', 'operator-0-backup-0'],
])('an identity that is %s rejects nobody', (_, holderIdentity) =>
  expect(rejection({ lock: lease({ holderIdentity }) })).toBeNull(),
);

describe('a Deployment with a long name', () => {
  const podOf = (workload: string, hash: string, random: string): string =>
    `${workload}-${hash}-`.slice(0, 58) + random;

  it.each([46, 47, 48, 50, 54])(
    'of %i characters is fenced, although its pods’ names are shortened',
    (length) => {
      const workload = 'w'.repeat(length);
      const of = { ...fence, candidates: { serviceAccount: 'operator', workload } };
      for (const hash of ['7d4b9c8f6d', '7d4b9c8f']) {
        const holder = podOf(workload, '5c6d7f8b94', 'x2x4z');
        const lock = lease({ holderIdentity: `${holder}_${uuid}` });
        expect(rejection({ of, lock, pod: holder })).toBeNull();
        expect(rejection({ of, lock, pod: podOf(workload, hash, 'b5n6m') })).not.toBeNull();
        for (const sibling of ['webhook', 'cainjector', 'db'])
          expect(rejection({ of, lock, pod: podOf(`${workload}-${sibling}`, hash, 'b5n6m') })).toBeNull();
      }
    },
  );
});
