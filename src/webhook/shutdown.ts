/**
 * Takes a replica out of service: it answers the remaining calls and gives up the leadership. The last replica also releases the heartbeat
 * Lease. That wakes the stand-in, the admission policy that rejects thefts while lockwarden is down.
 */
import { abortAfter, untilAborted } from '../runtime/ports.ts';
import { messageOf } from '../runtime/errors.ts';
import type { HttpsListener } from './https/https.ts';
import type { PickDependencies } from './replica/context.ts';
import { deleteWebhookStep } from '../core/step.ts';
import { formatStep } from '../text/print/advice.ts';

type Shared = PickDependencies<'isStandalone' | 'logger' | 'sleep', 'shutdownGraceMs' | 'webhookUrl'>;

export interface ShutdownOptions extends Shared {
  /** Null if the stand-in is off, or renewals never began. */
  readonly heartbeat: { stop(): Promise<void>; release(signal: AbortSignal): Promise<void> } | null;
  readonly roster: { leave(signal: AbortSignal): Promise<boolean> };
  readonly leadership: { resign(): Promise<void> };
  readonly webhookWriter: { remove(signal: AbortSignal): Promise<void> };
  readonly removals: readonly ((signal: AbortSignal) => Promise<void>)[];
  readonly webhook: Pick<HttpsListener, 'drain'>;
}

/** LIMIT: on a busy node, kube-proxy may send new connections to a pod for more than five seconds after it has become unready. */
const serviceSettleMs = 15_000;
/** LIMIT: a load balancer at `--webhook-url` checks readiness directly, so it reacts sooner than kube-proxy. */
const urlSettleMs = 5_000;
/** LIMIT: a standalone process has already removed the webhook configuration. */
const standaloneSettleMs = 200;
/**
 * LIMIT: the time left after a second SIGTERM or the grace period. A normal stop takes a tenth of it, and anything slower is waiting for an
 * unresponsive API server.
 */
const hurryMs = 1_000;
/**
 * LIMIT: this share of the grace period is added for the last ConfigMap writes. By default that is five of the ten seconds that the pod has
 * left. They need at most three.
 */
const lastWritesShare = 0.05;
/**
 * LIMIT: the time for announcing the shutdown and releasing the heartbeat. It is shorter than the time for which a replica keeps answering
 * after SIGTERM. One call takes at most two seconds.
 */
const announceTimeoutMs = 1_000;

/**
 * Resolves when the shutdown must stop waiting for components. `hurry` aborts at a second signal; for a standalone process, only that
 * counts.
 */
export async function shutdownDeadline(options: Shared, hurry: AbortSignal): Promise<void> {
  const { config, isStandalone, sleep } = options;
  const limitMs = config.shutdownGraceMs * (1 + lastWritesShare);
  await (isStandalone ? untilAborted(hurry) : sleep(limitMs, hurry));
  await sleep(hurryMs, new AbortController().signal);
}

/**
 * Announces the shutdown, gives up the leadership and drains the webhook's connections. A standalone process also removes the webhook
 * configuration. May take long if the API server hangs.
 * @throws the first error of any step, after all other steps have ended
 */
export async function leaveService(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { isStandalone, leadership } = options;
  // A second drain closes all remaining connections at once.
  void untilAborted(hurry).then(() => drain(options));
  // The stand-in must wake before the webhook stops answering, so a standalone process waits for the announcement. A replica with an
  // election need not, because its drain takes long enough.
  const steps: Promise<unknown>[] = [announce(options, hurry)];
  if (isStandalone) {
    await Promise.allSettled(steps);
    // A removal waits only for the leader task that writes its object, so a hanging write of another task cannot keep the webhook
    // registered.
    steps.push(Promise.race([leadership.resign(), untilAborted(hurry)]));
    steps.push(unregister(options, hurry).then(() => drain(options)));
  } else steps.push(drain(options), leadership.resign());
  await Promise.allSettled(steps);
  await Promise.all(steps);
}

function drain({ config, isStandalone, webhook }: ShutdownOptions): Promise<void> {
  const { shutdownGraceMs: graceMs, webhookUrl } = config;
  const replicaSettleMs = webhookUrl === null ? serviceSettleMs : urlSettleMs;
  const settleMaxMs = isStandalone ? standaloneSettleMs : replicaSettleMs;
  return webhook.drain({ settleMs: Math.min(graceMs, settleMaxMs), graceMs });
}

/** Tells the other replicas that this one leaves, and releases the heartbeat if it is the last. */
async function announce(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { heartbeat, isStandalone, roster, sleep } = options;
  if (heartbeat === null && isStandalone) return;
  const signal = abortAfter(announceTimeoutMs, sleep, hurry);
  await heartbeat?.stop();
  const isLast = await roster.leave(signal);
  if (isLast) await heartbeat?.release(signal);
}

async function unregister(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { logger, webhookWriter, removals } = options;
  await webhookWriter.remove(hurry).catch((error: unknown) => {
    const remedy = formatStep(deleteWebhookStep, 'user');
    logger.error({ reason: messageOf(error), remedy }, 'webhook configuration not removed');
  });
  for (const remove of removals) await remove(hurry);
}
