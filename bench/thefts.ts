/**
 * Counts which thefts and which honest writes a real API server rejects: `node bench/thefts.ts`. It tries four checks in turn:
 *
 *   none        Kubernetes alone
 *   policy      the admission policy of peers/plain-policy.yaml
 *   lockwarden  one replica with the built-in defaults
 *   standIn     the stand-in alone, after that replica was killed
 *
 * Run it on an idle machine: a replica that answers late lets thefts pass.
 */
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { parseAllDocuments } from 'yaml';

import { objectAt, textAt, type JsonObject } from '../src/core/locks/json.ts';
import { createCandidate } from '../test/integration/support/candidate.ts';
import { ownNamespace } from '../test/integration/support/requests.ts';
import { startServe, untilInCharge } from '../test/integration/support/serve-process.ts';
import { createTestNamespace } from '../test/support/identities.ts';
import { Namespace } from '../test/unit/kube-client/support/cluster.ts';
import { honestWrites, thefts, type Attempt, type EarlyAttempt, type Scene } from './support/attempts.ts';
import { installCrds, startPlane } from './support/control-plane.ts';
import { enforceIn } from './support/policy.ts';
import { untilRejected } from './support/rejection.ts';
import { printRow, writeResult } from './support/result.ts';
import { recordOf } from './support/writes.ts';

/** The tries are spread over one second, because the API server's stamps have whole seconds. */
const tries = 10;
const untilTurn = (index: number): Promise<void> => sleep((index * 1_000) / tries);
const attempts = Object.entries({ ...thefts, ...honestWrites });

const plane = await startPlane();
const { client, kubeconfig } = plane;

interface Check {
  /** A part of its rejection of a plain theft, which shows that it is in force. */
  readonly message?: string;
  readonly install?: (namespace: string) => Promise<void>;
}

async function installPlainPolicy(namespace: string): Promise<void> {
  const text = await readFile(new URL('peers/plain-policy.yaml', import.meta.url), 'utf8');
  const policy = parseAllDocuments(text)[0]?.toJS() as JsonObject;
  await enforceIn(client, namespace, textAt(policy, 'metadata', 'name'), objectAt(policy, 'spec'));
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

/** Resolves to the number of rejections for each of `attempts`, in a new namespace. */
async function measure({ message, install }: Check): Promise<readonly number[]> {
  const namespace = await createTestNamespace(kubeconfig, 'thefts');
  await namespace.serviceAccount('orders');
  const holder = await createCandidate(namespace, 'orders', 'orders-0');
  const rival = await createCandidate(namespace, 'orders', 'orders-1');
  const person = { name: 'administrator', locks: new Namespace(client, namespace.name) };
  const prepared = await Promise.all(
    attempts.map(([, attempt], index) =>
      prepareTries(attempt, { lock: `lock-${index}`, holder, rival, person }),
    ),
  );
  await install?.(namespace.name);
  const [held, patch] = [{ spec: recordOf('a', 3_600, 0) }, { spec: recordOf('b', 3_600, 1) }];
  if (message !== undefined) await untilRejected(person.locks, { plural: 'leases', held, patch }, message);
  try {
    return await Promise.all(
      prepared.map(async (each, index) => {
        // This measures the rules, so the attempts must not overload the replica.
        await sleep(index * 1_500);
        return countRejections(each);
      }),
    );
  } finally {
    for (const pod of [holder, rival]) pod.close();
  }
}

/** Kills the replica at the end, which wakes the stand-in. */
async function measureLockwarden(): Promise<readonly number[]> {
  await using cleanup = new AsyncDisposableStack();
  const install = async (): Promise<void> => {
    const replica = cleanup.use(startServe({ kubeconfig }));
    cleanup.defer(() => replica.kill());
    await untilInCharge(client);
  };
  return await measure({ message: 'admission webhook', install });
}

try {
  const none = await measure({});
  const policy = await measure({ message: 'the lease has not expired', install: installPlainPolicy });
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
      standIn: standIn[index],
      lockwarden: lockwarden[index],
    }),
  );
  const { body } = await client.request({ method: 'GET', path: '/version' });
  await writeResult('thefts', { kubernetes: textAt(body, 'gitVersion'), tries, rejected });
} finally {
  await plane.stop();
}
