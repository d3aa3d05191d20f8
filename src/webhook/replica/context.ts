/** What all components of a replica share. Each declares the parts that it uses with `PickDependencies`. No part depends on a component. */
import { getHeapStatistics } from 'node:v8';
import type { KubeClient } from '../../kube-client/client.ts';
import type { EventRecorder } from '../../kube-client/event-recorder.ts';
import { timerSleep, type Sleep } from '../../runtime/ports.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { ServeConfig } from './config.ts';
import type { NamespaceSuspensions, Suspension } from '../judge/suspension.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { isNodeLease } from '../../policy/built-in.ts';
import type { Log } from '../log/logger.ts';
import { noLoad, type Load } from '../judge/load.ts';
import { LockMemories, locksMaxForHeap } from '../judge/lock-memories.ts';
import { Readiness } from '../https/readiness.ts';
import { TaskFailureTracker } from './failures.ts';
import { InitialSync } from './initial-sync.ts';
import { Reachability } from './reachability.ts';
import { ApiServerTimeEstimator } from './server-time.ts';

export interface ReplicaDependencies {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly logger: Log;
  readonly metrics: Metrics;
  readonly config: ServeConfig;
  /** Whether the process runs alone, without an election. It then always leads, and unregisters the webhook when it stops. */
  readonly isStandalone: boolean;
  /**
   * The cluster's uid, this process's user name, and the port on which the webhook listens. They are filled in at startup; null means not
   * known.
   */
  readonly identity: { cluster: string | null; username: string | null; port: number };
  readonly ownNamespace: string;
  /** An estimate of the API server's time, in Unix milliseconds. */
  readonly nowMs: () => number;
  /** Whether an administrator has disabled lockwarden: with `lockwarden suspend`, or by deleting the webhook configuration. */
  readonly controls: {
    /** The suspension of the whole cluster. */
    suspension: Suspension | null;
    suspendedNamespaces: NamespaceSuspensions;
    isTurnedOff: boolean;
    /** When a probe last showed that the cluster is not suspended, on the monotonic clock. */
    seenNotSuspendedAt: number;
    /** When this replica last rejected a write, on the monotonic clock. */
    rejectedAt: number;
  };
  readonly readiness: Readiness;
  readonly failures: TaskFailureTracker;
  readonly sync: InitialSync;
  readonly memories: LockMemories;
  readonly serverTime: ApiServerTimeEstimator;
  readonly load: Load;
  readonly reachability: Reachability;
  readonly sleep: Sleep;
}

type Part = Exclude<keyof ReplicaDependencies, 'config'>;
/** The fields named in `Parts`, and the `config` fields named in `Settings`. */
export type PickDependencies<Parts extends Part, Settings extends keyof ServeConfig = never> = Pick<
  ReplicaDependencies,
  Parts
> &
  ([Settings] extends [never] ? unknown : { readonly config: Pick<ServeConfig, Settings> });

export type CommonDependencyKeys = 'client' | 'clock' | 'logger' | 'sleep';
export type KubernetesEventSink = Pick<EventRecorder, 'record'>;
type Environment = PickDependencies<'client' | 'clock' | 'logger' | 'metrics'>;

export function createReplicaDependencies(
  config: ServeConfig,
  environment: Environment,
  sleep = timerSleep,
  load = noLoad,
): ReplicaDependencies {
  const isStandalone = config.election === null;
  // With an election, readiness does not wait for the webhook configuration: a replica must be ready behind the Service before API servers
  // call it.
  const readiness = new Readiness(
    isStandalone ? ['certificate', 'caches', 'webhook', 'serving'] : ['certificate', 'caches', 'serving'],
  );
  environment.metrics.ready.follow(() => Number(readiness.ready));
  const locksMax = locksMaxForHeap(heapBytesMax());
  const memories = new LockMemories({ isNodeLease, locksMax });
  const serverTime = new ApiServerTimeEstimator(environment.client, memories, environment.clock);
  const reachability = new Reachability(environment.clock);
  return {
    ...environment,
    config,
    isStandalone,
    identity: { cluster: null, username: null, port: config.port },
    ownNamespace: config.namespace,
    nowMs: () => serverTime.estimateMs,
    controls: {
      suspension: null,
      suspendedNamespaces: new Map(),
      isTurnedOff: false,
      seenNotSuspendedAt: -Infinity,
      rejectedAt: -Infinity,
    },
    readiness,
    failures: new TaskFailureTracker(config, environment),
    sync: new InitialSync(readiness, sleep),
    memories,
    serverTime,
    load: reportingArrivals(load, reachability),
    reachability,
    sleep,
  };
}

function reportingArrivals(load: Load, reachability: Reachability): Load {
  return {
    arrived: () => {
      reachability.reached();
      load.arrived();
    },
    get isBehind() {
      return load.isBehind;
    },
  };
}

/**
 * The most heap that this process may use: V8's limit, but at most half of the container's memory limit. V8 has the same rule, but allows
 * 280 MiB even if the container has less.
 */
export function heapBytesMax(): number {
  const containerBytes = process.constrainedMemory() || Infinity;
  return Math.min(getHeapStatistics().heap_size_limit, containerBytes / 2);
}
