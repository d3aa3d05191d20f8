import type { TestCluster } from './test-cluster.ts';
import { clientGo } from './leases.ts';
import type { TestLock } from './test-lock.ts';

/** LIMIT: a lease that outlasts its case, also if each request takes seconds. */
export const liveS = 45;

/** LIMIT: a lease during which a write must be rejected, and whose end the case then waits for. It has room for a few slow requests. */
export const awaitedS = 15;

/** A Lease that `a` holds with client-go, and that the server has observed. */
export async function heldByA(cluster: TestCluster, name: string, durationS = liveS): Promise<TestLock> {
  const lock = cluster.lock(name);
  await lock.allows(() => clientGo(cluster.a).create(lock, { holder: 'a', durationS }));
  await lock.seen();
  return lock;
}
