/** Puts the stored suspensions into force in a replica, and reports when one begins or ends. */
import { isDeepStrictEqual } from 'node:util';
import { isKubeError } from '../kube-client/errors.ts';
import { Loop } from '../runtime/loop.ts';
import {
  byNamespace,
  suspensionEvents,
  suspensionsInForce,
  type StoredSuspension,
  type Suspension,
  type SuspensionsInForce,
} from './judge/suspension.ts';
import type { CommonDependencyKeys, KubernetesEventSink, PickDependencies } from './replica/context.ts';
import type { ReplicaRoster } from './replica/roster.ts';
import { SuspensionBindings } from './suspension-bindings.ts';
import { createSuspensionPoll } from './suspension-poll.ts';

/** LIMIT: API servers keep an Event for an hour by default. Until then, its fixed name keeps it from being stored again. */
const eventLifeMs = 3_600_000;
/** LIMIT: a change makes all tasks of the leader run again, so many changes in a row are passed on together. */
const passOnGapMs = 500;

interface Options extends PickDependencies<
  CommonDependencyKeys | 'controls' | 'metrics' | 'nowMs' | 'readiness' | 'sync',
  'namespace'
> {
  readonly events: KubernetesEventSink;
  readonly roster: Pick<ReplicaRoster, 'reportSuspensions'>;
  readonly onChange: () => void;
}

export class SuspensionWatch {
  readonly #options: Options;
  readonly #bindings: SuspensionBindings;
  readonly #poll: Loop;
  readonly #passOn: Loop;
  /** Null until the RoleBindings have been read. */
  #inForce: SuspensionsInForce | null = null;

  constructor(options: Options) {
    const { controls, logger, metrics, sleep, sync } = options;
    this.#options = options;
    this.#bindings = new SuspensionBindings({
      ...options,
      onChange: () => {
        this.#update();
        sync.listed('Suspension');
      },
      // A replica that may not read the RoleBindings cannot be suspended, but must go on protecting locks.
      onLost: (error) => {
        if (isKubeError(error, 'forbidden', 'not-found')) sync.listed('Suspension');
      },
    });
    this.#poll = createSuspensionPoll(options, this.#bindings);
    this.#passOn = new Loop({
      check: (signal) => this.#passOnChanges(signal),
      onError: (error) => logger.error({ err: error }, 'suspension not reported'),
      sleep,
    });
    sync.addRequired('Suspension');
    metrics.protection.suspended.follow(() => Number(controls.suspension !== null));
  }

  start(): void {
    this.#bindings.start();
    this.#poll.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#bindings.stop(), this.#poll.stop(), this.#passOn.stop()]);
  }

  #update(): void {
    const { controls } = this.#options;
    const before = this.#inForce;
    const after = suspensionsInForce(this.#bindings.all);
    this.#inForce = after;
    const ended = [...(before?.values() ?? [])].filter(({ suspension }) => !after.has(suspension.namespace));
    const begun = [...after.values()].filter(
      ({ suspension }) => !isDeepStrictEqual(suspension, before?.get(suspension.namespace)?.suspension),
    );
    if (ended.length + begun.length === 0) return;

    controls.suspension = after.get(undefined)?.suspension ?? null;
    controls.suspendedNamespaces = byNamespace([...after.values()].map(({ suspension }) => suspension));
    for (const each of ended) this.#reportEnd(each);
    for (const each of begun) this.#reportBeginning(each, before);
    this.#passOn.wake();
    this.#passOn.start();
  }

  /** Tells the roster and the other tasks of the changes. The checks of writes do not wait for this. */
  async #passOnChanges(signal: AbortSignal): Promise<number> {
    const { onChange, roster, sleep } = this.#options;
    roster.reportSuspensions([...(this.#inForce?.values() ?? [])].map(({ suspension }) => suspension));
    onChange();
    await sleep(passOnGapMs, signal);
    return Infinity;
  }

  #reportBeginning(stored: StoredSuspension, before: SuspensionsInForce | null): void {
    const { events, logger, nowMs, readiness } = this.#options;
    const { namespace, ...terms } = stored.suspension;
    const replaced = before?.get(namespace);
    if (replaced !== undefined) this.#seriesOf(replaced.suspension).remove();
    this.#seriesOf(stored.suspension).set();
    // An old suspension is no news at a replica's start. A recent one may have begun while no replica ran.
    const isNews = before !== null || nowMs() - Date.parse(terms.since) < eventLifeMs;
    if (isNews) for (const event of suspensionEvents(stored, 'begun')) events.record(event);
    if (namespace === undefined) {
      // `/readyz` shows what this replica believes. One that cannot reach the API server learns late that a suspension has ended.
      readiness.setDetail('suspension', { fine: false, why: 'nothing is rejected' });
      logger.warn(terms, 'lockwarden suspended');
    } else logger.warn({ namespace, ...terms }, 'namespace suspended');
  }

  #reportEnd(stored: StoredSuspension): void {
    const { events, logger, readiness } = this.#options;
    const { namespace } = stored.suspension;
    this.#seriesOf(stored.suspension).remove();
    for (const event of suspensionEvents(stored, 'ended')) events.record(event);
    if (namespace === undefined) {
      readiness.setDetail('suspension', { fine: true, why: 'ended' });
      logger.info({}, 'lockwarden resumed');
    } else logger.info({ namespace }, 'namespace resumed');
  }

  /** The series of the metrics that describes a suspension. */
  #seriesOf({ namespace, by, reason, until }: Suspension) {
    const { suspension: ofCluster, namespaceSuspension: ofNamespace } = this.#options.metrics.protection;
    const gauge = namespace === undefined ? ofCluster : ofNamespace;
    const terms = { user: by, reason, until: until ?? 'somebody resumes' };
    const labels = namespace === undefined ? terms : { suspended_namespace: namespace, ...terms };
    return { set: () => gauge.set(labels, 1), remove: () => gauge.remove(labels) };
  }
}
