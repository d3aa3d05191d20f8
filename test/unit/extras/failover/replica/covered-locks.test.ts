import { expect, test } from 'vitest';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { CoveredLocks } from '../../../../../src/extras/failover/replica/covered-locks.ts';
import type { HolderDeclaredDead } from '../../../../../src/extras/failover/replica/self-check.ts';
import { LockMemories } from '../../../../../src/webhook/judge/lock-memories.ts';
import { lease, orders, type Written } from '../../../../support/inspect/leases.ts';

/** A lock that is renewed every two seconds, in a replica that has room for one lock. */
class World {
  readonly memories = new LockMemories({ locksMax: 1 });
  readonly covered = new CoveredLocks(() => this.isCovered);
  /** For each change, whether failover has to handle it. */
  readonly heard: boolean[] = [];
  isCovered = true;
  #atMs = 0;

  constructor() {
    this.memories.onShown((...change) => this.heard.push(this.covered.shown(...change) !== undefined));
  }

  get size(): number {
    return [...this.covered.all()].length;
  }

  write(written: Written = {}, lock = orders): this {
    const atMs = (this.#atMs += 2_000);
    const object = lease(lock, { renewedAgoMs: -atMs, version: atMs + 1, ...written });
    this.memories.stored(lock, readLock('Lease', object), monotonicMs(atMs), 'watch');
    return this;
  }

  delete(): this {
    this.memories.deleted(orders, null, monotonicMs(this.#atMs + 1_000));
    return this;
  }
}

test('a policy covers a lock from its next renewal on, and until the first one without the policy', () => {
  const world = new World();
  world.isCovered = false;
  world.write().write();
  world.isCovered = true;
  world.write().write().write();
  expect(world.covered.get(orders)?.pace?.rhythm.gapsMs).toEqual([2_000, 2_000]);
  world.isCovered = false;
  expect(world.write().covered.get(orders)?.pace).toBeNull();
  expect(world.heard).toEqual([false, false, true, true, true, true]);
});

test('a renewal of a lock that is not covered proves that etcd accepts writes', () => {
  const world = new World();
  world.isCovered = false;
  expect(world.write().write().covered.lastWriteAt).toBe(4_000);
});

test.each<[string, (world: World) => World]>([
  ['deleted', (world) => world.delete()],
  ['evicted', (world) => world.write({ holder: null }, { ...orders, name: 'other' })],
])('a lock that is %s leaves nothing behind, and failover hears of it', (_, end) => {
  const world = end(new World().write());
  expect([world.size, world.heard.at(-1)]).toEqual([0, true]);
});

test('that a holder was declared dead outlives the release, but not the deletion', () => {
  const world = new World().write();
  const declaration = {} as HolderDeclaredDead;
  const covered = world.covered.get(orders)!;
  // The watch may show a release before its request is answered.
  world.write({ holder: null });
  covered.declaration = declaration;
  expect(world.write().covered.get(orders)?.declaration).toBe(declaration);
  expect(world.delete().size).toBe(0);
});
