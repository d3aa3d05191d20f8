/** Several changes to the lines of one shard, compared with a set of versions for each lock. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { LockRef } from '../../../../src/core/lock.ts';
import { noSharedLockFacts, versionsOfFacts } from '../../../../src/core/memory/shared-facts.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { storedHolderPodsMax } from '../../../../src/webhook/facts/fact-entry.ts';
import {
  buildFactShard,
  factsInShard,
  mergeFactsIntoLines,
  type FactLines,
  type LineChange,
} from '../../../../src/webhook/facts/fact-shard.ts';
import { cases } from '../../../support/effort.ts';

const locks: readonly LockRef[] = [
  { kind: 'Lease', namespace: 'team', name: 'orders' },
  { kind: 'Lease', namespace: 'team', name: 'orders-2' },
  { kind: 'ConfigMap', namespace: 'team', name: 'orders' },
];
const versions = fc.subarray([1, 2, 3, 4, 5, 6, 7], { maxLength: 3 });
const change = fc.record({ lock: fc.constantFrom(...locks), added: versions, undone: versions });
type Change = typeof change extends fc.Arbitrary<infer T> ? T : never;

function lineChangeOf({ lock, added, undone }: Change): LineChange {
  const fact = { uid: 'u', holder: 'h', acquireTime: null, transitions: null, pod: null };
  const holderPodFacts = added.map((version) => ({ ...fact, version }));
  return { lock, facts: { holderPodFacts, deleted: null }, undone };
}

function versionsAfter(before: readonly number[], { added, undone }: Change): readonly number[] {
  const left = [...new Set([...before, ...added])].filter((version) => !undone.includes(version));
  return left.sort((a, b) => a - b).slice(-storedHolderPodsMax);
}

it('each lock keeps its newest facts that are not undone, however the changes are batched', async () => {
  const batches = fc.array(fc.array(change, { minLength: 2, maxLength: 5 }), { minLength: 1, maxLength: 3 });
  const property = fc.property(batches, (all) => {
    let lines: FactLines = new Map();
    for (const batch of all)
      ({ lines } = mergeFactsIntoLines(lines, batch.map(lineChangeOf), monotonicMs(0)));
    const shard = buildFactShard('shard', 'own', lines);
    for (const lock of locks) {
      const own = all.flat().filter((each) => each.lock === lock);
      const facts = factsInShard(shard, lock) ?? noSharedLockFacts;
      expect(versionsOfFacts(facts)).toEqual(own.reduce(versionsAfter, []));
    }
  });
  await fc.assert(property, { numRuns: cases(1_000) });
});
