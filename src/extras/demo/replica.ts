/**
 * Runs one replica for as long as lockwarden's Deployment exists. It runs inside the demo's process, but has a Pod, a bound token and a pod
 * log, so that commands work as in a real cluster.
 */
import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { interceptRequests, type KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import type { TokenBoundPod } from '../../kube-client/login/identity.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { create, get, remove } from '../../kube-client/requests.ts';
import { deployments, pods } from '../../kube-client/resources.ts';
import { parseServeConfig, type ServeConfig } from '../../webhook/replica/config.ts';
import { createNodeJsPlatform, type Platform } from '../../webhook/replica/platform.ts';
import { Server } from '../../webhook/server.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { ControlPlane } from '../../sandbox/control-plane.ts';
import { loopbackAddress } from '../../sandbox/free-port.ts';
import { startKubelet } from '../../sandbox/kubelet.ts';
import { demoNodeName as nodeName } from '../../sandbox/names.ts';
import {
  createFromManifest,
  writePodKubeconfig,
  lockwardenNamespace as namespace,
  reportPodRunning,
} from './cluster.ts';
import type { DemoLog } from './demo-log.ts';
import { deploymentName } from './installation.ts';
import { addFeatures } from '../../commands/serve/features.ts';
import { replicaPlugIns } from '../../commands/serve/seams.ts';

interface ReplicaOptions {
  readonly plane: ControlPlane;
  readonly admin: KubeClient;
  readonly demoLog: DemoLog;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

const ownDeployment = { ...deployments, namespace, name: deploymentName };
/** LIMIT: how often the Deployment and the pod are checked. Users do not notice this delay. */
const pollMs = 500;

/**
 * Runs the replica, and starts a new one if the user deletes the pod or reinstalls lockwarden. Resolves after `signal` has aborted and the
 * replica has stopped.
 */
export async function runDemoReplica(options: ReplicaOptions): Promise<void> {
  const { plane, admin, demoLog, signal } = options;
  const log = { file: demoLog.file, start: 0 };
  using kubelet = await startKubelet(dirname(plane.kubeconfig), () => log);
  await createNode(admin, kubelet.port);
  let count = 0;
  while (!signal.aborted) {
    const pod = await createPod(admin, `${deploymentName}-${count}`);
    if (pod === null) {
      await sleep(pollMs);
      continue;
    }
    count += 1;
    log.start = statSync(log.file).size;
    await runReplica(pod, options);
  }
}

async function runReplica(pod: TokenBoundPod, options: ReplicaOptions): Promise<void> {
  const { plane, admin, demoLog, clock, signal } = options;
  const place = { ...pods, namespace, name: pod.name };
  const kubeconfig = await writePodKubeconfig(plane, admin, {
    pod,
    account: deploymentName,
    signal,
  });
  await reportPodRunning(admin, pod.name, { namespace, container: deploymentName });
  const config = configOf(pod, kubeconfig);
  const platform = withoutHealthPort(notingFailures(createNodeJsPlatform(config), demoLog));
  const extras = await replicaPlugIns.load();
  const server = new Server(config, {
    log: demoLog.log,
    clock,
    platform,
    addFeatures: (replica) => addFeatures(replica, extras),
  });
  const untilUnwanted = async (): Promise<void> => {
    while (!signal.aborted) {
      if ((await find(admin, place)) === null) return;
      if ((await find(admin, ownDeployment)) === null) return;
      await sleep(pollMs);
    }
  };
  const unwanted = untilUnwanted();
  await Promise.race([server.start().then(() => unwanted), unwanted]).finally(() => server.stop());
  await remove(admin, place, { body: { gracePeriodSeconds: 0 } }).catch(nullOnErrorKind('not-found'));
}

/** Tells the demo's log of each request that fails. */
function notingFailures(platform: Platform, demoLog: DemoLog): Platform {
  const noteAndThrow = (error: unknown): never => {
    demoLog.noteFailedRequest(error);
    throw error;
  };
  const createClient = (): KubeClient =>
    interceptRequests(platform.createClient(), (request, send) => send(request).catch(noteAndThrow));
  return { ...platform, createClient };
}

/** Leaves the health port closed. Nothing probes the demo's replica, and every user of this machine could read its metrics. */
function withoutHealthPort(platform: Platform): Platform {
  const closed = { listen: () => Promise.resolve(0), close: () => Promise.resolve() };
  return { ...platform, createHealthServer: () => closed };
}

/** Reads an object. Null if it does not exist or is being deleted. */
async function find<T extends KubeObject>(admin: KubeClient, place: ObjectLocation<T>): Promise<T | null> {
  const found = await get(admin, place);
  return found?.metadata?.deletionTimestamp == null ? found : null;
}

function configOf({ name }: TokenBoundPod, kubeconfig: string): ServeConfig {
  return parseServeConfig({
    kubeconfig,
    namespace,
    replicaName: name,
    leaderElect: true,
    port: '0',
    healthPort: '0',
    bindAddress: loopbackAddress,
    webhookUrl: `https://${loopbackAddress}`,
    inspectRenewals: false,
    // A longer grace period only helps API servers move to another replica.
    shutdownGracePeriod: '200ms',
    logLevel: 'info',
  });
}

async function createNode(admin: KubeClient, port: number): Promise<void> {
  const status = {
    addresses: [{ type: 'InternalIP', address: loopbackAddress }],
    daemonEndpoints: { kubeletEndpoint: { Port: port } },
  };
  await createFromManifest(admin, {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: nodeName },
    status,
  });
}

/** Creates the replica's pod. Null if the Deployment is missing, or its namespace is being deleted. */
async function createPod(admin: KubeClient, name: string): Promise<TokenBoundPod | null> {
  const deployment = await find(admin, ownDeployment);
  if (deployment === null) return null;
  const template = deployment.spec?.template;
  // The ResourceQuota for the priority class admits no pod without a quota controller, which the demo lacks.
  const spec = { ...template?.spec, nodeName, priorityClassName: '' };
  const metadata = { ...template?.metadata, namespace, name };
  const pod = await create(admin, { ...pods, namespace }, { metadata, spec }).catch(
    nullOnErrorKind('forbidden'),
  );
  return pod === null ? null : { namespace, name, uid: pod.metadata?.uid ?? '' };
}
