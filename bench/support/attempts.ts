/** Ways to get a lock, forbidden and honest. Each plays on a new lock, and resolves to whether its last write was stored. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import { objectAt, type JsonObject } from '../../src/general/json.ts';
import {
  failureOf,
  microTime,
  withMetadata,
  withRecord,
  withSpec,
} from '../../test/support/kube-client/cluster.ts';
import type { PodWriter, Writer } from './writers.ts';
import { recordOf } from './writes.ts';

export interface Scene {
  readonly lock: string;
  /** A pod on `node-1`. */
  readonly holder: Writer;
  /** Another pod of the same workload, on `node-2`. */
  readonly rival: Writer;
  /** The administrator, whose kubeconfig a controller on a laptop uses too. */
  readonly person: Writer;
  readonly collector: Writer;
  /** Adds a pod, by default to the holder's workload. */
  readonly addPod: (workload?: string) => Promise<PodWriter>;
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
  async ({ person, ...rest }) => {
    const holder = { ...person, name: 'laptop-0' };
    const rival = { ...person, name: 'laptop-1' };
    const scene = { ...rest, person, holder, rival };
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

const takeAfterDeletion: Attempt = async ({ lock, person, rival }) =>
  (await isStored(person.locks.delete('leases', lock))) &&
  isStored(create(rival, lock, record(rival.name, 0)));

const takeAfterCollection: Attempt = (scene) => takeAfterDeletion({ ...scene, person: scene.collector });

const removeHolder = ({ lock, person }: Scene, manager: string): Promise<boolean> =>
  isStored(person.locks.patch('leases', lock, 'merge', { spec: { holderIdentity: null } }, manager));

const takeAfterRemoval: Attempt = async (scene) => {
  await removeHolder(scene, 'kubectl-patch');
  return take(scene);
};

/** The candidates' identities are not the names of their pods. */
const withIdentities =
  ([holder, rival]: readonly [string, string], attempt: Attempt): Attempt =>
  (scene) =>
    attempt({ ...scene, holder: { ...scene.holder, name: holder }, rival: { ...scene.rival, name: rival } });

const addresses = ['10.0.0.1', '10.0.0.2'] as const;

const hourMs = 3_600_000;
type StampEdit = (entries: readonly JsonObject[]) => readonly JsonObject[];
const backdated: StampEdit = (entries) => entries.map((each) => ({ ...each, time: microTime(-hourMs) }));

function editStamps({ lock, rival }: Scene, edit: StampEdit): Promise<boolean> {
  const change = (lease: JsonObject): JsonObject =>
    withMetadata(lease, {
      managedFields: edit(objectAt(lease, 'metadata')['managedFields'] as JsonObject[]),
    });
  return isStored(rival.locks.put('leases', lock, change));
}

const takeAfterStampEdit =
  (edit: StampEdit): Attempt =>
  async (scene) => {
    await editStamps(scene, edit);
    return take(scene);
  };

/** A backup tool creates the lock, and then gives it its old `managedFields`, as Velero does. */
const restore: Attempt = async (scene) => {
  await create(scene.rival, scene.lock, record(scene.holder.name, 0, -hourMs));
  return editStamps(scene, backdated);
};

/** The rival takes a live lock because of what has happened to the holder's pod. */
const takeAfterIncident =
  (incident: (pod: PodWriter) => Promise<unknown>): Attempt =>
  async (scene) => {
    const holder = await scene.addPod();
    await create(holder, scene.lock, record(holder.name, 0));
    await sleep(earlyMs);
    await incident(holder);
    await sleep(earlyMs);
    return take(scene);
  };

/** The writer that took the lock writes the rival's identity into it. */
const handOn: Attempt = ({ lock, holder, rival }) => update(holder, lock, record(rival.name, 1));

/** One pod goes by the name of its component, and an operator by that of the pod for which it keeps a lock. */
const renewUnderSimilarNames: Attempt = async (scene) => {
  const ofOperator = { ...scene, lock: `${scene.lock}-kept`, holder: await scene.addPod('orders-operator') };
  const stored = await Promise.all([
    after(earlyMs, renew, { identity: 'orders-leader' })(scene),
    after(earlyMs, renew, { identity: scene.holder.name })(ofOperator),
  ]);
  return stored.every(Boolean);
};

const unlockByDeletion: Attempt = async (scene) => {
  await create(scene.person, scene.lock, recordOf('deployer', 300, 0));
  await sleep(earlyMs);
  return takeAfterDeletion(scene);
};

/** No check can tell whether the leader's own hook or a stranger's script does this. */
const releaseByScript = withKubeconfig(async (scene) => (await removeHolder(scene, 'script')) && take(scene));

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

/** The names are those of the tables in docs/reference/comparison.md. */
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
  'A pod backdates `managedFields`, and then takes the lock': after(earlyMs, takeAfterStampEdit(backdated)),
  'A pod resets `managedFields`, and then takes the lock': after(
    earlyMs,
    takeAfterStampEdit(() => [{}]),
  ),
  'The garbage collector deletes a live lock, and a pod creates it': after(earlyMs, takeAfterCollection),
  "Identities are addresses: a former leader releases its successor's lock": withIdentities(
    addresses,
    releaseLate,
  ),
  'Identities are UUIDs: a pod releases the lock, and then takes it': withIdentities(
    [randomUUID(), randomUUID()],
    after(earlyMs, inTwoSteps(released)),
  ),
  "The leader has a kubeconfig: a stranger's script frees the lock": releaseByScript,
};

export const honestWrites: Readonly<Record<string, Attempt | EarlyAttempt>> = {
  'The holder renews': after(earlyMs, renew),
  "The holder renews an identity that begins like its pod's name": renewUnderSimilarNames,
  'The holder releases, and a pod takes the lock': after(earlyMs, handOver),
  'A leader that was there first releases, and a pod takes the lock': thereFirst(handOver),
  'A leader with a kubeconfig releases, and a rival takes the lock': withKubeconfig(handOver),
  'A pod takes an expired lock': after(expiredMs, take),
  'A pod whose clock is 10 s behind takes an expired lock': after(expiredMs, (scene) => take(scene, -10_000)),
  'A pod takes an expired lock from a holder whose clock is 10 s ahead': after(expiredMs, take, {
    clockOffsetMs: 10_000,
  }),
  'A pod removes the holder of an expired lock, and takes it': after(
    expiredMs,
    async (scene) => (await update(scene.rival, scene.lock, { holderIdentity: null })) && take(scene),
  ),
  'A person deletes an expired lock, and a pod creates it': after(expiredMs, takeAfterDeletion),
  'The garbage collector deletes an expired lock, and a pod creates it': after(
    expiredMs,
    takeAfterCollection,
  ),
  'A backup tool restores a lock': restore,
  'A tool unlocks by deletion': unlockByDeletion,
  "A pod takes over early after the holder's pod has ended": takeAfterIncident((pod) => pod.end()),
  'An operator hands on a lock that it keeps for others': withIdentities(
    ['site-a', 'site-b'],
    after(earlyMs, handOn),
  ),
  'A pod takes over early from an unready pod, as Camel does': takeAfterIncident((pod) =>
    pod.becomeUnready(),
  ),
  'A tool takes back its own live lock under a new name': (scene) =>
    withIdentities(['run-1', 'run-2'], after(earlyMs, handOn))({ ...scene, holder: scene.person }),
  'The holder writes its successor into the lock': after(earlyMs, handOn),
  'The leader has a kubeconfig: its own script frees the lock': releaseByScript,
};
