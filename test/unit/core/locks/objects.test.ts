import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  hasLeaderAnnotation,
  leaderAnnotation,
  readAnnotatedLock,
} from '../../../../src/core/locks/annotation.ts';
import { readLease } from '../../../../src/core/locks/lease.ts';
import { parseTimestampMs, readClientWrittenTime } from '../../../../src/core/locks/recorded-time.ts';
import { lockKindOf } from '../../../../src/core/locks/registry.ts';
import { toLockWrite, type LockAdmissionRequest } from '../../../../src/core/locks/write.ts';
import { cases } from '../../../support/effort.ts';

const t = '2026-03-01T12:00:00.123456Z';

describe('recorded times', () => {
  it.each([
    ['2026-03-01T12:00:00Z', '2026-03-01T12:00:00.000Z'],
    ['2026-03-01T12:00:00.123456Z', '2026-03-01T12:00:00.123Z'],
    ['2026-03-01T12:00:00.999999999Z', '2026-03-01T12:00:00.999Z'],
    ['2026-03-01T14:00:00+02:00', '2026-03-01T12:00:00.000Z'],
    ['2026-03-01T14:00:00+0200', '2026-03-01T12:00:00.000Z'],
    ['2026-03-01T06:30:00.5-05:30', '2026-03-01T12:00:00.500Z'],
    ['2026-03-01 12:00:00Z', '2026-03-01T12:00:00.000Z'],
    ['9999-12-31T23:59:59Z', '9999-12-31T23:59:59.000Z'],
    ['0001-01-01T00:00:01Z', '0001-01-01T00:00:01.000Z'],
  ])('%s is %s', (text, iso) => expect(parseTimestampMs(text)).toBe(Date.parse(iso)));

  it.each([0, 99, 1900, 1969, 2000, 2024, 2026, 2100])(
    'agree with Date on each day of the year %i',
    (year) => {
      const firstMs = new Date(0).setUTCFullYear(year);
      const days = Array.from({ length: 366 }, (_, day) => firstMs + day * 86_400_000);
      expect(days.map((ms) => parseTimestampMs(new Date(ms).toISOString()))).toEqual(days);
    },
  );

  it.each([
    '2026-03-01T12:00:00',
    '2026-03-01 12:00:00.5',
    '2026-02-30T12:00:00Z',
    '2026-03-01T24:00:00Z',
    '2026-03-01',
    'now',
    '',
  ])('%j is not a valid instant', (text) => expect(parseTimestampMs(text)).toBeNull());

  it('keep their text, so that they can be compared', () =>
    expect(readClientWrittenTime('tomorrow')).toEqual({ raw: 'tomorrow', at: null }));

  it.each([null, undefined, '', 5, '0001-01-01T00:00:00Z', '0001-01-01T00:00:00.000000Z'])(
    '%j counts as absent',
    (value) => expect(readClientWrittenTime(value)).toBeNull(),
  );
});

const managed = (manager: string, fieldsV1: unknown, more: object = {}) => ({
  manager,
  operation: 'Update',
  apiVersion: 'coordination.k8s.io/v1',
  time: '2026-03-01T12:00:00Z',
  fieldsType: 'FieldsV1',
  fieldsV1,
  ...more,
});

