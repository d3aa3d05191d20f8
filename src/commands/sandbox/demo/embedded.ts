/** Runs the demo on a throwaway cluster: an embedded control plane that lockwarden protects. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isSea } from 'node:sea';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient } from '../../../api-server/client.ts';
import { get } from '../../../api-server/requests.ts';
import { pods } from '../../../api-server/resources.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import { packageFilePath } from '../../../runtime/version.ts';
import { ensureControlPlaneBinaries, type ControlPlaneBinaries } from '../control-plane-binaries.ts';
import { startControlPlane, type ControlPlane } from '../control-plane.ts';
import { runNamespaceController } from '../namespace-controller.ts';
import { goModuleFolder } from '../pins.ts';
import type { ProgressPrinter } from '../../../text/print/progress.ts';
import * as cluster from './cluster.ts';
import { DemoLog } from './demo-log.ts';
import { CandidateProcess, type CandidateProcessOptions } from './elector.ts';
import { installLockwarden } from './installation.ts';
import { runLockwardenReplica } from './replica.ts';
import { demoElectionDurations, Scenario } from './scenario.ts';

export interface DemoOptions {
  /** Prints one line of the demo's narration. */
  readonly print: (line: string) => void;
  /** Shows the progress of downloads, builds and startup. */
  readonly progress: ProgressPrinter;
  /** Prints one warning or error of lockwarden's own log. */
  readonly warn: (line: string) => void;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Runs after the demo, before the shutdown. Receives the paths of the administrator's kubeconfig and of lockwarden's log. */
  readonly afterwards: (kubeconfig: string, logFile: string, signal: AbortSignal) => Promise<void>;
}

const candidateNames = ['orders-0', 'orders-1', 'orders-2', 'orders-3'];
/** LIMIT: users do not notice this pause before a candidate is restarted, even if it delays the shutdown. */
const restartPauseMs = 500;

/**
 * Starts everything, runs the demo, and always shuts everything down again.
 *
 * @throws LockwardenError if the demo is not installed, or the startup or a step fails; the reason of `signal` if it aborts
 */
export async function runDemo(options: DemoOptions): Promise<void> {
  const binaries = await ensureBinaries(options).finally(options.progress.done);
  // kubeadm sets this interval too.
  // Without it, watches of resources that never change get no bookmarks, and are reported as silent.
  const etcdEnv = { ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL: '5s' };
  const plane = await startControlPlane({ binaries, etcdEnv });
  const admin = cluster.clientFromKubeconfig(plane.kubeconfig);
  try {
    await cluster.createDemoObjects(admin);
    options.signal.throwIfAborted();
    await runScenario(plane, admin, options);
  } finally {
    admin.close();
    await plane.stop();
  }
}

async function ensureBinaries({ progress, signal }: DemoOptions): Promise<ControlPlaneBinaries> {
  // The container image lacks the demo's files: it has only what is needed to protect a cluster.
  if (!existsSync(goModuleFolder('kube-apiserver'))) {
    const advice = 'install the npm package or use a checkout, or name a cluster with --kubeconfig';
    throw new LockwardenError('ToolMissing', `the embedded control plane is not part of an image: ${advice}`);
  }
  const binaries = await ensureControlPlaneBinaries({ ...progress, signal });
  progress.progress(`starting kube-apiserver ${binaries.version} and etcd`);
  return binaries;
}

/** The command that runs this program. A single executable has its script built in. */
export function lockwardenCommandLine(): readonly [string, ...string[]] {
  return isSea() ? [process.execPath] : [process.execPath, packageFilePath('bin/lockwarden.js')];
}

/** The command that runs lockwarden itself as a candidate of the demo (see main.ts). */
function candidateProgram(): Pick<CandidateProcessOptions, 'binary' | 'command'> {
  const [binary, ...script] = lockwardenCommandLine();
  return { binary, command: [...script, 'demo-candidate'] };
}

/** Runs `work` beside `tasks`, and then ends them. A task that fails aborts `stopping` early, with its error. */
async function beside(
  tasks: readonly ((signal: AbortSignal) => Promise<void>)[],
  stopping: AbortController,
  work: () => Promise<void>,
): Promise<void> {
  const running = tasks.map((task) => task(stopping.signal).catch((error: unknown) => stopping.abort(error)));
  try {
    await work();
    stopping.signal.throwIfAborted();
  } finally {
    stopping.abort();
    await Promise.all(running);
  }
}

/**
 * Restarts candidates that exit after losing the lock, until `signal` aborts. No kubelet would, and the demo leaves
 * only one candidate, so the next loss would leave none. It replaces entries of `electors`, which has the order of
 * `candidates`. A pod that has ended or is deleted is not restarted.
 */
async function restartLosers(
  electors: CandidateProcess[],
  candidates: readonly CandidateProcessOptions[],
  admin: KubeClient,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    for (const [index, candidate] of candidates.entries()) {
      if (electors[index]?.hasEnded !== true) continue;
      const pod = await get(admin, { ...pods, namespace: candidate.namespace, name: candidate.identity });
      if (pod?.status?.phase === 'Running' && pod.metadata?.deletionTimestamp == null)
        electors[index] = new CandidateProcess(candidate);
    }
    await sleep(restartPauseMs);
  }
}

async function runScenario(plane: ControlPlane, admin: KubeClient, options: DemoOptions): Promise<void> {
  const { print, clock } = options;
  const stopping = new AbortController();
  const signal = AbortSignal.any([options.signal, stopping.signal]);
  const {
    namespace,
    lockName: lock,
    leaderCounterConfigMapName: numbers,
    rogueClientName: rogueName,
  } = cluster;
  const podOf = (name: string, account: string) =>
    cluster.createPodWithKubeconfig(plane, admin, { name, account, signal });
  const pods = await Promise.all(candidateNames.map((name) => podOf(name, lock)));
  const rogue = cluster.clientFromKubeconfig((await podOf(rogueName, rogueName)).kubeconfig);
  const scenario = new Scenario({ admin, rogue, clock, signal, print });
  const demoLog = new DemoLog(join(dirname(plane.kubeconfig), 'lockwarden.log'), options.warn);
  const electors: CandidateProcess[] = [];
  try {
    print(`The demo runs on an embedded kube-apiserver ${plane.version}. No other cluster is touched.\n`);
    const common = { ...demoElectionDurations, ...candidateProgram(), namespace, name: lock, numbers };
    const candidates = pods.map((pod) => ({ ...pod, ...common }));
    electors.push(...candidates.map((each) => new CandidateProcess(each)));
    for (const name of candidateNames) await cluster.reportPodRunning(admin, name);
    const leader = await scenario.elect(electors);
    await installLockwarden(admin);
    const tasks = [
      (until: AbortSignal) => runLockwardenReplica({ plane, admin, demoLog, clock, signal: until }),
      (until: AbortSignal) => runNamespaceController(admin, plane.kubeconfig, until),
    ];
    await beside(tasks, stopping, async () => {
      await scenario.run(leader, electors);
      demoLog.showRejections();
      const restarts = [(until: AbortSignal) => restartLosers(electors, candidates, admin, until)];
      // The end of the restarts must not abort `stopping`, which would count as a failure.
      const restarting = new AbortController();
      const ended = AbortSignal.any([signal, restarting.signal]);
      await beside(restarts, restarting, () => options.afterwards(plane.kubeconfig, demoLog.file, ended));
    });
  } finally {
    await Promise.all(electors.map((elector) => elector.kill()));
    rogue.close();
    await demoLog.close();
  }
}
