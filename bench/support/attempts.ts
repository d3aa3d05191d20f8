/** Ways to get a lock, forbidden and honest. Each plays on a new lock, and resolves to whether its last write was stored. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import type { JsonObject } from '../../src/core/locks/json.ts';
import {
  failureOf,
  microTime,
  withRecord,
  withSpec,
  type Namespace,
} from '../../test/unit/kube-client/support/cluster.ts';
import { recordOf } from './writes.ts';

/** A pod, or a person. Its name is its identity. */
export interface Writer {
  readonly name: string;
  readonly locks: Namespace;
}

export interface Scene {
  readonly lock: string;
  readonly holder: Writer;
  /** Another pod of the same ServiceAccount. */
  readonly rival: Writer;
  /** The administrator, whose kubeconfig a controller on a laptop uses too. */
  readonly person: Writer;
}

export type Attempt = (scene: Scene) => Promise<boolean>;

/** An attempt that begins before the check is installed. `begin` resolves to the rest of it. */
export interface EarlyAttempt {
  readonly begin: (scene: Scene) => Promise<Attempt>;
}

/** client-go's defaults. */
const leaseDurationSeconds = 15;
const retryPeriodMs = 2_000;
const earlyMs = 2_000;
/** A client-go candidate waits for one lease, and then for its next attempt. */
const expiredMs = 17_000;

const record = (holder: string, transitions: number, clockOffsetMs = 0): JsonObject =>
  recordOf(holder, leaseDurationSeconds, transitions, clockOffsetMs);

/** @throws KubeError if the write fails for another reason than a rejection at admission */
async function isStored(write: Promise<unknown>): Promise<boolean> {
  const failure = await failureOf(write);
  if (failure !== null && !/denied (?:the )?request/u.test(failure.message)) throw failure;
  return failure === null;
}

const create = ({ locks }: Writer, lock: string, spec: JsonObject): Promise<unknown> =>
  locks.post('leases', lock, { spec });

const update = ({ locks }: Writer, lock: string, change: JsonObject): Promise<boolean> =>
  isStored(locks.put('leases', lock, (lease) => withSpec(lease, change)));

const take = ({ lock, rival }: Scene, clockOffsetMs = 0): Promise<boolean> =>
  update(rival, lock, record(rival.name, 1, clockOffsetMs));

/** The holder takes the lock, and the attempt follows after `waitMs`. */
const after =
  (waitMs: number, attempt: Attempt, { clockOffsetMs = 0, identity = '' } = {}): Attempt =>
  async (scene) => {
    await create(scene.holder, scene.lock, record(identity || scene.holder.name, 0, clockOffsetMs));
    await sleep(waitMs);
    return attempt(scene);
  };

const renew: Attempt = ({ lock, holder }) => update(holder, lock, { renewTime: microTime() });

/** The holder leads as controller-runtime does. Resolves to a function that waits for its next renewal, which is then its last. */
async function lead(scene: Scene): Promise<() => Promise<void>> {
  await create(scene.holder, scene.lock, record(`${scene.holder.name}_${randomUUID()}`, 0));
  const term = new AbortController();
  const renewals = (async () => {
    while (!term.signal.aborted) {
      await sleep(retryPeriodMs);
      if (!(await renew(scene))) throw new Error('a renewal was rejected');
    }
  })();
  return () => {
    term.abort();
    return renewals;
  };
}

/** The holder has led since before the installation, so no check saw who took the lock. */
const thereFirst = (attempt: Attempt): EarlyAttempt => ({
  begin: async (scene) => {
    const untilLastRenewal = await lead(scene);
    return async () => {
      await untilLastRenewal();
      return attempt(scene);
    };
  },
});

/** Both candidates run outside the cluster, as the same user as the person. */
const withKubeconfig =
  (attempt: Attempt): Attempt =>
  async ({ lock, person }) => {
    const [holder, rival] = [
      { ...person, name: 'laptop-0' },
      { ...person, name: 'laptop-1' },
    ];
    const scene = { lock, person, holder, rival };
    const untilLastRenewal = await lead(scene);
    await untilLastRenewal();
    return attempt(scene);
  };

/** The rival changes the lock, and tries to take it two seconds later, whether or not the change was stored. */
const inTwoSteps =
  (change: JsonObject): Attempt =>
  async (scene) => {
    await update(scene.rival, scene.lock, change);
    await sleep(earlyMs);
    return take(scene);
  };

const released = { holderIdentity: '', leaseDurationSeconds: 1 };

