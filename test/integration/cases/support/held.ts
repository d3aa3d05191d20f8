import type { TestCluster } from './test-cluster.ts';
import { clientGo } from './leases.ts';
import type { TestLock } from './test-lock.ts';

/** A Lease that `a` holds with client-go, and that the server has observed. */
export async function heldByA(cluster: TestCluster, name: string, durationS = 15): Promise<TestLock> {
  const lock = cluster.lock(name);
  await lock.allows(() => clientGo(cluster.a).create(lock, { holder: 'a', durationS }));
  await lock.seen();
  return lock;
}