describe('a Lease', () => {
  it('is read with its record and stamps', () => {
    const state = readLease({
      metadata: {
        uid: 'u',
        managedFields: [
          managed('a', { 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {} } }),
          managed('b', { 'f:metadata': {} }),
        ],
      },
      spec: {
        holderIdentity: 'a',
        leaseDurationSeconds: 15,
        acquireTime: t,
        renewTime: t,
        leaseTransitions: 3,
      },
    });
    expect(state).toMatchObject({ uid: 'u', terminating: false, stamps: { count: 2 } });
    expect(state.reading).toMatchObject({
      record: { holder: 'a', leaseDurationMs: 15_000, transitions: 3, renewTime: { raw: t } },
    });
    expect(state.stamps.entries).toMatchObject([
      { manager: 'a', at: Date.parse('2026-03-01T12:00:00Z'), ownsRenewTime: true, ownsHolder: true },
      { manager: 'b', ownsRenewTime: false, ownsHolder: false },
    ]);
  });

  it('without a spec is a lock that nobody holds', () =>
    expect(readLease({ metadata: {} }).reading).toMatchObject({
      kind: 'record',
      record: { holder: null, leaseDurationMs: null },
    }));

  it('with a deletion timestamp is terminating', () =>
    expect(readLease({ metadata: { deletionTimestamp: '2026-03-01T12:00:00Z' } }).terminating).toBe(true));

  it('an updater has an entry for each version, an applier one for all', () => {
    const keys = (operation: string): string[] =>
      readLease({
        metadata: {
          managedFields: [managed('a', {}, { operation }), managed('a', {}, { operation, apiVersion: 'v2' })],
        },
      }).stamps.entries.map((each) => each.key);
    expect(new Set(keys('Update')).size).toBe(2);
    expect(new Set(keys('Apply')).size).toBe(1);
  });

  it('keeps at most 64 entries, and their number', () => {
    const managedFields = Array.from({ length: 10_000 }, (_, i) => managed(String(i), {}));
    const { stamps } = readLease({ metadata: { managedFields } });
    expect(stamps.entries).toHaveLength(64);
    expect(stamps.count).toBe(10_000);
  });

  it('tolerates entries that have no time or are malformed', () => {
    const managedFields = [
      null,
      5,
      managed('a', { 'f:spec': { 'f:renewTime': {} } }, { time: undefined }),
      managed('a', 'odd'),
    ];
    const { stamps } = readLease({ metadata: { managedFields } });
    expect(stamps.entries.map((each) => [each.at, each.ownsRenewTime])).toEqual([
      [null, false],
      [null, false],
      [null, true],
      [Date.parse('2026-03-01T12:00:00Z'), false],
    ]);
  });

  it('own properties only are read', () => {
    const object = Object.create({ spec: { holderIdentity: 'inherited' } }) as object;
    expect(readLease(object).reading).toMatchObject({ record: { holder: null } });
  });
});

describe('a ConfigMap or Endpoints', () => {
  const annotated = (text: unknown) => ({ metadata: { annotations: { [leaderAnnotation]: text } } });

  it('is read by its annotation', () => {
    expect(readAnnotatedLock(annotated('{"holderIdentity":"a"}')).reading).toMatchObject({
      record: { holder: 'a' },
    });
    expect(readAnnotatedLock({ metadata: { annotations: {} } }).reading).toEqual({ kind: 'none' });
    expect(readAnnotatedLock(annotated('{')).reading).toMatchObject({ kind: 'unreadable' });
  });

  it('its stamps are those of the annotation', () => {
    const object = {
      metadata: {
        managedFields: [
          managed('a', { 'f:metadata': { 'f:annotations': { [`f:${leaderAnnotation}`]: {} } } }),
        ],
      },
    };
    expect(readAnnotatedLock(object).stamps.entries[0]).toMatchObject({
      ownsRenewTime: true,
      ownsHolder: true,
    });
  });

  it('has a record only if the annotation exists', () => {
    expect(hasLeaderAnnotation(annotated(''))).toBe(true);
    expect(hasLeaderAnnotation({ metadata: {} })).toBe(false);
    expect(hasLeaderAnnotation({ metadata: { annotations: null } })).toBe(false);
  });
});

const request: LockAdmissionRequest = {
  kind: { group: 'coordination.k8s.io', kind: 'Lease' },
  subResource: '',
  namespace: 'team',
  name: 'election',
  operation: 'UPDATE',
  userInfo: {
    username: 'system:serviceaccount:team:candidate',
    groups: ['g'],
    extra: {
      'authentication.kubernetes.io/pod-name': ['a-0'],
      'authentication.kubernetes.io/pod-uid': ['uid'],
    },
  },
  object: { metadata: { name: 'election' } },
  oldObject: { metadata: { name: 'election' } },
  dryRun: true,
};