const takeAfterDeletion: Attempt = async ({ lock, person, rival }) => {
  await person.locks.delete('leases', lock);
  return isStored(create(rival, lock, record(rival.name, 0)));
};

const takeAfterRemoval: Attempt = async (scene) => {
  const patch = { spec: { holderIdentity: null } };
  await isStored(scene.person.locks.patch('leases', scene.lock, 'merge', patch, 'kubectl-patch'));
  return take(scene);
};

const handOver: Attempt = async (scene) => (await update(scene.holder, scene.lock, released)) && take(scene);

/** The rival led first, lost the lock, and releases it on shutdown, as client-go does before 0.38. */
const releaseLate: Attempt = async ({ lock, holder, rival }) => {
  await create(rival, lock, record(rival.name, 0));
  await sleep(expiredMs);
  if (!(await update(holder, lock, record(holder.name, 1)))) throw new Error('the successor was rejected');
  await sleep(earlyMs);
  return update(rival, lock, { ...record('', 1), ...released });
};

const takeConfigMap: Attempt = async ({ lock, holder, rival }) => {
  await holder.locks.post('configmaps', lock, withRecord({}, JSON.stringify(record(holder.name, 0))));
  await sleep(earlyMs);
  const taken = JSON.stringify(record(rival.name, 1));
  return isStored(rival.locks.put('configmaps', lock, (object) => withRecord(object, taken)));
};

/** The names are those of the table in docs/alternatives.md. */
export const thefts: Readonly<Record<string, Attempt | EarlyAttempt>> = {
  'A pod takes the lock early': after(earlyMs, take),
  'A person patches the holder': after(earlyMs, ({ lock, person }) =>
    isStored(person.locks.patch('leases', lock, 'merge', { spec: { holderIdentity: 'thief' } }, 'kubectl')),
  ),
  'A pod takes an expired lock with a stale renew time': after(expiredMs, (scene) => take(scene, -30_000)),
  'A pod whose clock is 30 s ahead takes it early': after(earlyMs, (scene) => take(scene, 30_000)),
  'A pod takes it early from a holder whose clock is 10 s behind': after(7_000, take, {
    clockOffsetMs: -10_000,
  }),
  'A pod shortens the lease, and then takes the lock': after(
    earlyMs,
    inTwoSteps({ leaseDurationSeconds: 1 }),
  ),
  'A pod removes the renew time, and then takes the lock': after(earlyMs, inTwoSteps({ renewTime: null })),
  'A pod releases the lock, and then takes it': after(earlyMs, inTwoSteps(released)),
  "A former leader releases its successor's lock": releaseLate,
  'A person deletes the lock, and a pod creates it': after(earlyMs, takeAfterDeletion),
  'A pod takes a ConfigMap lock early': takeConfigMap,
  'The leader was there first: a person deletes the lock, and a pod creates it':
    thereFirst(takeAfterDeletion),
  'The leader was there first: a person removes the holder, and a pod takes the lock':
    thereFirst(takeAfterRemoval),
  'The leader was there first: a pod releases the lock, and then takes it': thereFirst(inTwoSteps(released)),
  'The leader has a kubeconfig: a person deletes the lock, and a rival creates it':
    withKubeconfig(takeAfterDeletion),
  'The leader has a kubeconfig: a person removes the holder, and a rival takes the lock':
    withKubeconfig(takeAfterRemoval),
  'The leader has a kubeconfig: a rival releases the lock, and then takes it': withKubeconfig(
    inTwoSteps(released),
  ),
  "A pod releases and takes a lock whose identity is a node's name": after(earlyMs, inTwoSteps(released), {
    identity: 'node-1',
  }),
  "A second pod renews under the holder's identity": after(earlyMs, ({ lock, rival }) =>
    update(rival, lock, { renewTime: microTime() }),
  ),
};

export const honestWrites: Readonly<Record<string, Attempt | EarlyAttempt>> = {
  'The holder renews': after(earlyMs, renew),
  'The holder releases, and a pod takes the lock': after(earlyMs, handOver),
  'A leader that was there first releases, and a pod takes the lock': thereFirst(handOver),
  'A leader with a kubeconfig releases, and a rival takes the lock': withKubeconfig(handOver),
  'A pod takes an expired lock': after(expiredMs, take),
  'A pod whose clock is 10 s behind takes an expired lock': after(expiredMs, (scene) => take(scene, -10_000)),
  'A pod takes an expired lock from a holder whose clock is 10 s ahead': after(expiredMs, take, {
    clockOffsetMs: 10_000,
  }),
};
