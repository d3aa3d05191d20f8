/** The environment of bench/scale.ts: a control plane, and lockwarden behind a proxy that can cut its connections. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { type KubeClient } from '../../../src/api-server/client.ts';
import { freePorts } from '../../../src/commands/sandbox/free-port.ts';
import { usesIn } from '../../../test/integration/support/rights.ts';
import { inspectable } from '../../../test/integration/support/heap.ts';
import { ownNamespace } from '../../../test/integration/support/switch.ts';
import { failureOf, Namespace } from '../../../test/unit/api-server/support/cluster.ts';
import { startPlane, type ConnectedPlane } from '../control-plane.ts';
import { LoadBalancer } from '../../../test/support/load-balancer.ts';
import { installCrds } from '../planes.ts';
import { heapMiBOf, memoryLimitMiB } from '../production.ts';
import { metricOf, startReplica, stopReplica, type Replica } from '../replica.ts';
import { namespaces } from './locks.ts';

/** Records each list and watch with the administrator's certificate once. During a measurement, only lockwarden makes such requests. */
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: Metadata
    users: [sandbox-admin]
    verbs: [watch]
    omitStages: [RequestReceived, ResponseComplete]
  - level: Metadata
    users: [sandbox-admin]
    verbs: [list]
  - level: None
`;

/** The numbers of lockwarden's requests so far. */
export interface RequestCounts {
  readonly lists: number;
  readonly watches: number;
}

/** A ready replica whose heap can be inspected. */
export interface InspectedReplica extends Replica {
  readonly inspectPort: number;
  /** From the start of the process until it has listed all Leases. */
  readonly warmMs: number;
  /** The data received from the API server until then. */
  readonly receivedKiB: number;
}

export class Testbed {
  readonly client: KubeClient;
  readonly proxy: LoadBalancer;
  readonly #controlPlane: ConnectedPlane;
  readonly #files: { readonly kubeconfig: string; readonly policyFile: string };

  private constructor(
    controlPlane: ConnectedPlane,
    proxy: LoadBalancer,
    files: { readonly kubeconfig: string; readonly policyFile: string },
  ) {
    this.#controlPlane = controlPlane;
    this.#files = files;
    this.proxy = proxy;
    this.client = controlPlane.client;
  }

  /** Also creates the namespaces and CRDs. */
  static async open(): Promise<Testbed> {
    const policyFile = join(tmpdir(), `lockwarden-scale-${process.pid}.yaml`);
    await writeFile(policyFile, auditPolicy);
    const flags = [`--audit-policy-file=${policyFile}`];
    const controlPlane = await startPlane({ audit: true, apiserverFlags: flags });
    const proxy = new LoadBalancer();
    proxy.targets = [Number(new URL(controlPlane.server).port)];
    const proxyUrl = `https://127.0.0.1:${await proxy.listen()}`;
    const kubeconfig = join(dirname(controlPlane.kubeconfig), 'proxied-kubeconfig');
    const text = await readFile(controlPlane.kubeconfig, 'utf8');
    await writeFile(kubeconfig, text.replaceAll(controlPlane.server, proxyUrl), { mode: 0o600 });
    const testbed = new Testbed(controlPlane, proxy, { kubeconfig, policyFile });
    for (const name of [ownNamespace, ...namespaces]) await Namespace.create(testbed.client, name);
    await testbed.#installCrds();
    // The first replica creates the certificate authority, which would add to its startup time.
    await stopReplica(await testbed.start(memoryLimitMiB()), 'SIGTERM');
    return testbed;
  }

  /** Starts a standalone replica, which is ready once it is registered. */
  async start(limitMiB: number): Promise<InspectedReplica> {
    const [inspectPort = 0] = await freePorts(1);
    const [startedMs, received] = [performance.now(), this.proxy.received];
    const replica = await startReplica({
      name: 'bench',
      kubeconfig: this.#files.kubeconfig,
      leaderElect: false,
      nodeFlags: [...inspectable(inspectPort), `--max-old-space-size=${heapMiBOf(limitMiB)}`],
    });
    // A ready replica has listed all Leases, unless the lists took so long that it stopped waiting.
    let warmMs = replica.readyMs;
    while ((await metricOf(replica, 'lockwarden_watch_connected', 'kind="Lease"')) !== 1) {
      await sleep(100);
      warmMs = performance.now() - startedMs;
    }
    return { ...replica, inspectPort, warmMs, receivedKiB: (this.proxy.received - received) / 1_024 };
  }

  async requests(): Promise<RequestCounts> {
    const uses = await usesIn(this.#controlPlane.auditLog ?? '');
    const count = (verb: string): number => uses.filter((each) => each.verb === verb).length;
    return { lists: count('list'), watches: count('watch') };
  }

  /** Kills and restarts the API server, which empties its caches. Resolves once it is ready. */
  async restartApiserver(): Promise<void> {
    await this.#controlPlane.apiserver.kill();
    await this.#controlPlane.apiserver.start();
  }

  async close(): Promise<void> {
    await this.proxy.close();
    await this.#controlPlane.stop();
    await rm(this.#files.policyFile);
  }

  async #installCrds(): Promise<void> {
    await installCrds(this.client);
    for (const plural of ['lockpolicies', 'clusterlockpolicies']) {
      const path = `/apis/lockwarden.dev/v1alpha1/${plural}`;
      while ((await failureOf(this.client.request({ method: 'GET', path }))) !== null) await sleep(100);
    }
  }
}
