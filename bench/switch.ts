/**
 * Compares the cost of a renewal in three ways: unguarded, under the sleeping dead man's switch, and through a controller-runtime
 * webhook that decodes both Leases and allows the write.
 *
 *   node bench/switch.ts                                       on an embedded control plane, with the webhook at 127.0.0.1
 *   node bench/switch.ts --kubeconfig FILE --address ADDRESS   on an idle local cluster with lockwarden (`npm run kind:up`),
 *                                                              which reaches the webhook at ADDRESS
 *
 * `--renewals N`: renewals per way. Default: 4,000.
 *
 * On the embedded control plane, it also measures the switch with 100, 1,000 and 10,000 tenants, each with a namespace and a policy.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { createKubeClient, type KubeClient } from '../src/api-server/client.ts';
import { loadKubeconfig } from '../src/api-server/login/kubeconfig.ts';
import { heartbeatLeaseName } from '../src/enforcement/stand-in/policies.ts';
import {
  changeSwitch,
  installSwitch,
  ownNamespace,
  scopeOfTenants,
} from '../test/integration/support/switch.ts';
import { standInObjects } from '../src/enforcement/stand-in/policies.ts';
import { failureOf, microTime, Namespace, withSpec } from '../test/unit/api-server/support/cluster.ts';
import { startPlane } from './support/control-plane.ts';
import { auditOnly, untilSwitchSkips } from './support/audit-only.ts';
import { median } from './support/statistics.ts';
import { startControllerRuntime } from './support/peer.ts';
import { apiServerAt, processNamed } from './support/processes.ts';
import { registerPeer, unregisterPeer } from './support/registration.ts';
import { writeResult } from './support/result.ts';
import { summaryOf, takeTurns, type Way } from './support/turns.ts';
import { leaseRenewals, recordOf } from './support/writes.ts';

const { values: flags } = parseArgs({
  options: {
    renewals: { type: 'string', default: '4000' },
    kubeconfig: { type: 'string' },
    address: { type: 'string', default: '127.0.0.1' },
  },
});
const rounds = Math.ceil(Number(flags.renewals) / 100);
const ways = ['unguarded', 'switch', 'webhook'] as const;
type WayName = (typeof ways)[number];
const namespaceOf = (way: WayName): string => `bench-${way}`;

interface Testbed {
  readonly client: KubeClient;
  apiServerPid(): Promise<number>;
  /** Excludes two of the namespaces from the switch. They must exist. */
  prepare(): Promise<void>;
  /** Called every few hundred renewals of each kind. */
  keepAsleep(): Promise<void>;
  close(): Promise<void>;
}

const notGuarded = [namespaceOf('unguarded'), namespaceOf('webhook')];

/** A control plane that has the switch, but no lockwarden. */
async function startEmbedded(): Promise<Testbed> {
  const controlPlane = await startPlane();
  const { client } = controlPlane;
  const own = new Namespace(client, ownNamespace);
  return {
    client,
    apiServerPid: () => apiServerAt(controlPlane.server),
    prepare: async () => {
      const terms = {
        toleranceMs: 1_000,
        names: null,
        excludeNames: [],
        shortening: true,
        stamps: true,
        exempt: { usernames: [], groups: [] },
      };
      const unguarded = [...notGuarded, 'kube-system', ownNamespace];
      await installSwitch(client, { unguarded, others: terms, classes: [], leftOut: [] });
    },
    // A replica does this after each successful canary.
    keepAsleep: async () => {
      await own.put('leases', heartbeatLeaseName, (object) => withSpec(object, { renewTime: microTime() }));
    },
    close: () => controlPlane.stop(),
  };
}

/** A cluster in which lockwarden maintains the switch and its heartbeat. */
function openCluster(file: string): Testbed {
  const client = createKubeClient(loadKubeconfig({ file }));
  return {
    client,
    apiServerPid: () => processNamed('kube-apiserver'),
    prepare: async () => {
      for (const namespace of notGuarded) await auditOnly(client, namespace);
      await untilSwitchSkips(client, notGuarded);
    },
    keepAsleep: () => Promise.resolve(),
    close: async () => {
      await unregisterPeer(client);
      for (const way of ways)
        await client.request({ method: 'DELETE', path: `/api/v1/namespaces/${namespaceOf(way)}` });
      client.close();
    },
  };
}

