import { expect, test } from 'vitest';
import { listAt, objectAt, type JsonObject } from '../../../../src/general/json.ts';
import { mergePatch } from '../../../../src/core/locks/merge-patch.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { isPlainRenewal } from '../../../../src/core/locks/renewal.ts';
import { lease, orders, type Written } from '../../../support/inspect/leases.ts';

const first = lease(orders, { renewedAgoMs: 3_000 });
const renewed = (written: Written = {}): JsonObject => lease(orders, { renewedAgoMs: 1_000, ...written });
const [stamp] = listAt(renewed(), 'metadata', 'managedFields');
const withStamps = (...changes: readonly object[]): JsonObject =>
  mergePatch(renewed(), {
    metadata: { managedFields: changes.map((each) => ({ ...objectAt(stamp), ...each })) },
  });
const isPlain = (before: JsonObject, after: JsonObject): boolean =>
  isPlainRenewal(readLock('Lease', before), readLock('Lease', after));

test('a later renew time with a later stamp is a plain renewal', () =>
  expect(isPlain(first, renewed())).toBe(true));

test.each<[string, JsonObject]>([
  ['another holder', renewed({ holder: 'b' })],
  ['no holder', renewed({ holder: null })],
  ['a longer lease', renewed({ durationS: 16 })],
  ['the same renew time', renewed({ renewedAgoMs: 3_000 })],
  ['an earlier renew time', renewed({ renewedAgoMs: 4_000, stampedAgoMs: 0 })],
  ['no renew time', renewed({ renewedAgoMs: null, stampedAgoMs: 0 })],
  ['another count', renewed({ transitions: 1 })],
  ['an acquire time', mergePatch(renewed(), { spec: { acquireTime: '2026-03-01T12:00:00.000000Z' } })],
  ['another uid', mergePatch(renewed(), { metadata: { uid: 'other' } })],
  ['a deletion time', mergePatch(renewed(), { metadata: { deletionTimestamp: '2026-03-01T12:00:00Z' } })],
  ['an earlier stamp', renewed({ stampedAgoMs: 9_000 })],
  ['no stamps', renewed({ stampedAgoMs: null })],
  ['another manager', withStamps({ manager: 'other' })],
  ['a second manager', withStamps({}, { manager: 'other' })],
  ['a stamp that owns less', withStamps({ fieldsV1: { 'f:spec': { 'f:renewTime': {} } } })],
])('a write with %s is not', (_, after) => expect(isPlain(first, after)).toBe(false));

test.each<Written>([{ holder: null }, { durationS: null }])('a record with %j has no renewals', (written) =>
  expect(isPlain(lease(orders, written), renewed(written))).toBe(false),
);

test.each<Written>([{}, { holder: 'b' }, { stampedAgoMs: null }, { holder: null, renewedAgoMs: null }])(
  'a known state does not change how %j is read',
  (written) =>
    expect(readLock('Lease', renewed(written), readLock('Lease', first))).toEqual(
      readLock('Lease', renewed(written)),
    ),
);

test('a write that changes one of two stamps is no plain renewal', () => {
  const helm = { manager: 'helm', fieldsV1: {} };
  const before = mergePatch(first, {
    metadata: {
      managedFields: [
        ...listAt(first, 'metadata', 'managedFields').map((each) => objectAt(each)),
        { ...objectAt(stamp), ...helm },
      ],
    },
  });
  expect(isPlain(before, withStamps({}, helm))).toBe(true);
  expect(isPlain(before, withStamps({}, { ...helm, time: '2020-01-01T00:00:00Z' }))).toBe(false);
  expect(isPlain(before, withStamps({}, { ...helm, fieldsV1: { 'f:spec': { 'f:renewTime': {} } } }))).toBe(
    false,
  );
});
