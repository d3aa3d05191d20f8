/** The released record, against what the recorded clients write and need. `npm run trials -- clients` runs the clients themselves. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LockKind } from '../../../../src/core/lock.ts';
import { leaderAnnotation } from '../../../../src/core/locks/annotation.ts';
import { fieldsOf, objectAt, parseJson, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { mergePatch } from '../../../../src/core/locks/merge-patch.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { placeholderFor, releasePatch } from '../../../../src/core/locks/release.ts';
import { isOfJavaClient } from '../../../../src/core/names/java-client.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { leaseReleasePatch } from '../../../../src/extras/failover/release.ts';
import { entry, heldByA, lock, t0, withEntries } from '../../../support/locks.ts';
import { recordings, writesOf } from '../../../support/recordings.ts';
import { cases } from '../../../support/effort.ts';

const kindOf = (object: JsonObject) => textAt(object, 'kind') as LockKind;
const stateOf = (object: JsonObject) => readLock(kindOf(object), object);
const annotationIn = (object: JsonObject) => textAt(object, 'metadata', 'annotations', leaderAnnotation);
const recordIn = (object: JsonObject) =>
  kindOf(object) === 'Lease' ? objectAt(object, 'spec') : fieldsOf(parseJson(annotationIn(object)));
const released = (object: JsonObject, isOfJava = isOfJavaClient(stateOf(object))) =>
  mergePatch(object, releasePatch({ kind: kindOf(object), object, isOfJava, atMs: t0 }));
/** The keys, types and formats, without the values. */
const formOf = (record: JsonObject) =>
  JSON.stringify({ ...record, holderIdentity: undefined }).replace(/\d/g, '0');

describe.each(recordings())('a lock of %s', (name) => {
  const extra = { data: { job: '1' }, metadata: { labels: { app: 'a' }, annotations: { note: 'b' } } };
  const held = writesOf(name)
    .filter(({ stored }) => stored)
    .map(({ request }) => mergePatch(fieldsOf(request.object), extra))
    .filter((object) => lockRecordOf(stateOf(object))?.holder != null);
  const freeHolder = name.startsWith('java-') ? undefined : '';

  it('has its client’s form in every write', () => {
    const form = name.startsWith('fabric8') ? 'fabric8' : name.startsWith('python') ? 'Python' : 'client-go';
    for (const { request } of writesOf(name)) {
      const object = fieldsOf(request.object);
      expect(stateOf(object).reading).toMatchObject({
        kind: 'record',
        ...(kindOf(object) !== 'Lease' && { form }),
      });
    }
  });

  it('is released in its own form, with its labels and data', () => {
    expect(held).not.toEqual([]);
    for (const object of held) {
      const after = released(object);
      expect(recordIn(after)['holderIdentity']).toBe(freeHolder);
      expect(formOf(recordIn(after))).toBe(formOf(recordIn(object)));
      expect(lockRecordOf(stateOf(after))?.holder).toBeNull();
      expect(after).toMatchObject(extra);
    }
  });

  it.runIf(held.some((each) => kindOf(each) === 'Lease'))(
    'gets the same record from an early release',
    () => {
      const lease = held.findLast((each) => kindOf(each) === 'Lease') ?? {};
      const patch = leaseReleasePatch({ ...stateOf(lease), version: 1 }, t0);
      expect(recordIn(mergePatch(lease, patch))).toEqual(recordIn(released(lease)));
    },
  );

  it('is readable for its client after a deletion', () => {
    for (const object of held) {
      const placeholder = placeholderFor({ ...lock, kind: kindOf(object) });
      const after = released(placeholder, isOfJavaClient(stateOf(object)));
      const { holderIdentity, ...rest } = recordIn(after);
      expect(holderIdentity).toBe(freeHolder);
      if (name.startsWith('fabric8'))
        expect(Object.keys(recordIn(after)).sort()).toEqual(Object.keys(recordIn(object)).sort());
      expect(rest['renewTime']).toBe('2026-03-01T12:00:00.000000Z');
      expect(lockRecordOf(stateOf(after))).toMatchObject({ holder: null, leaseDurationMs: 1_000 });
    }
  });
});

it.each([
  '{"holderIdentity": "HOLDER", "holderKey": "canary", "epoch": 12345678901234567890}',
  '{"holderIdentity":"HOLDER","leaseDurationSeconds":15,"leaseDuration":"PT15S"}',
  '{"holderIdentity":"HOLDER","leaseDuration":15.000000000}',
])('changes only the holder in %s', (text) => {
  const object = { kind: 'ConfigMap', metadata: { annotations: { [leaderAnnotation]: text } } };
  expect(annotationIn(released(object))).toBe(text.replace('HOLDER', ''));
});

