/**
 * Counts which thefts and which honest writes a real API server rejects: `node bench/thefts.ts`. It tries these checks:
 *
 *   none        Kubernetes alone
 *   policy      the admission policy of peers/plain-policy.yaml
 *   careful     that of peers/careful-policy.yaml
 *   opa         OPA with peers/locks.rego, if `opa` is on the path
 *   lockwarden  one replica with the built-in defaults
 *   standIn     the stand-in alone, after that replica was killed
 *
 * Run it on an idle machine: it writes no result if a webhook answers late, or the tries of one attempt disagree.
 */
import '../test/support/cut-off.ts';
import { deepStrictEqual } from 'node:assert';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { parseAllDocuments } from 'yaml';

import { objectAt, textAt, type JsonObject } from '../src/general/json.ts';
import { ownNamespace } from '../test/integration/support/requests.ts';
import { startServe, untilInCharge } from '../test/integration/support/serve-process.ts';
import { createTestNamespace } from '../test/support/identities.ts';
import { Namespace } from '../test/support/kube-client/cluster.ts';
import { honestWrites, thefts, type Attempt, type EarlyAttempt, type Scene } from './support/attempts.ts';
import { lateAnswers } from './support/call-counts.ts';
import { installCrds, startPlane } from './support/control-plane.ts';
import { opaVersion, peerFile, startOpa } from './support/peer.ts';
import { enforceIn } from './support/policy.ts';
import { registerPeer } from './support/registration.ts';
import { untilRejected } from './support/rejection.ts';
import { printRow, writeResult } from './support/result.ts';
import { account, connectAsCollector, createPodWriter, type PodWriter } from './support/writers.ts';
import { recordOf } from './support/writes.ts';

const tries = 10;
/** LIMIT: each try begins in another tenth of a second, because the API server's stamps have whole seconds. */
const turnMs = 300;
const untilTurn = (index: number): Promise<void> => sleep(index * turnMs);
const attempts = Object.entries({ ...thefts, ...honestWrites });

const plane = await startPlane();
const { client, kubeconfig } = plane;
const collector = await connectAsCollector(plane);

interface Check {
  /** A part of its rejection of a plain theft, which shows that it is in force. */
  readonly message?: string;
  readonly install?: (namespace: string) => Promise<void>;
  /** A webhook can be late, and a policy cannot. */
  readonly isWebhook?: boolean;
}

const peerMessage = 'the lease has not expired';

async function measurePolicy(file: string): Promise<readonly number[]> {
  const policy = parseAllDocuments(await readFile(peerFile(file), 'utf8'))[0]?.toJS() as JsonObject;
  const install = (namespace: string): Promise<void> =>
    enforceIn(client, namespace, textAt(policy, 'metadata', 'name'), objectAt(policy, 'spec'));
  return measure({ message: peerMessage, install });
}

async function measureOpa(): Promise<readonly number[]> {
  await using opa = await startOpa();
  const install = (namespace: string): Promise<void> =>
    registerPeer(client, opa, {
      namespace,
      resources: ['leases', 'configmaps'],
      operations: ['UPDATE', 'DELETE'],
    });
  return await measure({ message: peerMessage, install, isWebhook: true });
}

type Try = () => Promise<boolean>;

/** Gives each try a lock of its own, and plays what comes before the installation. */
function prepareTries(attempt: Attempt | EarlyAttempt, scene: Scene): Promise<readonly Try[]> {
  return Promise.all(
    Array.from({ length: tries }, async (_, index) => {
      const own = { ...scene, lock: `${scene.lock}-${index}` };
      if (!('begin' in attempt)) return () => attempt(own);
      await untilTurn(index);
      const rest = await attempt.begin(own);
      return () => rest(own);
    }),
  );
}

async function countRejections(prepared: readonly Try[]): Promise<number> {
  const stored = await Promise.all(
    prepared.map(async (play, index) => {
      await untilTurn(index);
      return play();
    }),
  );
  return stored.filter((isStored) => !isStored).length;
}

/** Creates the writers in a new namespace. `cleanup` disconnects them. */
async function createWriters(cleanup: DisposableStack): Promise<Omit<Scene, 'lock'>> {
  const namespace = await createTestNamespace(kubeconfig, 'thefts');
  await namespace.serviceAccount(account);
  let podCount = 0;
  const addPod = async (workload = 'orders'): Promise<PodWriter> => {
    const index = podCount++;
    return cleanup.use(
      await createPodWriter(plane, namespace.name, `${workload}-${index}`, `node-${index + 1}`),
    );
  };
  return {
    holder: await addPod(),
    rival: await addPod(),
    person: { name: 'administrator', locks: new Namespace(client, namespace.name) },
    collector: { name: 'garbage-collector', locks: new Namespace(collector, namespace.name) },
    addPod,
  };
}

/** Resolves to the number of rejections for each of `attempts`. */
async function measure({ message, install, isWebhook = false }: Check): Promise<readonly number[]> {
  using cleanup = new DisposableStack();
  const writers = await createWriters(cleanup);
  const { locks } = writers.person;
  const prepared = await Promise.all(
    attempts.map(([, attempt], index) => prepareTries(attempt, { ...writers, lock: `lock-${index}` })),
  );
  await install?.(locks.name);
  const held = { spec: recordOf('a', 3_600, 0) };
  const patch = { spec: recordOf('b', 3_600, 1) };
  if (message !== undefined) await untilRejected(locks, { plural: 'leases', held, patch }, message);
  const lateBefore = await lateAnswers(kubeconfig);
  const counts = await Promise.all(
    prepared.map(async (each, index) => {
      // This measures the rules, so the attempts must not overload a webhook.
      await sleep(index * (isWebhook ? tries * turnMs : 500));
      return countRejections(each);
    }),
  );
  if (isWebhook) deepStrictEqual(await lateAnswers(kubeconfig), lateBefore, 'a webhook has answered late');
  return counts;
}

/** Kills the replica at the end, which wakes the stand-in. */
async function measureLockwarden(): Promise<readonly number[]> {
  await using cleanup = new AsyncDisposableStack();
  const install = async (): Promise<void> => {
    const replica = cleanup.use(startServe({ kubeconfig }));
    cleanup.defer(() => replica.kill());
    await untilInCharge(client);
  };
  return await measure({ message: 'admission webhook', install, isWebhook: true });
}

try {
  const none = await measure({});
  const policy = await measurePolicy('plain-policy.yaml');
  const careful = await measurePolicy('careful-policy.yaml');
  const version = opaVersion();
  if (version === null) process.stderr.write('OPA is left out, because `opa` is not on the path\n');
  const opa = version === null ? [] : await measureOpa();
  await Namespace.create(client, ownNamespace);
  await installCrds(client);
  const lockwarden = await measureLockwarden();
  const standIn = await measure({ message: 'lockwarden is down' });
  const rejected = attempts.map(([attempt], index) =>
    printRow({
      attempt,
      isTheft: attempt in thefts,
      none: none[index],
      policy: policy[index],
      careful: careful[index],
      opa: opa[index] ?? null,
      standIn: standIn[index],
      lockwarden: lockwarden[index],
    }),
  );
  if ([none, policy, careful, opa, standIn, lockwarden].flat().some((count) => count > 0 && count < tries))
    throw new Error('the tries of an attempt disagree');
  const { body } = await client.request({ method: 'GET', path: '/version' });
  await writeResult('thefts', { kubernetes: textAt(body, 'gitVersion'), opa: version, tries, rejected });
} finally {
  collector.close();
  await plane.stop();
}
