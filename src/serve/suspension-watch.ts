/** Follows the RoleBinding that suspends lockwarden, reports its changes, and deletes it when its time is over. Every replica does this. */
import { nullIf } from '../api-server/errors.ts';
import type { EventRecorder } from '../api-server/event-recorder.ts';
import { Loop } from '../api-server/loop.ts';
import { ObservedObject } from '../api-server/observed-object.ts';
import { suspensionName } from '../cel/suspension.ts';
import { messageOf } from '../errors.ts';
import { readSuspension, suspensionEvent, suspensionPlace, type Suspension } from '../judge/suspension.ts';
import { objectAt } from '../locks/json.ts';
import type { Context } from './context.ts';

/** LIMIT: the end of a suspension is compared with the API server's clock, which may be stepped meanwhile. */
const checkMaxMs = 60_000;

export class SuspensionWatch {
  readonly #context: Context;
  readonly #events: Pick<EventRecorder, 'record'>;
  readonly #onChange: () => void;
  readonly #observed: ObservedObject;
  readonly #loop: Loop;

  constructor(context: Context, events: Pick<EventRecorder, 'record'>, onChange: () => void) {
    const { config, controls, metrics, sync, logger, sleep } = context;
    this.#context = context;
    this.#events = events;
    this.#onChange = onChange;
    this.#observed = new ObservedObject(suspensionPlace(config.namespace), {
      ...context,
      what: `rolebinding/${suspensionName}`,
      onChange: () => this.#changed(),
      // A replica that runs with the rights of an earlier release cannot be suspended, but must go on protecting.
      onLost: (_reason, _retryInMs, kind) => {
        if (kind === 'forbidden' || kind === 'not-found') sync.listed('Suspension');
      },
    });
    this.#loop = new Loop({
      check: (signal) => this.#endIfDue(signal),
      onError: (error, retryInMs) =>
        logger.warn({ reason: messageOf(error), retryInMs }, 'suspension not ended'),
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
    const { controls, sync } = this.#context;
    const { object } = this.#observed;
    const before = controls.suspension;
    controls.suspension = object && readSuspension(object);
    sync.listed('Suspension');
    this.#loop.wake();
    if (JSON.stringify(before) === JSON.stringify(controls.suspension)) return;
    this.#report(controls.suspension);
    this.#onChange();
  }

  #report(suspension: Suspension | null): void {
    const { config, metrics, logger, readiness } = this.#context;
    // A replica whose watch is interrupted learns late of the end, so each says what it acts on.
    readiness.setDetail(
      'suspension',
      suspension === null,
      suspension === null ? 'ended' : 'nothing is refused',
    );
    this.#events.record(suspensionEvent(config.namespace, suspension));
    metrics.protection.suspension.reset();
    if (suspension === null) {
      logger.info({}, 'lockwarden resumed');
      return;
    }
    const { by, reason, since, until } = suspension;
    logger.warn({ by, reason, since, until }, 'lockwarden suspended');
    metrics.protection.suspension.set({ user: by, reason, until: until ?? 'somebody resumes' }, 1);
  }

  async #endIfDue(signal: AbortSignal): Promise<number> {
    const { config, controls, client, serverTime } = this.#context;
    const until = controls.suspension?.until ?? null;
    const leftMs = until === null ? Infinity : Date.parse(until) - serverTime.estimateMs;
    if (leftMs > 0) return Math.min(leftMs, checkMaxMs);
    // The preconditions spare a suspension that somebody has just prolonged.
    const { uid, resourceVersion } = objectAt(this.#observed.object, 'metadata');
    const { path } = suspensionPlace(config.namespace);
    const body = { preconditions: { uid, resourceVersion } };
    await client
      .request({ method: 'DELETE', path, body, signal })
      .catch(nullIf('not-found'))
      .catch(nullIf('conflict'));
    return checkMaxMs;
  }
}
