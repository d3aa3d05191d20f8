import { describe, expect, it } from 'vitest';
import type { LockKind } from '../../../../src/core/lock.ts';
import { leaderAnnotation } from '../../../../src/core/locks/annotation.ts';
import type { JsonObject } from '../../../../src/core/locks/json.ts';
import {
  podTerminationKindOf,
  readDurationlessLock,
  adviceForDeadHolder,
  mayBeDurationlessLock,
} from '../../../../src/core/locks/durationless.ts';
import { leaseless, objectIn, pod } from '../../../support/durationless.ts';

const ownedBy = (...kinds: readonly string[]) => ({
  ownerReferences: kinds.map((kind) => ({ apiVersion: 'v1', kind, name: 'a-0' })),
});
const withKey = (key: string) => ({
  managedFields: [{ fieldsV1: { 'f:data': { '.': {}, [`f:${key}`]: {} } } }],
});

describe('a lock without lease semantics', () => {
  it('may have a holder for each role', () =>
    expect(readDurationlessLock('ConfigMap', leaseless.camel)).toEqual({
      program: 'Apache Camel',
      holders: [
        { identity: 'a-0', role: 'orders', podName: 'a-0' },
        { identity: 'b-0', role: 'mail', podName: 'b-0' },
      ],
    }));

  it('is found by the keys in its metadata, if somebody has created it without the labels', () =>
    expect(mayBeDurationlessLock('ConfigMap', objectIn('leaders', withKey('leader.id.orders')))).toBe(true));

  it('is Pekko’s by the form of its record, whatever its user agent is', () =>
    expect(readDurationlessLock('Lease', { ...leaseless.pekko, metadata: {} })?.program).toBe(
      'Pekko or Akka',
    ));

  it.each<[string, LockKind, JsonObject]>([
    ['a pod’s ConfigMap with data', 'ConfigMap', objectIn('x-lock', ownedBy('Pod'), { data: { a: '' } })],
    [
      'the metadata of such a ConfigMap',
      'ConfigMap',
      objectIn('x-lock', { ...ownedBy('Pod'), ...withKey('a') }),
    ],
    ['a pod’s empty ConfigMap of another name', 'ConfigMap', objectIn('scratch', ownedBy('Pod'))],
    [
      'settings with a similar key',
      'ConfigMap',
      objectIn('app', {}, { data: { 'leader.id.prefix': 'broker' } }),
    ],
    ['a ConfigMap of two pods', 'ConfigMap', objectIn('x-lock', ownedBy('Pod', 'Pod'))],
    ['a ConfigMap of a Service', 'ConfigMap', objectIn('x-lock', ownedBy('Service'))],
    ['Endpoints of a pod', 'Endpoints', objectIn('x-lock', ownedBy('Pod'))],
    [
      'a ConfigMap with a record',
      'ConfigMap',
      objectIn('x-lock', { ...ownedBy('Pod'), annotations: { [leaderAnnotation]: '' } }),
    ],
    ['a Lease with a duration', 'Lease', { ...leaseless.terraform, spec: { leaseDurationSeconds: 15 } }],
    ['a Lease of an unknown program', 'Lease', objectIn('x-lock', {}, { spec: { holderIdentity: 'a' } })],
  ])('is not seen in %s', (_, kind, object) => expect(readDurationlessLock(kind, object)).toBeNull());

  it('puts no text of its writers into a command', () => {
    const identity = 'a; rm -r .';
    const found = readDurationlessLock('ConfigMap', {
      ...leaseless.spring,
      data: { 'leader.id.x': identity },
    });
    expect(found?.holders).toEqual([{ identity, role: 'x', podName: null }]);
    const place = { kind: 'Lease', namespace: 'team', name: 'a' } as const;
    expect(
      adviceForDeadHolder('Terraform or OpenTofu', { lock: place, identity, pod: place, end: 'deleted' }),
    ).toMatch(/force-unlock LOCK_ID$/);
  });
});

describe('the end of a pod', () => {
  const [running, terminated, waiting] = [{ running: {} }, { terminated: {} }, { waiting: {} }];

  it.each<[string | null, readonly JsonObject[]]>([
    [null, []],
    [null, [{ state: waiting }]],
    [null, [{ state: running, lastState: terminated }]],
    [null, [{ state: terminated }, { state: running }]],
    ['stopped', [{ state: terminated }]],
    ['stopped', [{ state: waiting, lastState: terminated }]],
  ])('is %s with the containers %j', (end, containerStatuses) =>
    expect(podTerminationKindOf(pod('a', { phase: 'Running', containerStatuses }))).toBe(end),
  );
});