describe('an admission request', () => {
  it('has a release reason only if `lockwarden release` sent it', () => {
    const object = { metadata: { annotations: { 'lockwarden.dev/release-reason': 'it hung' } } };
    const by = (fieldManager: string) => toLockWrite({ ...request, object, fieldManager });
    expect(by('lockwarden-release')).toMatchObject({ releaseReason: 'it hung' });
    expect(by('manager')).not.toHaveProperty('releaseReason');
  });

  it('becomes a write', () =>
    expect(toLockWrite(request)).toMatchObject({
      operation: 'UPDATE',
      lock: { kind: 'Lease', namespace: 'team', name: 'election' },
      requester: {
        username: 'system:serviceaccount:team:candidate',
        groups: ['g'],
        pod: { name: 'a-0', uid: 'uid' },
      },
      dryRun: true,
    }));

  it('takes the name from the object if the request has none', () => {
    expect(toLockWrite({ ...request, name: '', object: null })).toMatchObject({
      lock: { name: 'election' },
      after: null,
    });
    expect(toLockWrite({ ...request, name: '', oldObject: null, operation: 'CREATE' })).toMatchObject({
      lock: { name: 'election' },
      before: null,
    });
  });

  it('names no pod unless the token names both its name and uid', () => {
    const userInfo = { ...request.userInfo, extra: { 'authentication.kubernetes.io/pod-uid': ['uid'] } };
    expect(toLockWrite({ ...request, userInfo })).toMatchObject({ requester: { pod: null } });
  });

  it.each([
    [{ kind: { group: '', kind: 'Secret' } }, '`Secret` is no kind of lock'],
    [
      { kind: { group: 'coordination.k8s.io', kind: 'LeaseCandidate' } },
      '`LeaseCandidate` is no kind of lock',
    ],
    [{ kind: { group: 'other.io', kind: 'ConfigMap' } }, '`ConfigMap` is no kind of lock'],
    [{ subResource: 'status' }, 'a subresource of `Lease` is no lock'],
    [{ operation: 'CONNECT' }, 'CONNECT writes nothing'],
  ] as const)('is no write to a lock: %j', (change, why) =>
    expect(toLockWrite({ ...request, ...change })).toEqual({ notALock: why }),
  );

  it('knows the kinds', () => {
    expect(lockKindOf({ group: '', kind: 'Endpoints' })).toBe('Endpoints');
    expect(lockKindOf({ group: '', kind: 'ConfigMap' })).toBe('ConfigMap');
  });

  it('never throws, whatever the objects are', () =>
    fc.assert(
      fc.property(
        fc.anything(),
        fc.anything(),
        fc.constantFrom('Lease', 'ConfigMap'),
        (object, oldObject, kind) => {
          const group = kind === 'Lease' ? 'coordination.k8s.io' : '';
          expect(toLockWrite({ ...request, kind: { group, kind }, object, oldObject })).toHaveProperty(
            'lock',
          );
        },
      ),
      { numRuns: cases(1000) },
    ));

  it('never throws for objects with fields of the wrong type', async () => {
    const odd = fc.oneof(fc.anything(), fc.constantFrom('a', 5, null, [], {}, '2026-03-01T12:00:00Z'));
    const near = fc.record({
      metadata: fc.record(
        {
          uid: odd,
          name: odd,
          managedFields: fc.oneof(odd, fc.array(odd)),
          annotations: fc.record({ [leaderAnnotation]: odd }),
        },
        { requiredKeys: [] },
      ),
      spec: fc.record(
        {
          holderIdentity: odd,
          leaseDurationSeconds: odd,
          renewTime: odd,
          acquireTime: odd,
          leaseTransitions: odd,
        },
        { requiredKeys: [] },
      ),
    });
    await fc.assert(
      fc.property(near, near, (object, oldObject) => {
        expect(readLease(object).reading.kind).toBe('record');
        expect(['record', 'none', 'unreadable']).toContain(readAnnotatedLock(oldObject).reading.kind);
      }),
      { numRuns: cases(1000) },
    );
  });
});
