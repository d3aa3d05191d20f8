/** Takes a replica out of service: it answers the remaining calls, resigns, and wakes the stand-in if it is the last one. */
import { abortAfter, untilAborted } from '../../runtime/ports.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { HttpsListener } from '../webhook/https.ts';
import type { PickDependencies } from './context.ts';

type Shared = PickDependencies<'isStandalone' | 'logger' | 'sleep', 'shutdownGraceMs' | 'webhookUrl'>;

export interface ShutdownOptions extends Shared {
  /** Null if the stand-in is off, or the start did not get far enough to announce this replica. */
  readonly heartbeat: { stop(): Promise<void>; release(signal: AbortSignal): Promise<void> } | null;
  readonly roster: { leave(signal: AbortSignal): Promise<boolean> };
  readonly leadership: { resign(): Promise<void> };
  readonly webhookWriter: { remove(signal: AbortSignal): Promise<void> };
  readonly standInKeeper: { remove(signal: AbortSignal): Promise<void> };
  readonly webhook: Pick<HttpsListener, 'drain'>;
}

/** LIMIT: on a busy node, kube-proxy may send new connections to a pod for more than five seconds after it has become unready. */
const serviceSettleMs = 15_000;
/** LIMIT: a load balancer behind `--webhook-url` asks the replica itself whether it is ready. */
const urlSettleMs = 5_000;
/** LIMIT: no new calls arrive once the registration is removed. */
const standaloneSettleMs = 200;
/** LIMIT: a normal stop takes a tenth of this. Anything slower is waiting for an unresponsive API server. */
const hurryMs = 1_000;
/**
 * LIMIT: the share of the grace period that is added for the last writes. By default that is five of the ten seconds that the pod has left.
 * The summary and the facts need at most three.
 */
const lastWritesShare = 0.05;
/** LIMIT: a call takes at most two seconds, and a replica keeps answering for longer than this after SIGTERM. */
const wakeStandInTimeoutMs = 1_000;

/** Resolves `hurryMs` after `hurry` aborts, or after a replica has had the time for its drain and its last writes. */
export async function shutdownDeadline(options: Shared, hurry: AbortSignal): Promise<void> {
  const { config, isStandalone, sleep } = options;
  const limitMs = config.shutdownGraceMs * (1 + lastWritesShare);
  await (isStandalone ? untilAborted(hurry) : sleep(limitMs, hurry));
  await sleep(hurryMs, new AbortController().signal);
}

/**
 * Takes the replica out of service, which may take long if the API server hangs. @throws the first error of a step, after all others have
 * ended
 */
export async function takeOutOfService(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { isStandalone, leadership } = options;
  // A second drain closes all connections.
  void untilAborted(hurry).then(() => drain(options));
  // The stand-in must be active before the webhook stops answering: before a standalone process unregisters, and long before a replica has
  // drained.
  const steps: Promise<unknown>[] = [announce(options, hurry)];
  if (isStandalone) {
    await Promise.allSettled(steps);
    // Each removal waits only for its own task, so a hanging write of another task cannot keep the webhook registered.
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

/** Tells the others that this replica leaves, and wakes the stand-in if it is the last one. */
async function announce(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { heartbeat, isStandalone, roster, sleep } = options;
  if (heartbeat === null && isStandalone) return;
  const signal = abortAfter(wakeStandInTimeoutMs, sleep, hurry);
  await heartbeat?.stop();
  if (await roster.leave(signal)) await heartbeat?.release(signal);
}

async function unregister(options: ShutdownOptions, hurry: AbortSignal): Promise<void> {
  const { logger, webhookWriter, standInKeeper } = options;
  await webhookWriter.remove(hurry).catch((error: unknown) => {
    const remedy = 'kubectl delete validatingwebhookconfiguration lockwarden';
    logger.error({ reason: messageOf(error), remedy }, 'webhook configuration not removed');
  });
  await standInKeeper.remove(hurry).catch((error: unknown) => {
    const kinds = 'validatingadmissionpolicybindings,validatingadmissionpolicies';
    const remedy = `kubectl delete ${kinds} -l app.kubernetes.io/component=switch`;
    logger.error({ reason: messageOf(error), remedy }, 'switch not removed');
  });
}
