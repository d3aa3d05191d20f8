/** Runs the demo on a throwaway cluster: an embedded control plane that lockwarden protects. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isSea } from 'node:sea';
import type { KubeClient } from '../../kube-client/client.ts';
import type { Clock } from '../../runtime/clock.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { packageFilePath } from '../../runtime/version.ts';
import {
  ensureControlPlaneBinaries,
  type ControlPlaneBinaries,
} from '../../sandbox/control-plane-binaries.ts';
import { startControlPlane, type ControlPlane } from '../../sandbox/control-plane.ts';
import { runNamespaceController } from '../../sandbox/namespace-controller.ts';
import { goModuleFolder } from '../../sandbox/pins.ts';
import type { ProgressPrinter } from '../../text/print/progress.ts';
import * as cluster from './cluster.ts';
import { DemoLog } from './demo-log.ts';
import type { CandidateOptions } from '../../sandbox/candidate-process.ts';
import { installLockwarden } from './installation.ts';
import { runDemoReplica } from './replica.ts';
import { reviewDemo } from './review.ts';
import { demoDurations, DemoScenario } from './scenario.ts';
import { patientClient } from './stalls.ts';
import { DemoWorkload } from './workload.ts';

interface DemoOptions {
  /** Prints a line that explains the demo's steps. */
  readonly print: (line: string) => void;
  readonly progress: ProgressPrinter;
  /** Prints a warning or error from lockwarden's own log. */
  readonly warn: (line: string) => void;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Runs after the script, before the shutdown. `kubeconfig` is the administrator's. */
  readonly afterwards: (kubeconfig: string, logFile: string, signal: AbortSignal) => Promise<void>;
}

const candidateCount = 4;
/** LIMIT: the lease is that of the rejection which the README quotes. Two renewals fit into the deadline. */
const readmeDurations = { leaseDurationMs: 15_000, renewDeadlineMs: 12_000, retryPeriodMs: 4_000 };

/**
 * Starts the control plane, runs the demo's script on it, and then `afterwards`. Always stops all that it has started.
 *
 * @throws LockwardenError if the demo's files are not installed, or the startup or a step fails; the abort reason if `signal` aborts
 */
export async function runDemo(options: DemoOptions): Promise<void> {
  const binaries = await ensureBinaries(options).finally(options.progress.done);
  // As kubeadm sets it. Otherwise watches of resources that never change get no bookmarks, and lockwarden reports them as silent.
  const etcdEnv = { ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL: '5s' };
  const plane = await startControlPlane({ binaries, etcdEnv });
  let stalls = 0;
  const admin = patientClient(
    cluster.clientFromKubeconfig(plane.kubeconfig),
    options.signal,
    () => (stalls += 1),
  );
  try {
    await cluster.createDemoObjects(admin, options.signal);
    options.signal.throwIfAborted();
    await runScenario(plane, admin, () => stalls, options);
  } finally {
    admin.close();
    await plane.stop();
  }
}

async function ensureBinaries({ progress, signal }: DemoOptions): Promise<ControlPlaneBinaries> {
  // The container image leaves out the demo's files.
  if (!existsSync(goModuleFolder('kube-apiserver'))) {
    const advice = 'install the npm package or use a checkout, or name a cluster with --kubeconfig';
    throw new LockwardenError('ToolMissing', `the embedded control plane is not part of an image: ${advice}`);
  }
  const binaries = await ensureControlPlaneBinaries({ ...progress, signal });
  progress.progress(`starting kube-apiserver ${binaries.version} and etcd`);
  return binaries;
}

/** The words that run this lockwarden again. A single executable has its script built in. */
export function lockwardenCommandLine(): readonly [string, ...string[]] {
  return isSea() ? [process.execPath] : [process.execPath, packageFilePath('bin/lockwarden.js')];
}

/** The command that runs a candidate, which is lockwarden itself (see flags.ts). */
function candidateProgram(): Pick<CandidateOptions, 'binary' | 'command'> {
  const [binary, ...script] = lockwardenCommandLine();
  return { binary, command: [...script, 'demo-candidate'] };
}

/** Runs `work` beside the `tasks`, then aborts `stopping`, and waits for them. A task that fails aborts `stopping` with its error. */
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

async function runScenario(
  plane: ControlPlane,
  admin: KubeClient,
  countStalls: () => number,
  options: DemoOptions,
): Promise<void> {
  const { print, clock } = options;
  const stopping = new AbortController();
  const signal = AbortSignal.any([options.signal, stopping.signal]);
  const { namespace, lockName: lock, counterName: numbers, rogueClientName: rogueName } = cluster;
  const roguePod = await cluster.createPodWithKubeconfig(plane, admin, {
    namespace,
    name: rogueName,
    account: rogueName,
    signal,
  });
  const rogue = cluster.clientFromKubeconfig(roguePod.kubeconfig);
  const review = () => reviewDemo(plane.kubeconfig);
  const demoLog = new DemoLog(join(dirname(plane.kubeconfig), 'lockwarden.log'), options.warn);
  const common = { ...candidateProgram(), name: lock };
  const ofScript = new DemoWorkload(plane, admin, { ...common, ...demoDurations, namespace, numbers });
  const ofReadme = new DemoWorkload(plane, admin, {
    ...common,
    ...readmeDurations,
    namespace: cluster.readmeHolder.namespace,
  });
  const workloads = [ofScript, ofReadme];
  const startCandidates = () => ofScript.replacePods(candidateCount, signal);
  const scenario = new DemoScenario({
    admin,
    rogue,
    review,
    startCandidates,
    countStalls,
    clock,
    signal,
    print,
  });
  try {
    print(`The demo runs on an embedded kube-apiserver ${plane.version}. No other cluster is touched.\n`);
    await scenario.elect();
    await installLockwarden(admin);
    const tasks = [
      (until: AbortSignal) => runDemoReplica({ plane, admin, demoLog, clock, signal: until }),
      (until: AbortSignal) => runNamespaceController(admin, plane.kubeconfig, until),
    ];
    await beside(tasks, stopping, async () => {
      await scenario.run();
      const holder = await ofReadme.addPod(signal);
      await holder.until('started-leading');
      await ofReadme.addPod(signal);
      demoLog.showRejections();
      const restarts = workloads.map((each) => (until: AbortSignal) => each.supervise(until));
      // Aborting `stopping` this early would also stop the replica, and count as a failure of the demo.
      const restarting = new AbortController();
      const ended = AbortSignal.any([signal, restarting.signal]);
      await beside(restarts, restarting, () => options.afterwards(plane.kubeconfig, demoLog.file, ended));
    });
  } finally {
    await Promise.all(workloads.map((each) => each.kill()));
    rogue.close();
    await demoLog.close();
  }
}
