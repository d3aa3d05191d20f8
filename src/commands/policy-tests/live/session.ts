/** The connection to the cluster that tests run on. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../../api-server/client.ts';
import { nullOnErrorKind } from '../../../api-server/errors.ts';
import { listPages } from '../../../api-server/list.ts';
import { lockResources, type LockObject } from '../../../api-server/lock-resources.ts';
import type { ObjectApiLocation } from '../../../api-server/paths.ts';
import { get, getApiResources } from '../../../api-server/requests.ts';
import type { WatchedObject, WatchedResource } from '../../../api-server/resource.ts';
import { sampleServerTime } from '../../../api-server/server-time.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { lockKinds, type LockRef } from '../../../core/lock.ts';
import { withDateHeaderSample, serverTimeAt, unknownApiServerClock } from '../../../core/server-clock.ts';
import { serverMs } from '../../../core/time.ts';
import { LockwardenError } from '../../../runtime/errors.ts';

/** LIMIT: `Date` headers have whole seconds. Eight samples spread over a second reduce the uncertainty to an eighth of a second. */
const samples = 8;
const sampleIntervalMs = 130;

export class TestClusterConnection {
  readonly config: KubeConfig;
  /** A client of the user who runs the tests. The caller closes it. */
  readonly admin: KubeClient;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Aborts the run. Created objects are still deleted. */
  readonly signal: AbortSignal;
  /** The uids of the locks that tests have created. */
  readonly ownLocks = new Set<string>();
  #serverClock = unknownApiServerClock;

  constructor(config: KubeConfig, clock: TestClusterConnection['clock'], signal: AbortSignal) {
    this.config = config;
    this.admin = createKubeClient(config);
    this.clock = clock;
    this.signal = signal;
  }

  /** Samples the API server's clock. Takes about a second. */
  async measureTime(): Promise<void> {
    for (let count = 0; count < samples; count += 1) {
      const sample = await sampleServerTime(this.admin, this.clock, { signal: this.signal });
      if (sample !== null) {
        const { sentAt, receivedAt, dateMs } = sample;
        this.#serverClock = withDateHeaderSample(this.#serverClock, sentAt, receivedAt, serverMs(dateMs));
      }
      await this.sleep(sampleIntervalMs);
    }
  }

  /** The API server's time, in Unix milliseconds. */
  nowMs(): number {
    const now = serverTimeAt(this.#serverClock, this.clock.monotonicMs());
    if (now === null) throw new Error('the API server’s time has not been measured');
    return (now.min + now.max) / 2;
  }

  async sleep(ms: number): Promise<void> {
    this.signal.throwIfAborted();
    if (ms > 0) await sleep(ms, undefined, { signal: this.signal });
  }

  /** Null if the object does not exist. */
  get<T>(place: ObjectApiLocation<T>, signal = this.signal): Promise<T | null> {
    return get(this.admin, place, { signal });
  }

  async serves(apiVersion: string): Promise<boolean> {
    const resources = getApiResources(this.admin, apiVersion, { signal: this.signal });
    return (await resources.catch(nullOnErrorKind('not-found'))) !== null;
  }

  async list<T>(resource: WatchedResource<T>, signal = this.signal): Promise<readonly WatchedObject<T>[]> {
    const objects: WatchedObject<T>[] = [];
    const passes = ({ object }: WatchedObject<T>): boolean => resource.passes?.(object) ?? true;
    await listPages(this.admin, resource, (page) => objects.push(...page.filter(passes)), signal);
    return objects;
  }

  /** The locks of a namespace that no test has created. Also works after the run was aborted. */
  async otherLocksIn(namespace: string): Promise<readonly LockRef[]> {
    const { signal } = new AbortController();
    const lists = lockKinds.map(async (kind) => {
      const objects = await this.list<LockObject>({ ...lockResources[kind], namespace }, signal);
      return objects
        .filter(({ uid }) => !this.ownLocks.has(uid))
        .map(({ name }) => ({ kind, namespace, name }));
    });
    return (await Promise.all(lists)).flat();
  }
}

/** The error for a cluster that is not in a state in which the tests can run. */
export function testSetupError(message: string): LockwardenError {
  return new LockwardenError('ScenarioFailed', message);
}
