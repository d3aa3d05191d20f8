import { describe, expect, it } from 'vitest';
import type { LockKind } from '../../../../src/core/lock.ts';
import { leaderAnnotation } from '../../../../src/core/locks/annotation.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import {
  podTerminationKindOf,
  readDurationlessLock,
  adviceForDeadHolder,
  mayBeDurationlessLock,
} from '../../../../src/core/locks/durationless.ts';
import { deadHolderReportsOf } from '../../../../src/core/locks/durationless-holders.ts';
import { formatStep } from '../../../../src/text/print/advice.ts';
import { durationless, objectIn, pod } from '../../../support/durationless.ts';
import { lock, heldByA } from '../../../support/locks.ts';

const ownedBy = (...kinds: readonly string[]) => ({
  ownerReferences: kinds.map((kind) => ({ apiVersion: 'v1', kind, name: 'a-0' })),
});
const withKey = (key: string) => ({
  managedFields: [{ fieldsV1: { 'f:data': { '.': {}, [`f:${key}`]: {} } } }],
});

describe('a lock without lease semantics', () => {
  it('may have a holder for each role', () =>
    expect(readDurationlessLock('ConfigMap', durationless.camel)).toEqual({
      program: 'Apache Camel',
      holders: [
        { identity: 'a-0', role: 'orders', podName: 'a-0' },
        { identity: 'b-0', role: 'mail', podName: 'b-0' },
      ],
    }));

  it('is found by the keys in its metadata, if somebody has created it without the labels', () =>
    expect(mayBeDurationlessLock('ConfigMap', objectIn('leaders', withKey('leader.id.orders')))).toBe(true));

  it('is Pekko’s by the form of its record, whatever its user agent is', () =>
    expect(readDurationlessLock('Lease', { ...durationless.pekko, metadata: {} })?.program).toBe(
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
    ['a Lease with a duration', 'Lease', { ...durationless.terraform, spec: { leaseDurationSeconds: 15 } }],
    ['a Lease of an unknown program', 'Lease', objectIn('x-lock', {}, { spec: { holderIdentity: 'a' } })],
  ])('is not seen in %s', (_, kind, object) => expect(readDurationlessLock(kind, object)).toBeNull());

  it('puts no text of its writers into a command', () => {
    const identity = 'a; rm -r .';
    const found = readDurationlessLock('ConfigMap', {
      ...durationless.spring,
      data: { 'leader.id.x': identity },
    });
    expect(found?.holders).toEqual([{ identity, role: 'x', podName: null }]);
    const place = { kind: 'Lease', namespace: 'team', name: 'a' } as const;
    expect(
      adviceForDeadHolder(
        'Terraform or OpenTofu',
        { lock: place, identity, pod: place, end: 'deleted' },
        formatStep,
      ),
    ).toMatch(/force-unlock LOCK_ID$/);
  });
});

describe('the end of a pod', () => {
  const running = { running: {} };
  const terminated = { terminated: {} };
  const waiting = { waiting: {} };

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

describe('a program without a lease duration is recognised', () => {
  const programOf = (kind: LockKind, object: JsonObject) => readDurationlessLock(kind, object)?.program;
  const acquireTime = '2026-03-01T11:59:00.000000Z';

  it('by all of its labels, and not by one', () => {
    expect(programOf('ConfigMap', objectIn('x', { labels: { provider: 'camel', kind: 'locks' } }))).toBe(
      'Apache Camel',
    );
    expect(programOf('ConfigMap', objectIn('x', { labels: { provider: 'camel' } }))).toBeUndefined();
  });

  it('by one of its keys among others, if that names a pod', () => {
    const leaders = (data: JsonObject) => objectIn('leaders', {}, { data });
    expect(
      readDurationlessLock('ConfigMap', leaders({ note: 'x', 'leader.id.orders': 'a-0' }))?.holders,
    ).toHaveLength(1);
    expect(programOf('ConfigMap', leaders({ 'leader.id.orders': '' }))).toBeUndefined();
    expect(mayBeDurationlessLock('ConfigMap', leaders({ note: 'x' }))).toBe(false);
  });

  it('by one of its field managers among others', () => {
    const managedFields = [{ manager: 'helm' }, { manager: 'akka-http' }];
    expect(programOf('Lease', objectIn('x', { managedFields }, { spec: {} }))).toBe('Pekko or Akka');
  });

  it.each([
    { holderIdentity: 'a-0', acquireTime },
    { holderIdentity: 'shop@10.0.0.7:17355' },
    { holderIdentity: 'shop@10.0.0.7:17355', acquireTime, renewTime: acquireTime },
  ])('by an address with only an acquire time, and not by %j', (spec) =>
    expect(programOf('Lease', objectIn('x', {}, { spec }))).toBeUndefined(),
  );

  it('by a ConfigMap’s name only if a pod owns that', () =>
    expect(mayBeDurationlessLock('ConfigMap', objectIn('x-lock', {}))).toBe(false));
});

it.each(['Succeeded', 'Failed'])('a pod in the phase %s has finished', (phase) =>
  expect(podTerminationKindOf(pod('a-0', { phase }))).toBe('finished'),
);

it('of several holders, only those are reported whose pod is known and has ended', () => {
  const known = { namespace: 'team', name: 'a-0', told: 'identity', state: 'gone' } as const;
  const ends = [
    { pod: known, end: null },
    { pod: null, end: 'deleted' },
    { pod: known, end: 'deleted' },
  ] as const;
  const holders = ends.map((each) => ({ identity: 'a-0', role: null, podName: 'a-0', ...each }));
  const reports = deadHolderReportsOf({ lock, state: heldByA, program: 'Apache Camel', holders }, formatStep);
  expect(reports.map(({ evidence }) => evidence)).toEqual(['the pod team/a-0 holds it, and is gone']);
});
