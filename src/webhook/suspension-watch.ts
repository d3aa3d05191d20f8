/**
 * Follows the RoleBindings that suspend lockwarden. Every replica reports when a suspension begins or ends, and deletes its RoleBinding when
 * its time has passed.
 */
import { isDeepStrictEqual } from 'node:util';
import { isKubeError, nullOnErrorKind } from '../kube-client/errors.ts';
import type { RoleBinding } from '../kube-client/objects.ts';
import { Loop, retryAfterOf } from '../runtime/loop.ts';
import { remove } from '../kube-client/requests.ts';
import { messageOf } from '../runtime/errors.ts';
import {
  byNamespace,
  readSuspension,
  suspensionEvents,
  suspensionPlace,
  type Suspension,
} from './judge/suspension.ts';
import { SuspensionBindings } from './suspension-bindings.ts';
import type { ReplicaRoster } from './replica/roster.ts';
import { probeRoundIntervalMs } from './canary/probe-state.ts';
import type { CommonDependencyKeys, KubernetesEventSink, PickDependencies } from './replica/context.ts';

/**
 * LIMIT: `suspend` and `resume` must take effect within three seconds, but a hanging watch is noticed only after minutes. So the
 * RoleBindings are also polled. That is needless while there is no suspension, a probe (`canary/prober.ts`) has just shown that the cluster
 * has none, and this replica rejects nothing. Readiness does not depend on the poll, or an API server outage would make all replicas unready.
 */
const pollMs = 2_000;
/** LIMIT: a probe's answer counts until the next one is due, with a margin for the request, and for less than those three seconds. */
const probeValidMs = probeRoundIntervalMs + 120;
/**
 * LIMIT: the RoleBindings are read this often whatever probes show, because they rely on the cluster's authorizer, which may ignore
 * RoleBindings.
 */
const readGapMaxMs = 60_000;
/** LIMIT: a replica that may not read the RoleBindings should not fill the audit log with denials. */
const forbiddenMs = 60_000;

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
  readonly #observed: SuspensionBindings;
  readonly #loop: Loop;
  #inForce: readonly Suspension[] = [];
  #readAt = -Infinity;

  constructor(options: Options) {
    const { controls, metrics, sync, logger, sleep } = options;
    this.#options = options;
    this.#observed = new SuspensionBindings({
      ...options,
      onChange: () => this.#changed(),
      // A replica that may not read the RoleBindings cannot be suspended, but must go on protecting locks.
      onLost: (error) => {
        if (isKubeError(error, 'forbidden', 'not-found')) sync.listed('Suspension');
      },
    });
    this.#loop = new Loop({
      check: (signal) => this.#check(signal),
      onError: (error, retryInMs) =>
        logger.warn({ reason: messageOf(error), retryInMs }, 'suspension not ended'),
      retryMs: pollMs,
      sleep,
    });
    sync.addRequired('Suspension');
    metrics.protection.suspended.follow(() => Number(controls.suspension !== null));
  }

  start(): void {
    this.#observed.start();
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#observed.stop(), this.#loop.stop()]);
  }

  #changed(): void {
    const { controls, sync } = this.#options;
    const before = this.#inForce;
    const after = this.#observed.all.map(readSuspension);
    const begun = after.filter((each) => !before.some((old) => isDeepStrictEqual(old, each)));
    const ended = before.filter((old) => !after.some((each) => each.namespace === old.namespace));
    if (begun.length + ended.length > 0) {
      this.#inForce = after;
      controls.suspension = after.find(({ namespace }) => namespace === undefined) ?? null;
      controls.suspendedNamespaces = byNamespace(after);
      for (const each of ended) this.#announce(each, 'ended');
      for (const each of begun) this.#announce(each, 'begun');
      this.#publish();
      this.#loop.wake();
      this.#options.onChange();
    }
    sync.listed('Suspension');
  }

  #announce(suspension: Suspension, change: 'begun' | 'ended'): void {
    const { config, events, logger, readiness } = this.#options;
    const { namespace, by, reason, since, until, unreadableUntil } = suspension;
    const isOver = change === 'ended';
    const fields = { by, reason, since, until, unreadableUntil };
    for (const event of suspensionEvents(config.namespace, suspension, change)) events.record(event);
    if (namespace !== undefined) {
      if (isOver) logger.info({ namespace }, 'namespace resumed');
      else logger.warn({ namespace, ...fields }, 'namespace suspended');
      return;
    }
    // `/readyz` shows what this replica believes. One that cannot reach the API server learns late that a suspension has ended.
    readiness.setDetail('suspension', { fine: isOver, why: isOver ? 'ended' : 'nothing is rejected' });
    if (isOver) logger.info({}, 'lockwarden resumed');
    else logger.warn(fields, 'lockwarden suspended');
  }

  /** Puts the suspensions into the metrics and the replica's report. */
  #publish(): void {
    const { controls, metrics, roster } = this.#options;
    const { suspension: ofCluster, namespaceSuspension: ofNamespace } = metrics.protection;
    ofCluster.reset();
    ofNamespace.reset();
    for (const { namespace, by, reason, until } of this.#inForce) {
      const labels = { user: by, reason, until: until ?? 'somebody resumes' };
      if (namespace === undefined) ofCluster.set(labels, 1);
      else ofNamespace.set({ suspended_namespace: namespace, ...labels }, 1);
    }
    roster.reportSuspensions([...controls.suspendedNamespaces.values()]);
  }

  async #check(signal: AbortSignal): Promise<number> {
    const now = this.#options.clock.monotonicMs();
    const dueAt = this.#pollDueAt();
    // A rejection does not wake the loop, so the pause is short.
    if (now < dueAt) return Math.min(dueAt - now, pollMs);
    this.#readAt = now;
    try {
      await this.#observed.poll({ timeoutMs: pollMs, signal });
    } catch (error) {
      // The watch and the probes already log why the API server does not respond.
      return isKubeError(error, 'forbidden') ? forbiddenMs : Math.max(pollMs, retryAfterOf(error));
    }
    const pauses = await Promise.all(this.#observed.all.map((each) => this.#endIfDue(each, signal)));
    return Math.min(pollMs, ...pauses);
  }

  #pollDueAt(): number {
    const { seenNotSuspendedAt, rejectedAt } = this.#options.controls;
    if (this.#inForce.length > 0 || rejectedAt >= this.#readAt) return -Infinity;
    return Math.min(seenNotSuspendedAt + probeValidMs, this.#readAt + readGapMaxMs);
  }

  /** Ends a suspension whose time has passed. Resolves to the time until it must be looked at again. */
  async #endIfDue(binding: RoleBinding, signal: AbortSignal): Promise<number> {
    const { config, client, nowMs } = this.#options;
    const { namespace, until } = readSuspension(binding);
    const leftMs = until === null ? Infinity : Date.parse(until) - nowMs();
    if (leftMs > 0) return leftMs;
    // The preconditions keep a suspension that somebody has just extended.
    const { uid = '', resourceVersion = '' } = binding.metadata ?? {};
    const body = { preconditions: { uid, resourceVersion } };
    await remove(client, suspensionPlace(config.namespace, namespace), { body, signal }).catch(
      nullOnErrorKind('not-found', 'conflict'),
    );
    return Infinity;
  }
}
