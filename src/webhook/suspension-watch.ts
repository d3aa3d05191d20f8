/**
 * Watches the RoleBinding that suspends lockwarden. Every replica reports when a suspension begins or ends, and deletes the RoleBinding
 * when its time has passed.
 */
import { isKubeError, nullOnErrorKind } from '../kube-client/errors.ts';
import type { RoleBinding } from '../kube-client/objects.ts';
import { Loop, retryAfterOf } from '../runtime/loop.ts';
import { SingleObjectWatch } from '../kube-client/single-object-watch.ts';
import { remove } from '../kube-client/requests.ts';
import { suspensionName } from './registration/suspension.ts';
import { messageOf } from '../runtime/errors.ts';
import { readSuspension, suspensionEvent, suspensionPlace, type Suspension } from './judge/suspension.ts';
import { probeRoundIntervalMs } from './canary/probe-state.ts';
import type { CommonDependencyKeys, KubernetesEventSink, PickDependencies } from './replica/context.ts';

/**
 * LIMIT: `suspend` and `resume` must take effect within three seconds, but a hanging watch is noticed only after minutes. So the
 * RoleBinding is also polled, unless a probe (`canary/prober.ts`) has just shown that there is no suspension. Readiness does not depend on
 * the poll, or an API server outage would make all replicas unready.
 */
const pollMs = 2_000;
/** LIMIT: a probe's answer counts until the next one is due, with a margin for the request, and for less than those three seconds. */
const probeValidMs = probeRoundIntervalMs + 120;
/**
 * LIMIT: the RoleBinding is read this often whatever probes show, because they rely on the cluster's authorizer, which may ignore
 * RoleBindings.
 */
const readGapMaxMs = 60_000;
/** LIMIT: a replica that may not read the RoleBinding should not fill the audit log with denials. */
const forbiddenMs = 60_000;

interface Options extends PickDependencies<
  CommonDependencyKeys | 'controls' | 'metrics' | 'nowMs' | 'readiness' | 'sync',
  'namespace'
> {
  readonly events: KubernetesEventSink;
  readonly onChange: () => void;
}

export class SuspensionWatch {
  readonly #options: Options;
  readonly #observed: SingleObjectWatch<RoleBinding>;
  readonly #loop: Loop;
  #readAt = -Infinity;

  constructor(options: Options) {
    const { config, controls, metrics, sync, logger, sleep } = options;
    this.#options = options;
    this.#observed = new SingleObjectWatch(suspensionPlace(config.namespace), {
      ...options,
      what: `rolebinding/${suspensionName}`,
      onChange: () => this.#changed(),
      // A replica that may not read the RoleBinding cannot be suspended, but must go on protecting locks.
      onLost: (_reason, _retryInMs, kind) => {
        if (kind === 'forbidden' || kind === 'not-found') sync.listed('Suspension');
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
    const { object } = this.#observed;
    const before = controls.suspension;
    controls.suspension = object && readSuspension(object);
    sync.listed('Suspension');
    this.#loop.wake();
    if (JSON.stringify(before) === JSON.stringify(controls.suspension)) return;
    this.#report(controls.suspension);
    this.#options.onChange();
  }

  #report(suspension: Suspension | null): void {
    const { config, metrics, logger, readiness } = this.#options;
    // `/readyz` shows what this replica believes. One that cannot reach the API server learns late that a suspension has ended.
    const isOver = suspension === null;
    readiness.setDetail('suspension', { fine: isOver, why: isOver ? 'ended' : 'nothing is rejected' });
    this.#options.events.record(suspensionEvent(config.namespace, suspension));
    metrics.protection.suspension.reset();
    if (isOver) {
      logger.info({}, 'lockwarden resumed');
      return;
    }
    const { by, reason, since, until, unreadableUntil } = suspension;
    logger.warn({ by, reason, since, until, unreadableUntil }, 'lockwarden suspended');
    metrics.protection.suspension.set({ user: by, reason, until: until ?? 'somebody resumes' }, 1);
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { controls, clock } = this.#options;
    const now = clock.monotonicMs();
    const dueAt = Math.min(controls.seenNotSuspendedAt + probeValidMs, this.#readAt + readGapMaxMs);
    if (controls.suspension === null && now < dueAt) return dueAt - now;
    this.#readAt = now;
    try {
      await this.#observed.poll({ timeoutMs: pollMs, signal });
    } catch (error) {
      // The watch and the probes already log why the API server does not respond.
      return isKubeError(error, 'forbidden') ? forbiddenMs : Math.max(pollMs, retryAfterOf(error));
    }
    return this.#endIfDue(signal);
  }

  async #endIfDue(signal: AbortSignal): Promise<number> {
    const { config, controls, client, nowMs } = this.#options;
    const until = controls.suspension?.until ?? null;
    const leftMs = until === null ? Infinity : Date.parse(until) - nowMs();
    if (leftMs > 0) return Math.min(leftMs, pollMs);
    // The preconditions keep a suspension that somebody has just extended.
    const { uid = '', resourceVersion = '' } = this.#observed.object?.metadata ?? {};
    const body = { preconditions: { uid, resourceVersion } };
    await remove(client, suspensionPlace(config.namespace), { body, signal }).catch(
      nullOnErrorKind('not-found', 'conflict'),
    );
    return pollMs;
  }
}
