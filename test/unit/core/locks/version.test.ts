import { expect, it } from 'vitest';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { readResourceVersion } from '../../../../src/core/locks/version.ts';

it.each<[unknown, number | bigint | null]>([
  ['1', 1],
  ['987654321012345', 987_654_321_012_345],
  ['9007199254740991', Number.MAX_SAFE_INTEGER],
  ['9007199254740992', 9_007_199_254_740_992n],
  ['1760000000000000001', 1_760_000_000_000_000_001n],
  ['1'.repeat(41), null],
  ['0', null],
  ['01', null],
  ['', null],
  ['abc', null],
  [7, null],
  [undefined, null],
])('the resource version %j is %s', (resourceVersion, version) => {
  expect(readResourceVersion({ metadata: { resourceVersion } })).toBe(version);
  for (const kind of ['Lease', 'ConfigMap', 'Endpoints'] as const)
    expect(readLock(kind, { metadata: { resourceVersion } }).version).toBe(version);
});
