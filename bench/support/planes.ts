/** Embedded control planes for benchmarks, with and without lockwarden. */
import { loadKubeconfig } from '../../src/api-server/login/kubeconfig.ts';
import { type KubeClient } from '../../src/api-server/client.ts';
import { Applier, objectsOf } from '../../test/integration/support/manifests.ts';
import {
  startServe,
  sumOf,
  untilCalled,
  type ServeProcess,
} from '../../test/integration/support/serve-process.ts';
import { ownNamespace } from '../../test/integration/support/switch.ts';
import { Namespace, textOf } from '../../test/unit/api-server/support/cluster.ts';
import { startPlane, type ConnectedPlane } from './control-plane.ts';
import { auditOnly, untilSwitchSkips } from './audit-only.ts';
import { apiServerAt } from './processes.ts';

export interface Plane extends ConnectedPlane {
  /** Process ID of its API server. */
  readonly pid: number;
  /** Reads the API server's metrics. */
  counts(): Promise<Counts>;
}

/** Sums the samples of a metric that have these labels; 0 if there are none. */
export type Counts = (metric: string, labels: Readonly<Record<string, string>>) => number;

export async function startMeteredPlane(): Promise<Plane> {
  const plane = await startPlane();
  const config = loadKubeconfig({ file: plane.kubeconfig });
  return {
    ...plane,
    pid: await apiServerAt(plane.server),
    counts: async () => {
      const text = await textOf(config, '/metrics');
      return (metric, labels) => sumOf(text, metric, labels) ?? 0;
    },
  };
}

/**
 * Installs the CRDs and starts `lockwarden serve`. Resolves once the dead man's switch sleeps and skips the existing namespace
 * `unswitched`.
 */
export async function installLockwarden(
  { client, kubeconfig }: Plane,
  unswitched: string,
): Promise<ServeProcess> {
  await Namespace.create(client, ownNamespace);
  await installCrds(client);
  await auditOnly(client, unswitched);
  const lockwarden = startServe({ kubeconfig });
  try {
    await untilCalled(client);
    await lockwarden.untilLine('switch asleep');
    await untilSwitchSkips(client, [unswitched]);
  } catch (error) {
    await lockwarden.kill();
    throw error;
  }
  return lockwarden;
}

/** The API server serves the CRDs a moment after this resolves. */
export async function installCrds(client: KubeClient): Promise<void> {
  const applier = new Applier(client);
  for (const crd of await objectsOf('crds')) await applier.apply(crd);
}
