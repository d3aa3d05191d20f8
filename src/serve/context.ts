/** The shared dependencies of a replica's components. Nothing in here depends on a component. */
import type { KubeClient } from '../api-server/client.ts';
import { timerSleep, type Sleep } from '../api-server/ports.ts';
import type { Clock } from '../clock.ts';
import type { ServeConfig } from '../config.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { isNodeLease } from '../policy/built-in.ts';
import type { Log } from '../records/logger.ts';
import { LockMemories } from '../webhook/lock-memories.ts';
import { Readiness } from '../webhook/readiness.ts';
import { InitialSync } from './initial-sync.ts';
import { ServerTime } from './server-time.ts';

interface Environment {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly logger: Log;
  readonly metrics: Metrics;
}

export interface Context extends Environment {
  readonly config: ServeConfig;
  /** Whether this process runs without an election. It then always leads, and unregisters when it stops. */
  readonly isStandalone: boolean;
  /** The cluster's identity, and this process's user name in it. Set by `connect`; null: not known. */
  readonly identity: { cluster: string | null; username: string | null };
  readonly readiness: Readiness;
  readonly sync: InitialSync;
  readonly memories: LockMemories;
  readonly serverTime: ServerTime;
  readonly sleep: Sleep;
}

export function createContext(config: ServeConfig, environment: Environment, sleep = timerSleep): Context {
  const isStandalone = config.election === null;
  // With several replicas, readiness does not wait for the registration: a replica must be reachable before API servers call it.
  const readiness = new Readiness(
    isStandalone ? ['certificate', 'caches', 'webhook', 'serving'] : ['certificate', 'caches', 'serving'],
  );
  environment.metrics.ready.follow(() => Number(readiness.ready));
  const identity = { cluster: null, username: null };
  const sync = new InitialSync(readiness);
  const memories = new LockMemories({ isApart: isNodeLease });
  const serverTime = new ServerTime(environment.client, memories, environment.clock);
  return { ...environment, config, isStandalone, identity, readiness, sync, memories, serverTime, sleep };
}
