/**
 * Notices that an administrator has turned lockwarden off by deleting its webhook configuration, and then keeps the heartbeat Lease
 * renewed. Otherwise it would expire as in an outage, and the stand-in, an admission policy, would begin to reject thefts.
 */
import { Loop } from '../runtime/loop.ts';
import { messageOf } from '../runtime/errors.ts';
import type { HeartbeatRenewer } from './heartbeat/heartbeat.ts';
import type { PickDependencies } from './replica/context.ts';
import type { WebhookWatch } from './replica/webhook-watch.ts';

interface Options extends PickDependencies<'clock' | 'controls' | 'logger' | 'serverTime' | 'sleep'> {
  readonly webhookWatch: Pick<WebhookWatch, 'isDeleted'>;
  readonly heartbeat: Pick<HeartbeatRenewer, 'proven'> | null;
  readonly onChange: () => void;
}

/** LIMIT: the stand-in sleeps for at least seven seconds after the deletion, and two checks must fit into that time. */
const intervalMs = 1_500;

export class TurnOffWatch extends Loop {
  readonly #options: Options;
  #wasDeleted = false;

  constructor(options: Options) {
    const { logger, sleep } = options;
    super({
      check: (signal) => this.#check(signal),
      onError: (error) => logger.warn({ reason: messageOf(error) }, 'webhook configuration not read'),
      retryMs: intervalMs,
      sleep,
    });
    this.#options = options;
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { controls, clock, serverTime, logger, webhookWatch, heartbeat, onChange } = this.#options;
    const sentAt = clock.monotonicMs();
    const serverAt = serverTime.atLeastMs;
    const isDeleted = await webhookWatch.isDeleted(signal);
    // Two checks must agree, because a process that may create the configuration restores it at once.
    const isOff = isDeleted && this.#wasDeleted;
    this.#wasDeleted = isDeleted;
    if (isOff && serverAt !== null) heartbeat?.proven({ sentAt, serverAt });
    if (isOff === controls.isTurnedOff) return intervalMs;
    controls.isTurnedOff = isOff;
    if (isOff) logger.warn({ reason: 'its webhook configuration does not exist' }, 'lockwarden turned off');
    else logger.info({}, 'lockwarden turned on');
    onChange();
    return intervalMs;
  }
}
