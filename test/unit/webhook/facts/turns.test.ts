import { expect, test } from 'vitest';

import { noSharedLockFacts } from '../../../../src/core/memory/shared-facts.ts';
import { FactWriteScheduler } from '../../../../src/webhook/facts/turns.ts';
import { lock } from '../../../support/locks.ts';

/** Each step queues batches, whose first letter is their namespace, and then writes one. */
function orderOf(steps: readonly (readonly string[])[]): string {
  const turns = new FactWriteScheduler();
  const batchOf = (name: string) =>
    [name, new Map([[name, { lock: { ...lock, namespace: name[0]! }, facts: noSharedLockFacts }]])] as const;
  const queue = new Set<string>();
  return steps
    .map((names) => {
      for (const name of names) queue.add(name);
      const [name] = turns.choose([...queue].map(batchOf))!;
      queue.delete(name);
      return name;
    })
    .join(' ');
}

test('the facts of a quiet namespace overtake those of a busy one', () =>
  expect(orderOf([['a1', 'a2', 'a3', 'a4'], ['b1'], [], ['b2'], []])).toBe('a1 b1 a2 b2 a3'));

test('a busy namespace gets its turn although new ones keep coming', () =>
  expect(orderOf([['a1', 'a2'], ['b1'], ['c1'], ['d1']])).toBe('a1 b1 a2 c1'));

test('256 writes may follow each other at once, and then 40 a second', () => {
  const turns = new FactWriteScheduler();
  const times = [0];
  while (times.length < 800) times.push(times.at(-1)! + turns.pauseMs(times.at(-1)!, times.at(-1)!));
  expect(times[256]).toBe(256);
  expect(times[799]! - times[399]!).toBe(10_000);
});
