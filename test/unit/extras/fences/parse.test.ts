import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseFence } from '../../../../src/extras/fences/parse.ts';
import { fence, manifestWith } from '../../../support/extras/fences/fence.ts';

describe('parseFence', () => {
  it('reads a fence', () => expect(parseFence(manifestWith())).toEqual({ fence }));

  it.each([
    ['metadata.namespace', manifestWith({ namespace: undefined })],
    ['metadata.name', manifestWith({ name: 'a.b' })],
    ['apiVersion', { ...manifestWith(), apiVersion: 'lockwarden.dev/v2' }],
    ['spec.lock', manifestWith({ lock: undefined })],
    ['spec.lock', manifestWith({ lock: "x' || true" })],
    ['spec.candidates.workload', manifestWith({ candidates: { serviceAccount: 'a', workload: '.*' } })],
    ['spec.writes', manifestWith({ writes: [] })],
    ['spec.enforcement', manifestWith({ enforcement: 'Fail' })],
    ['spec.lease', manifestWith({ lease: 'x' })],
    ['spec.writes.0.namespace', manifestWith({ writes: [{ resources: ['pods'], namespace: 'x' }] })],
    ['spec.writes.0.objects.a b', manifestWith({ writes: [{ resources: ['a'], objects: { 'a b': 'x' } }] })],
  ])('reports a mistake in %s', (place, value) => {
    const parsed = parseFence(value);
    expect('faults' in parsed && parsed.faults.map(({ path }) => path.join('.'))).toEqual([place]);
  });

  it('never throws', () =>
    fc.assert(
      fc.property(fc.anything(), (value) => {
        const parsed = parseFence(value);
        expect('faults' in parsed && parsed.faults.length > 0).toBe(true);
      }),
    ));
});
