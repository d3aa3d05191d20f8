/**
 * Graceful shutdown: remaining calls are answered, the switch wakes before the last replica stops answering, and the leader resigns. A
 * second signal, or the end of the grace period, cuts it short.
 */
import { abortAfter, untilAborted } from '../api-server/ports.ts';
import { messageOf } from '../errors.ts';
import type { HttpsListener } from '../webhook/https.ts';
import type { Context } from './context.ts';

interface Stoppable {
  stop(): Promise<void>;
}

export interface ShutdownComponents {
  readonly context: Context;
  readonly canary: Stoppable;
  /** Stopped first, or it would take the process's own removal of the webhook for an administrator's. */
  readonly turnOffWatch?: Stoppable;
  /** Null if the switch is off, or startup did not get far enough to announce this replica. */
  readonly heartbeat: (Stoppable & { release(signal: AbortSignal): Promise<void> }) | null;
  readonly roster: { leave(signal: AbortSignal): Promise<boolean> };
  readonly leadership: { resign(): Promise<void> };
  readonly webhookWriter: { remove(signal: AbortSignal): Promise<void> };
  readonly standInKeeper: { remove(signal: AbortSignal): Promise<void> };
  readonly webhook: Pick<HttpsListener, 'drain'>;
  readonly readApi: { close(): Promise<void> } | null;
  readonly reporter: { stop(): void };
  /** Stopped after the drain, in any order. */
  readonly background: readonly Stoppable[];
}

/** LIMIT: on a busy node, kube-proxy may send new connections to a pod for more than five seconds after it has become unready. */
const serviceSettleMs = 15_000;
/** LIMIT: a load balancer behind `--webhook-url` asks the replica itself whether it is ready. */
const urlSettleMs = 5_000;
/** LIMIT: no new calls arrive once the registration is removed. */
const standaloneSettleMs = 200;
/** LIMIT: a normal stop takes a tenth of this. Anything slower is waiting for an unresponsive API server. */
const hurryMs = 1_000;
/** LIMIT: a call takes at most two seconds, and a replica keeps answering for longer than this after SIGTERM. */
const wakeStandInTimeoutMs = 1_000;

/** Resolves at the latest `hurryMs` after `hurry` aborts, or after the grace period of a replica. */
export async function shutDown(components: ShutdownComponents, hurry: AbortSignal): Promise<void> {
  const { config, isStandalone, sleep } = components.context;
  // A second drain closes all connections.
  hurry.addEventListener('abort', () => void drain(components));
  const gracePeriod = isStandalone ? [] : [sleep(config.shutdownGraceMs, hurry)];
  const deadline = Promise.race([untilAborted(hurry), ...gracePeriod]).then(() =>
    sleep(hurryMs, new AbortController().signal),
  );
  await Promise.race([Promise.all([components.readApi?.close(), stopInOrder(components, hurry)]), deadline]);
}

/** May take long if the API server hangs. */
async function stopInOrder(components: ShutdownComponents, hurry: AbortSignal): Promise<void> {
  const { context, canary, leadership, reporter, background } = components;
  await Promise.all([canary.stop(), components.turnOffWatch?.stop()]);
  // The switch must wake before the answers stop: before a standalone process unregisters, and long before a replica has drained.
  if (context.isStandalone) {
    await wakeStandIn(components, hurry);
    // Each removal waits only for its own task, so a hanging write of another task cannot keep the webhook registered.
    const resigned = leadership.resign();
    await unregister(components, hurry);
    await drain(components);
    await Promise.race([resigned, untilAborted(hurry)]);
  } else {
    await Promise.all([wakeStandIn(components, hurry), drain(components), leadership.resign()]);
  }
  // No more reviews arrive. This is the last chance to report the grouped refusals.
  reporter.stop();
  await Promise.all(background.map((component) => component.stop()));
}

function drain({ context, webhook }: ShutdownComponents): Promise<void> {
  const { shutdownGraceMs: graceMs, webhookUrl } = context.config;
  const replicaSettleMs = webhookUrl === null ? serviceSettleMs : urlSettleMs;
  const settleMaxMs = context.isStandalone ? standaloneSettleMs : replicaSettleMs;
  return webhook.drain({ settleMs: Math.min(graceMs, settleMaxMs), graceMs });
}

/** Wakes the switch if this is the last replica. */
async function wakeStandIn(
  { context, heartbeat, roster }: ShutdownComponents,
  hurry: AbortSignal,
): Promise<void> {
  if (heartbeat === null) return;
  const signal = abortAfter(wakeStandInTimeoutMs, context.sleep, hurry);
  await heartbeat.stop();
  if (await roster.leave(signal)) await heartbeat.release(signal);
}

async function unregister(components: ShutdownComponents, hurry: AbortSignal): Promise<void> {
  const { logger } = components.context;
  await components.webhookWriter.remove(hurry).catch((error: unknown) => {
    const remedy = 'kubectl delete validatingwebhookconfiguration lockwarden';
    logger.error({ reason: messageOf(error), remedy }, 'webhook configuration not removed');
  });
  await components.standInKeeper.remove(hurry).catch((error: unknown) => {
    const kinds = 'validatingadmissionpolicybindings,validatingadmissionpolicies';
    const remedy = `kubectl delete ${kinds} -l app.kubernetes.io/component=switch`;
    logger.error({ reason: messageOf(error), remedy }, 'switch not removed');
  });
}
