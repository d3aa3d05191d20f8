import type { Ground } from './ground.ts';
import { clientGo } from './leases.ts';
import type { Trial } from './trial.ts';

/** A Lease that `a` holds with client-go, and that the server has observed. */
export async function heldByA(ground: Ground, name: string, durationS = 15): Promise<Trial> {
  const lock = ground.trial(name);
  await lock.allows(() => clientGo(ground.a).create(lock, { holder: 'a', durationS }));
  await lock.seen();
  return lock;
}
