/** The released record, against what the recorded clients write and need. `npm run trials -- clients` runs the clients themselves. */
import { describe, expect, it } from 'vitest';
import type { LockKind } from '../../../../src/core/lock.ts';
import { leaderAnnotation } from '../../../../src/core/locks/annotation.ts';
import { fieldsOf, objectAt, parseJson, textAt, type JsonObject } from '../../../../src/core/locks/json.ts';
import { mergePatch } from '../../../../src/core/locks/merge-patch.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { placeholderFor, releasePatch } from '../../../../src/core/locks/release.ts';
import { isOfJavaClient } from '../../../../src/core/names/java-client.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { leaseReleasePatch } from '../../../../src/features/failover/release.ts';
import { entry, heldByA, lock, t0, withEntries } from '../../../support/locks.ts';
import { recordings, writesOf } from '../../../support/recordings.ts';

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

it('recognises the Java client under Spring’s user agent', () => {
  const entries = [entry('Spring-Cloud-Kubernetes-Application', t0, { holder: true })];
  expect(isOfJavaClient(withEntries(heldByA, entries))).toBe(true);
});
