/** A storm of thefts through a real API server, while two replicas get the processor for only half a second in three. */
import { setTimeout as sleep } from 'node:timers/promises';

import { listAt, textAt } from '../../src/general/json.ts';
import { Applier, kubeconfigOfServiceAccount } from '../../test/integration/support/manifests.ts';
import { quickElection, ReplicaSet } from '../../test/integration/support/replica-set.ts';
import { getObject } from '../../test/integration/support/requests.ts';
import { untilInCharge } from '../../test/integration/support/serve-process.ts';
import { read } from '../../test/project/style/tree.ts';
import { failureOf, Namespace } from '../../test/support/kube-client/cluster.ts';
import { objectsIn } from '../../tools/render.ts';
import { startPlane } from './control-plane.ts';
import { recordOf } from './writes.ts';

const thefts = 600;
/** LIMIT: the storm ends before the stand-in would wake. */
const stormMs = 6_000;
const sliceMs = 500;

async function stormOn(locks: Namespace, { replicas }: ReplicaSet): Promise<void> {
  const names = Array.from({ length: thefts }, (_, index) => `lock-${index}`);
  for (const name of names) await locks.post('leases', name, { spec: recordOf('leader', 600, 0) });
  let slice = 0;
  const schedule = (): void => {
    slice += 1;
    for (const { process } of replicas) process.signal(slice % 6 === 0 ? 'SIGCONT' : 'SIGSTOP');
  };
  schedule();
  const timer = setInterval(schedule, sliceMs);
  const attempts = names.map(async (name, index) => {
    await sleep((index * stormMs) / thefts);
    await failureOf(locks.patch('leases', name, 'merge', { spec: recordOf('thief', 600, 1) }));
  });
  await Promise.all(attempts).finally(() => clearInterval(timer));
}

/** @param program another than this checkout's, such as an earlier release */
export async function starvedStorm(program?: string): Promise<{ thefts: number; stored: number }> {
  await using stack = new AsyncDisposableStack();
  const plane = stack.adopt(await startPlane(), (each) => each.stop());
  const { client } = plane;
  for (const object of objectsIn(read('manifests/install.yaml'))) await new Applier(client).apply(object);
  const kubeconfig = await kubeconfigOfServiceAccount(plane, client);
  const replicas = stack.adopt(await ReplicaSet.create({ kubeconfig, client, args: quickElection }), (each) =>
    each.close(),
  );
  await replicas.start(2, program);
  await replicas.untilReady();
  await untilInCharge(client);
  const locks = await Namespace.create(client, 'storm');
  await stormOn(locks, replicas);
  const leases = listAt(await getObject(client, locks.collection('leases')), 'items');
  return {
    thefts,
    stored: leases.filter((each) => textAt(each, 'spec', 'holderIdentity') === 'thief').length,
  };
}
