/** Waits for holders to renew, because a renewal shows how far the holder's clock is behind. It uses one watch for each kind of lock. */
import { describeLock, type LockKind, type LockRef, type LockState } from '../../../core/lock.ts';
import type { KubeError } from '../../../kube-client/errors.ts';
import { listPages } from '../../../kube-client/list.ts';
import { lockResources, type LockObject } from '../../../kube-client/lock-resources.ts';
import type { WatchedObject, WatchedResource } from '../../../kube-client/resource.ts';
import { handlerForAnyChange, Watch } from '../../../kube-client/watch.ts';
import { timerSleep } from '../../../runtime/ports.ts';
import { knownStateOf } from '../../locks/seen-write.ts';
import type { ClockEvidence } from '../checks/holder-clock.ts';
import { silentLogger } from './lock-watches.ts';
import type { ClusterReader } from './cluster-reader.ts';
import { soleValueOf } from '../../../general/lists.ts';

export interface SuspectLock {
  readonly lock: LockRef;
  readonly evidence: ClockEvidence;
}

interface Wait {
  readonly ms: number;
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<unknown>;
}

/**
 * Adds to the evidence of each lock until no clock is in doubt, or the wait is over. It then lists the remaining locks, because a watch
 * that shows no renewal may be stuck or forbidden. If that fails too, their clocks stay unknown, and `reading` gets a warning.
 */
export async function watchClocks(
  reading: ClusterReader,
  suspects: readonly SuspectLock[],
  wait: Wait,
): Promise<void> {
  const byKind = Map.groupBy(suspects, ({ lock }) => lock.kind);
  await Promise.all([...byKind].map(([kind, locks]) => new Suspects(reading, kind, locks).follow(wait)));
}

/** The suspect locks of one kind. */
class Suspects {
  readonly #reading: ClusterReader;
  readonly #kind: LockKind;
  readonly #resource: WatchedResource<LockObject>;
  /** The locks whose clocks are still in doubt, by name. */
  readonly #inDoubt: Map<string, ClockEvidence>;
  readonly #settled = new AbortController();

  constructor(reading: ClusterReader, kind: LockKind, suspects: readonly SuspectLock[]) {
    this.#reading = reading;
    this.#kind = kind;
    this.#inDoubt = new Map(suspects.map(({ lock, evidence }) => [describeLock(lock), evidence]));
    const name = soleValueOf(suspects.map(({ lock }) => lock.name));
    this.#resource = {
      ...lockResources[kind],
      namespace: soleValueOf(suspects.map(({ lock }) => lock.namespace)),
      ...(name !== null && { fieldSelector: `metadata.name=${name}` }),
    };
  }

  async follow({ ms, sleep }: Wait): Promise<void> {
    const watch = this.#startWatch();
    await sleep(ms, this.#settled.signal).finally(() => watch.stop());
    if (this.#inDoubt.size > 0)
      await this.#reading.attempt('the clocks of holders are not known', this.#list(ms));
  }

  #startWatch(): Watch<LockObject> {
    const { client, clock } = this.#reading;
    const listed = this.#listener((evidence, state, nowMs) => evidence.listed(state, nowMs));
    const disconnected = ({ kind }: KubeError): void => {
      // Not awaited: `stop` waits for the watch, which is running this callback.
      if (kind === 'forbidden') void watch.stop();
    };
    const watch = new Watch<LockObject>(
      client,
      this.#resource,
      {
        ...handlerForAnyChange(() => undefined, disconnected),
        listed: (page) => page.forEach(listed),
        added: listed,
        modified: this.#listener((evidence, state, nowMs) => evidence.written(state, nowMs)),
      },
      { clock, sleep: timerSleep, logger: silentLogger },
    );
    watch.start();
    return watch;
  }

  #list(waitedMs: number): Promise<void> {
    const listed = this.#listener((evidence, state, nowMs) => evidence.listedAfter(waitedMs, state, nowMs));
    return listPages(this.#reading.client, this.#resource, (page) => page.forEach(listed));
  }

  /** Makes a listener that passes each state of a lock in doubt to `take`, and ends the wait once no lock is in doubt. */
  #listener(take: (evidence: ClockEvidence, state: LockState, nowMs: number) => void) {
    return ({ namespace, name, object }: WatchedObject<LockObject>): void => {
      const lock = { kind: this.#kind, namespace, name };
      const evidence = this.#inDoubt.get(describeLock(lock));
      if (evidence === undefined) return;
      take(evidence, knownStateOf(lock, object).state, this.#reading.time().dateMs);
      if (!evidence.isInDoubt) this.#inDoubt.delete(describeLock(lock));
      if (this.#inDoubt.size === 0) this.#settled.abort();
    };
  }
}
