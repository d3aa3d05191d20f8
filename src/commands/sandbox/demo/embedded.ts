/** Runs the demo on a throwaway cluster: an embedded control plane that lockwarden guards. */
import { existsSync } from 'node:fs';
import { isSea } from 'node:sea';
import type { KubeClient } from '../../../api-server/client.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { serveConfigOf } from '../../../replica/config.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import type { Log } from '../../../reports/records/logger.ts';
import { Server } from '../../../replica/serve/server.ts';
import { shippedPath } from '../../../runtime/version.ts';
import { ensureControlPlane, type ControlPlaneBinaries } from '../control-plane-binaries.ts';
import { startControlPlane, type ControlPlane } from '../control-plane.ts';
import { loopback } from '../free-port.ts';
import { moduleFolder } from '../pins.ts';
import type { ShownProgress } from '../../../text/print/progress.ts';
import * as cluster from './cluster.ts';
import { Elector, type ElectorOptions } from './elector.ts';
import { durations, lostLeaders, Scenario } from './scenario.ts';

export interface DemoOptions {
  /** Prints one line of the demo's narration. */
  readonly print: (line: string) => void;
  /** Shows the progress of downloads, builds and startup. */
  readonly progress: ShownProgress;
  /** Receives lockwarden's own log. */
  readonly log: Log;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Ends the scene with a diagnosis of the leaders that it has cost. */
  readonly diagnose: (lostLeaders: number) => Promise<void>;
  /** Runs after the demo, before the shutdown. Receives the path of the administrator's kubeconfig. */
  readonly afterwards: (kubeconfig: string) => Promise<void>;
}

const candidateNames = ['orders-0', 'orders-1', 'orders-2', 'orders-3'];

/**
 * Starts everything, runs the demo, and always shuts everything down again.
 *
 * @throws LockwardenError if the demo is not installed, or the startup or a step fails; the reason of `signal` if it aborts
 */
export async function runDemo(options: DemoOptions): Promise<void> {
  const binaries = await ensureBinaries(options).finally(options.progress.done);
  // As kubeadm sets it. Otherwise the watches of resources that never change get no bookmarks, and are reported as silent.
  const etcdEnv = { ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL: '5s' };
  const plane = await startControlPlane({ binaries, etcdEnv });
  const admin = cluster.connect(plane.kubeconfig);
  try {
    await cluster.createObjects(admin);
    options.signal.throwIfAborted();
    await runScenario(plane, admin, options);
  } finally {
    admin.close();
    await plane.stop();
  }
}

async function ensureBinaries({ progress, signal }: DemoOptions): Promise<ControlPlaneBinaries> {
  // The container image has only what is needed to guard a cluster.
  if (!existsSync(moduleFolder('kube-apiserver'))) {
    const advice = 'install the npm package or use a checkout, or name a cluster with --kubeconfig';
    throw new LockwardenError('ToolMissing', `the embedded control plane is not part of an image: ${advice}`);
  }
  const binaries = await ensureControlPlane({ ...progress, signal });
  progress.progress(`starting kube-apiserver ${binaries.version} and etcd`);
  return binaries;
}

/** This program again, as a candidate (see main.ts). A single executable has its script built in. */
function candidateProgram(): Pick<ElectorOptions, 'binary' | 'command'> {
  const script = isSea() ? [] : [shippedPath('bin/lockwarden.js')];
  return { binary: process.execPath, command: [...script, 'demo-candidate'] };
}

async function withLockwarden(
  plane: ControlPlane,
  { log, clock, signal }: DemoOptions,
  work: () => Promise<void>,
): Promise<void> {
  const config = serveConfigOf({
    kubeconfig: plane.kubeconfig,
    namespace: cluster.lockwardenNamespace,
    port: '0',
    healthPort: '0',
    bindAddress: loopback,
    webhookUrl: `https://${loopback}`,
    inspectRenewals: false,
    logLevel: 'warn',
  });
  const server = new Server(config, { log, clock });
  const abortStartup = (): void => void server.stop();
  try {
    signal.addEventListener('abort', abortStartup, { once: true });
    await server.start();
    signal.removeEventListener('abort', abortStartup);
    signal.throwIfAborted();
    await work();
  } finally {
    await server.stop();
  }
}

async function runScenario(plane: ControlPlane, admin: KubeClient, options: DemoOptions): Promise<void> {
  const { print, clock, signal } = options;
  const { namespace, lock, numbers, rogueName } = cluster;
  const podOf = (name: string, account: string) => cluster.createPod(plane, admin, { name, account, signal });
  const pods = await Promise.all(candidateNames.map((name) => podOf(name, lock)));
  const rogue = cluster.connect((await podOf(rogueName, rogueName)).kubeconfig);
  const scenario = new Scenario({ admin, rogue, clock, signal, print });
  let electors: Elector[] = [];
  try {
    print(
      `The demo runs on ${plane.server}, an embedded kube-apiserver ${plane.version}; no other cluster is touched.`,
    );
    electors = pods.map(
      (pod) => new Elector({ ...pod, ...durations, ...candidateProgram(), namespace, name: lock, numbers }),
    );
    for (const name of candidateNames) await cluster.reportPodRunning(admin, name);
    const leader = await scenario.elect(electors);
    await withLockwarden(plane, options, async () => {
      await scenario.run(leader, electors);
      await conclude(plane, options);
    });
  } finally {
    await Promise.all(electors.map((elector) => elector.kill()));
    rogue.close();
  }
}

async function conclude(
  { kubeconfig }: ControlPlane,
  { print, diagnose, afterwards }: DemoOptions,
): Promise<void> {
  await diagnose(lostLeaders);
  const { namespace, lock } = cluster;
  const kubectl = `kubectl --kubeconfig ${kubeconfig} -n ${namespace}`;
  print('');
  print(`The demo is over. The kubeconfig of this control plane is ${kubeconfig}. Try:`);
  print(`  ${kubectl} get lease ${lock} --watch`);
  print(`  ${kubectl} patch lease ${lock} --type=merge -p '{"spec":{"holderIdentity":"me"}}'`);
  await afterwards(kubeconfig);
}