/** How much the switch grows with the number of policies. */
async function measureTenants(tenants: number): Promise<Readonly<Record<string, number>>> {
  const last = await Namespace.create(client, `tenant-${tenants - 1}`);
  const other = await Namespace.create(client, `beside-${tenants}`);
  // The switch is asleep after the renewals, for ten seconds.
  await sleep(11_000);
  const started = performance.now();
  const scope = scopeOfTenants(tenants);
  const size = JSON.stringify(standInObjects({ scope, ownNamespace, username: '' })).length;
  const derivedMs = performance.now() - started;
  await changeSwitch(client, scope);
  // Only the tenant's policy lets this takeover pass.
  while ((await takeover(last, `known-${tenants - 1}`)).isRefused) await sleep(50);
  const inForceMs = performance.now() - started;
  const renew = await leaseRenewals(other);
  const [renewals, refusals]: [number[], number[]] = [[], []];
  for (let index = 0; index < 200; index += 1) {
    renewals.push(await renew());
    const { isRefused, tookMs } = await takeover(other);
    if (!isRefused) throw new Error('the switch has to refuse this takeover');
    refusals.push(tookMs);
  }
  return {
    tenants,
    kib: size / 1_024,
    derivedMs,
    inForceMs,
    renewalMs: median(renewals),
    refusalMs: median(refusals),
  };
}

/** Tries to take over a lock that was just acquired for a minute. */
async function takeover(
  namespace: Namespace,
  name = 'stolen',
): Promise<{ readonly isRefused: boolean; readonly tookMs: number }> {
  await failureOf(namespace.delete('leases', name));
  const lease = await namespace.post('leases', name, { spec: recordOf('a', 60, 0) });
  const started = performance.now();
  const failure = await failureOf(namespace.putWhole('leases', name, withSpec(lease, recordOf('b', 60, 1))));
  return { isRefused: failure !== null, tookMs: performance.now() - started };
}

const testbed = flags.kubeconfig === undefined ? await startEmbedded() : openCluster(flags.kubeconfig);
const { client } = testbed;
const webhook = await startControllerRuntime(flags.address);
try {
  const processes = { 'API server': await testbed.apiServerPid(), webhook: webhook.pid };
  const turns = new Map<WayName, Way>();
  for (const way of ways) {
    const namespace = await Namespace.create(client, namespaceOf(way));
    turns.set(way, { write: await leaseRenewals(namespace), processes });
  }
  await testbed.prepare();
  await registerPeer(client, webhook, { namespace: namespaceOf('webhook'), resources: ['leases'] });
  const measured = await takeTurns(turns, { rounds, beforeRound: () => testbed.keepAsleep() });
  const rows = summaryOf(measured);
  for (const { way, medianMs, p99Ms, cpuMs } of rows) {
    process.stdout.write(
      `${way.padEnd(10)} median ${medianMs.toFixed(3)} ms, p99 ${p99Ms.toFixed(2)} ms, CPU ${cpuMs.toFixed(3)} ms\n`,
    );
  }
  for (const what of ['medianMs', 'cpuMs'] as const) {
    const of = (way: WayName): number => rows.find((row) => row.way === way)?.[what] ?? NaN;
    const added = { switch: of('switch') - of('unguarded'), webhook: of('webhook') - of('unguarded') };
    process.stdout.write(
      `${what.slice(0, -2).padEnd(6)} the switch adds ${added.switch.toFixed(3)} ms, a call ${added.webhook.toFixed(3)} ms: ${((100 * added.switch) / added.webhook).toFixed(0)} % of it\n`,
    );
  }
  const grown: Readonly<Record<string, number>>[] = [];
  if (flags.kubeconfig === undefined) {
    for (const tenants of [100, 1_000, 10_000]) grown.push(await measureTenants(tenants));
    console.table(grown);
  }
  await writeResult('switch', { rounds, rows, grown });
} finally {
  await testbed.close();
  await webhook.stop();
}
