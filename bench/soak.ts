/**
 * Runs two replicas under a light load, to find what grows without a bound: `node bench/soak.ts [--minutes 10] [--every 3]`. Pods and locks
 * come and go, thieves try their luck, and certificates last minutes. It needs Linux. Measuring the heap stops a replica, so the
 * thieves wait meanwhile.
 */
import '../test/support/cut-off.ts';
import { readdir, readlink } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { listAt, textAt } from '../src/general/json.ts';
import { freePorts, loopbackAddress } from '../src/sandbox/free-port.ts';
import { noOpStandInObjects } from '../src/features/stand-in/policies.ts';
import { Balancer } from '../test/integration/support/balancer.ts';
import { collectedHeapMiB, inspectable } from '../test/integration/support/heap.ts';
import { createOwnNamespace, createPolicy, ownNamespace } from '../test/integration/support/requests.ts';
import { startServe, untilCalled } from '../test/integration/support/serve-process.ts';
import { createTestNamespace } from '../test/support/identities.ts';
import { Churn } from './support/churn.ts';
import { installCrds, startPlane } from './support/control-plane.ts';
import { cpuSecondsOf } from './support/processes.ts';
import { admissionCollectionPathOf } from '../test/support/paths.ts';

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '10' }, every: { type: 'string', default: '3' } },
});
const durationMs = Number(values.minutes) * 60_000;
const everyMs = Number(values.every) * 60_000;
if (!(durationMs > 0 && everyMs > 0))
  throw new Error('--minutes and --every must be positive numbers of minutes');

const lifetimes = [
  '--ca-validity=6m',
  '--certificate-validity=2m',
  '--publish-dwell=10s',
  '--retire-after=30s',
];
const plane = await startPlane();
const balancer = await Balancer.start();
const { client, kubeconfig } = plane;

async function startReplica(name: string) {
  const [port = 0, healthPort = 0, inspectPort = 0] = await freePorts(3);
  const listen = [`--port=${port}`, `--health-port=${healthPort}`, `--bind-address=${loopbackAddress}`];
  const url = `--webhook-url=https://${loopbackAddress}:${balancer.port}`;
  const args = [...listen, url, `--replica-name=${name}`, '--leader-elect', ...lifetimes];
  const serve = startServe({ kubeconfig, args, env: { NODE_OPTIONS: inspectable(inspectPort).join(' ') } });
  balancer.add({ name, port, healthPort });
  return { name, serve, inspectPort };
}

type Replica = Awaited<ReturnType<typeof startReplica>>;

async function describeReplica({ name, serve, inspectPort }: Replica): Promise<string> {
  const heapMiB = await collectedHeapMiB(serve.pid, inspectPort);
  const folder = `/proc/${serve.pid}/fd`;
  const links = await Promise.all(
    (await readdir(folder)).map((fd) => readlink(`${folder}/${fd}`).catch(() => '')),
  );
  const sockets = links.filter((link) => link.startsWith('socket:')).length;
  const reloads = await serve.metric('lockwarden_certificate_reloads_total');
  const cpu = await cpuSecondsOf(serve.pid);
  return `${name}: heap ${heapMiB.toFixed(1)} MiB, ${sockets} sockets, ${String(reloads)} certificates, CPU ${cpu.toFixed(0)} s`;
}

/** The bytes of each object as JSON. The ConfigMaps of shared facts are added up. */
async function describeStored(): Promise<string> {
  const collections = {
    configmap: `/api/v1/namespaces/${ownNamespace}/configmaps`,
    secret: `/api/v1/namespaces/${ownNamespace}/secrets`,
    lease: `/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases`,
    webhook: '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations',
  };
  const sizes: string[] = [];
  for (const [kind, path] of Object.entries(collections)) {
    const items = listAt((await client.request({ method: 'GET', path })).body, 'items');
    const nameOf = (item: unknown) => textAt(item, 'metadata', 'name').split('-')[1] ?? 'lockwarden';
    for (const [name, same] of Map.groupBy(items, nameOf))
      sizes.push(
        `${kind}/${name}${same.length > 1 ? ` (${same.length})` : ''} ${Buffer.byteLength(JSON.stringify(same))}`,
      );
  }
  return `stored bytes: ${sizes.join(', ')}`;
}

const replicas: Replica[] = [];
try {
  await installCrds(client);
  await createOwnNamespace(client);
  for (const body of noOpStandInObjects)
    await client.request({ method: 'POST', path: admissionCollectionPathOf(body), body });
  for (const name of ['replica-a', 'replica-b']) replicas.push(await startReplica(name));
  // On a busy machine, loading the source alone can take half a minute.
  const patience = AbortSignal.timeout(180_000);
  while (!patience.aborted && !replicas.every(({ name }) => balancer.isReady(name))) await sleep(500);
  for (const { serve } of replicas) await serve.untilReady();
  await untilCalled(client);
  const team = await createTestNamespace(kubeconfig, 'soak');
  await team.serviceAccount('operator');
  await createPolicy(
    client,
    { namespace: team.name, name: 'all' },
    { candidates: { serviceAccounts: ['operator'] } },
  );

  const churn = new Churn(team);
  const startedAt = performance.now();
  const running = churn.run(AbortSignal.timeout(Math.ceil(durationMs)));
  for (let dueMs = 0; dueMs < durationMs + everyMs; dueMs += everyMs) {
    await sleep(Math.max(0, startedAt + Math.min(dueMs, durationMs) - performance.now()));
    const measured = await churn.withoutThefts(() => Promise.all(replicas.map(describeReplica)));
    const lines = [...measured, await describeStored()];
    const minute = ((performance.now() - startedAt) / 60_000).toFixed(1);
    console.log([`minute ${minute}: ${JSON.stringify(churn.counts)}`, ...lines].join('\n  '));
  }
  await running;
  const warnings = replicas.flatMap(({ serve }) => serve.lines).filter(({ level }) => level !== 'info');
  for (const [message, same] of Map.groupBy(warnings, ({ msg }) => msg))
    console.log(`logged ${same.length} times: ${message}`);
  if (churn.counts.honestRejected > 0 || churn.counts.theftsPassed > 0) process.exitCode = 1;
} finally {
  await Promise.all(replicas.map(({ serve }) => serve.kill()));
  await balancer.close();
  await plane.stop();
}
