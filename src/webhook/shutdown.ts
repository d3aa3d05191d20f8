/**
 * Takes a replica out of service at shutdown. The replica answers the remaining webhook calls and gives up the leadership. If it is the
 * last replica, it also activates the stand-in.
 */
import { abortAfter, untilAborted } from '../runtime/ports.ts';
import { messageOf } from '../runtime/errors.ts';
import type { HttpsListener } from './https/https.ts';
import type { PickDependencies } from './replica/context.ts';

type Shared = PickDependencies<'isStandalone' | 'logger' | 'sleep', 'shutdownGraceMs' | 'webhookUrl'>;

export interface ShutdownOptions extends Shared {
  /**
   * The renewer of lockwarden's heartbeat Lease. Releasing that Lease activates the stand-in. Null if the stand-in is off, or renewals
   * never began.
   */
  readonly heartbeat: { stop(): Promise<void>; release(signal: AbortSignal): Promise<void> } | null;
  readonly roster: { leave(signal: AbortSignal): Promise<boolean> };
  readonly leadership: { resign(): Promise<void> };
  readonly webhookWriter: { remove(signal: AbortSignal): Promise<void> };
  readonly removals: readonly ((signal: AbortSignal) => Promise<void>)[];
  readonly webhook: Pick<HttpsListener, 'drain'>;
}

/**
 * LIMIT: a stopping replica behind a Service keeps accepting connections for this long. On a busy node, kube-proxy may send new connections
 * to a pod for more than five seconds after it has become unready.
 */
const serviceSettleMs = 15_000;
/**
 * LIMIT: with `--webhook-url`, a stopping replica keeps accepting connections for only this long. A load balancer at that URL checks the
 * replica's readiness directly, so it reacts sooner than kube-proxy.
 */
const urlSettleMs = 5_000;
/** LIMIT: a stopping standalone process (`--webhook-url`) accepts connections only briefly, because it has removed the webhook configuration. */
const standaloneSettleMs = 200;
/**
 * LIMIT: after a second SIGTERM or the end of the grace period, components get this much more time to stop. A normal stop takes a tenth of
 * this, and anything slower is waiting for an unresponsive API server.
 */
const hurryMs = 1_000;
/**
 * LIMIT: the fraction of the shutdown grace period that is added after the drain, for the replica's last ConfigMap writes. By default that
 * is five of the ten seconds that the pod has left. Those writes need at most three.
 */
const lastWritesShare = 0.05;
/**
 * LIMIT: the timeout for announcing the shutdown to the other replicas and activating the stand-in. It is shorter than the time for which a
 * replica keeps answering webhook calls after SIGTERM. One such call takes at most two seconds.
 */
const wakeStandInTimeoutMs = 1_000;

/**
 * Resolves when the shutdown must stop waiting for components: `hurryMs` after a second termination signal (`hurry`), or `hurryMs` after
 * the time allowed for draining connections and for the last ConfigMap writes. For a standalone process (`--webhook-url`), only the signal counts.
 */
export async function shutdownDeadline(options: Shared, hurry: AbortSignal): Promise<void> {
  const { config, isStandalone, sleep } = options;
  const limitMs = config.shutdownGraceMs * (1 + lastWritesShare);
  await (isStandalone ? untilAborted(hurry) : sleep(limitMs, hurry));
  await sleep(hurryMs, new AbortController().signal);
}

/**
 * Announces the shutdown, gives up the leadership and drains the webhook's connections. This may take long if the API server hangs.
 * @throws the first error of any step, after all other steps have ended
 */
export async function takeReplicaOutOfService(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { isStandalone, leadership } = options;
  // On a second termination signal, the drain is called again, which closes all remaining connections at once.
  void untilAborted(hurry).then(() => drain(options));
  // The shutdown is announced first, which activates the stand-in if this is the last replica. That must happen before the webhook stops
  // answering, so a standalone process (`--webhook-url`) waits for it before it unregisters the webhook. A replica with an election need not wait,
  // because draining its connections takes long enough.
  const steps: Promise<unknown>[] = [announce(options, hurry)];
  if (isStandalone) {
    await Promise.allSettled(steps);
    // Removing the webhook configuration or the stand-in waits only for the leader task that writes that object, and not for all leader
    // tasks to stop. So a hanging write of another task cannot keep the webhook registered.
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

async function announce(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { heartbeat, isStandalone, roster, sleep } = options;
  if (heartbeat === null && isStandalone) return;
  const signal = abortAfter(wakeStandInTimeoutMs, sleep, hurry);
  await heartbeat?.stop();
  if (await roster.leave(signal)) await heartbeat?.release(signal);
}

async function unregister(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { logger, webhookWriter, removals } = options;
  await webhookWriter.remove(hurry).catch((error: unknown) => {
    const remedy = 'kubectl delete validatingwebhookconfiguration lockwarden';
    logger.error({ reason: messageOf(error), remedy }, 'webhook configuration not removed');
  });
  for (const remove of removals) await remove(hurry);
}