it('does not take a lock for the Java client’s, once another client holds it', () => {
  const entries = [
    entry('Kubernetes Java Client', t0),
    entry('dotnet', t0, { holder: true, renewTime: true }),
  ];
  expect(isOfJavaClient(withEntries(heldByA, entries))).toBe(false);
});

it.each([
  ['a Lease, which both of its clients write alike', undefined, false],
  ['fabric8’s annotation', 'fabric8', false],
  ['the official client’s annotation', 'client-go', true],
] as const)(
  'under Spring’s user agent, %s is taken for the Java client’s only by its form',
  (_, form, isOfJava) => {
    const entries = [entry('Spring-Cloud-Kubernetes-Application', t0, { holder: true })];
    const reading = { kind: 'record', record: lockRecordOf(heldByA)!, ...(form && { form }) } as const;
    expect(isOfJavaClient({ ...withEntries(heldByA, entries), reading })).toBe(isOfJava);
  },
);

it('recognises the Java client after a person has edited its record', () => {
  const entries = [
    entry('Kubernetes Java Client', t0),
    entry('kubectl-edit', t0, { holder: true, renewTime: true }),
  ];
  expect(isOfJavaClient(withEntries(heldByA, entries))).toBe(true);
});

describe('any annotation', () => {
  const micro = '2020-01-01T00:00:00.000000Z';
  const goTimes = [micro, '2020-01-01T00:00:00Z', '2020-01-01T00:00:00+02:00', null, undefined];
  const now = '2026-03-01T12:00:00.000000Z';
  const time = fc.constantFrom<unknown>(
    ...goTimes,
    'now',
    '',
    '2020-01-01',
    '2020-02-30T00:00:00Z',
    '2020-01-01 00:00:00',
    5,
  );
  const record = fc.record({
    holderIdentity: fc.oneof(fc.string(), fc.jsonValue({ maxDepth: 1 })),
    acquireTime: time,
    renewTime: time,
    leaderTransitions: fc.constantFrom<unknown>(7, 7, 7, '7', 1.5, 2 ** 31),
  });
  const rest = fc.constantFrom<JsonObject>(
    { leaseDurationSeconds: 15 },
    { leaseDurationSeconds: '15' },
    { leaseDurationSeconds: 15, HolderIdentity: 'b' },
    { leaseDuration: 'PT15S' },
    { leaseDuration: 'soon' },
    { leaseDuration: 'PT15S', note: 'x' },
  );
  const edited = fc
    .tuple(record, rest, fc.nat(2))
    .map(([fields, more, indent]) => JSON.stringify({ ...fields, ...more }, null, indent));
  const texts = fc.oneof(
    { arbitrary: edited, weight: 6 },
    fc.string(),
    fc.json(),
    fc.constantFrom('', 'null', '{"holderIdentity":"a","holderIdentity":"b"}'),
  );

  it('is released as a free record that its client can parse, and a second release changes nothing', async () => {
    const property = fc.property(texts, fc.boolean(), (text, isOfJava) => {
      const object = {
        kind: 'ConfigMap',
        data: { job: '1' },
        metadata: { annotations: { [leaderAnnotation]: text } },
      };
      const after = released(object, isOfJava);
      const { holderIdentity, ...fields } = recordIn(after);
      expect(holderIdentity).toBe(isOfJava ? undefined : '');
      expect(lockRecordOf(stateOf(after))?.holder).toBeNull();
      const isOfFabric8 = 'leaseDuration' in recordIn(object);
      for (const key of ['acquireTime', 'renewTime'])
        expect([now, ...(isOfFabric8 ? [micro] : goTimes)]).toContain(fields[key]);
      if (isOfFabric8)
        expect(Object.keys(fields).sort()).toEqual([
          'acquireTime',
          'leaderTransitions',
          'leaseDuration',
          'renewTime',
        ]);
      expect(fields['leaseDurationSeconds'] ?? 1).toBe(1);
      expect(fields['leaderTransitions'] ?? 0).toBe(recordIn(object)['leaderTransitions'] === 7 ? 7 : 0);
      expect(after['data']).toEqual(object.data);
      expect(released(after, isOfJava)).toEqual(after);
    });
    await fc.assert(property, { numRuns: cases(400) });
  });
});

it('a record that lockwarden cannot read is replaced, although new times would let a client parse it', () => {
  const text = '{"holderIdentity":"a","HolderIdentity":"b","leaseDurationSeconds":15,"renewTime":"now"}';
  const object = { kind: 'ConfigMap', metadata: { annotations: { [leaderAnnotation]: text } } };
  expect(lockRecordOf(stateOf(released(object)))).toMatchObject({ holder: null });
});
