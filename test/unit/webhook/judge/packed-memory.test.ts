/** An entry packs its memory. Nothing may be lost, and a memory that was read must not change afterwards. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  emptyLockMemory,
  nextLockMemory,
  type LockMemoryEvent,
  type LockMemory,
} from '../../../../src/core/memory/lock-memory.ts';
import type { LockState } from '../../../../src/core/lock.ts';
import { renewalPairOf } from '../../../../src/core/memory/stored.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { LockEntry } from '../../../../src/webhook/judge/lock-table.ts';
import { flattenLockMemory } from '../../../../src/webhook/judge/packed-memory.ts';
import { metadataOf } from '../../../../src/core/locks/fields.ts';
import { readLease } from '../../../../src/core/locks/lease.ts';
import { anyBasis } from '../../core/events.ts';
import { lease, orders, type Written } from '../../../support/inspect/leases.ts';
import { cases } from '../../../support/effort.ts';

const stampOf = (manager: string, fieldsV1: object) => ({ manager, time: '2026-03-01T12:00:00Z', fieldsV1 });
const renewer = stampOf('elector', { 'f:spec': { 'f:renewTime': {} }, 'f:metadata': {} });
const labeller = stampOf('kubectl', { 'f:metadata': {} });

interface Step {
  readonly kind?: 'listed' | 'admitted' | 'gone' | 'restored';
  readonly written?: Written;
  readonly metadata?: object;
}

const steps: readonly Step[] = [
  ...(['listed', 'admitted', 'gone', 'restored'] as const).map((kind) => ({ kind })),
  ...['b', null].map((holder) => ({ written: { holder } })),
  ...[1, null].map((durationS) => ({ written: { durationS } })),
  ...[0, null].map((renewedAgoMs) => ({ written: { renewedAgoMs } })),
  { written: { stampedAgoMs: null, transitions: 3 } },
  { metadata: { managedFields: [labeller, renewer] } },
  { metadata: { managedFields: [renewer, labeller] } },
  { metadata: { deletionTimestamp: '2026-03-01T12:00:00Z' } },
  ...['', '1790000000000000001'].map((resourceVersion) => ({ metadata: { resourceVersion } })),
  { metadata: { uid: 'another' } },
];

function stateOf({ written, metadata }: Step, index: number): LockState {
  const object = lease(orders, { renewedAgoMs: -2_000 * index, version: index + 1, ...written });
  return readLease({ ...object, metadata: { ...metadataOf(object), ...metadata } });
}

function eventOf(step: Step, index: number): LockMemoryEvent {
  const state = stateOf(step, index);
  const at = monotonicMs(2_000 * index);
  if (step.kind === 'gone') return { kind: 'gone', state, at, serverNow: null };
  if (step.kind === 'restored') return { kind: 'restored', version: index };
  if (step.kind !== 'admitted')
    return { kind: 'shown', state, source: step.kind === 'listed' ? 'list' : 'watch', at, serverNow: null };
  const { renewTime } = renewalPairOf(stateOf({}, index + 1));
  const pod = { namespace: 'team', name: 'a', uid: `pod-${index}` };
  return { kind: 'admitted', effect: { kind: 'asserted', ...anyBasis, holder: 'a', renewTime, pod }, at };
}

it('packs a lock that is only renewed', () => {
  const events = [{}, {}, {}].map(eventOf);
  expect(flattenLockMemory(events.reduce(nextLockMemory, emptyLockMemory))).toMatchObject({
    holder: 'a',
    version: 3,
  });
});

it('gives the same memories as `next`, whatever happens to the lock', async () => {
  const anySteps = fc.array(fc.oneof(fc.constant({}), fc.constantFrom(...steps)), { maxLength: 24 });
  const property = fc.property(anySteps, (each) => {
    const entry = new LockEntry(orders);
    const read: LockMemory[] = [];
    const expected: LockMemory[] = [];
    for (const event of each.map(eventOf)) {
      entry.apply(event);
      read.push(entry.memory);
      expected.push(nextLockMemory(expected.at(-1) ?? emptyLockMemory, event));
    }
    expect(read).toStrictEqual(expected);
  });
  await fc.assert(property, { numRuns: cases(500) });
});
