/** Puts the stored suspensions into force in a replica, and reports when one begins or ends. */
import { isDeepStrictEqual } from 'node:util';
import { isKubeError } from '../kube-client/errors.ts';
import type { Loop } from '../runtime/loop.ts';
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
  /** Null until the RoleBindings have been read. */
  #inForce: SuspensionsInForce | null = null;

  constructor(options: Options) {
    const { controls, metrics, sync } = options;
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
    sync.addRequired('Suspension');
    metrics.protection.suspended.follow(() => Number(controls.suspension !== null));
  }

  start(): void {
    this.#bindings.start();
    this.#poll.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#bindings.stop(), this.#poll.stop()]);
  }

  #update(): void {
    const { controls, roster, onChange } = this.#options;
    const before = this.#inForce;
    const after = suspensionsInForce(this.#bindings.all);
    this.#inForce = after;
    const ended = [...(before?.values() ?? [])].filter(({ suspension }) => !after.has(suspension.namespace));
    const begun = [...after.values()].filter(
      ({ suspension }) => !isDeepStrictEqual(suspension, before?.get(suspension.namespace)?.suspension),
    );
    if (ended.length + begun.length === 0) return;

    const suspensions = [...after.values()].map(({ suspension }) => suspension);
    controls.suspension = after.get(undefined)?.suspension ?? null;
    controls.suspendedNamespaces = byNamespace(suspensions);
    for (const each of ended) this.#reportEnd(each);
    for (const each of begun) this.#reportBeginning(each, before);
    roster.reportSuspensions(suspensions);
    onChange();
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
