/**
 * Graceful shutdown: remaining calls are answered, the switch wakes before the last replica stops answering, and the leader resigns. A
 * second signal, or the end of the grace period, cuts it short.
 */
import { timerSleep, untilAborted } from '../api-server/ports.ts';
import { messageOf } from '../errors.ts';
import type { HttpsListener } from '../webhook/https.ts';
import type { Context } from './context.ts';

interface Stoppable {
  stop(): Promise<void>;
}

export interface ShutdownComponents {
  readonly context: Context;
  readonly canary: Stoppable;
  /** Null if the switch is off, or startup did not get far enough to announce this replica. */
  readonly heartbeat: (Stoppable & { release(signal: AbortSignal): Promise<void> }) | null;
  readonly roster: { leave(signal: AbortSignal): Promise<boolean> };
  readonly leadership: { resign(): Promise<void> };
  readonly webhookWriter: { remove(signal: AbortSignal): Promise<void> };
  readonly switchKeeper: { remove(signal: AbortSignal): Promise<void> };
  readonly webhook: Pick<HttpsListener, 'drain'>;
  readonly readApi: { close(): Promise<void> } | null;
  readonly reporter: { stop(): void };
  /** Stopped after the drain, in any order. */
  readonly background: readonly Stoppable[];
}

/** LIMIT: a service stops sending new connections to a pod within seconds of its becoming unready. */
const settleMs = 5_000;
/** LIMIT: no new calls arrive once the registration is removed. */
const standaloneSettleMs = 200;
/** LIMIT: a normal stop takes a tenth of this. Anything slower is waiting for an unresponsive API server. */
const hurryMs = 1_000;
/** LIMIT: a call takes at most two seconds, and a replica keeps answering for longer than this after SIGTERM. */
const wakeSwitchTimeoutMs = 1_000;

/** Resolves at the latest `hurryMs` after `hurry` aborts, or after the grace period of a replica. */
export async function shutDown(components: ShutdownComponents, hurry: AbortSignal): Promise<void> {
  const { config, isStandalone } = components.context;
  // A second drain closes all connections.
  hurry.addEventListener('abort', () => void drain(components));
  const gracePeriod = isStandalone ? [] : [timerSleep(config.shutdownGraceMs, hurry)];
  const deadline = Promise.race([untilAborted(hurry), ...gracePeriod]).then(() =>
    timerSleep(hurryMs, new AbortController().signal),
  );
  await Promise.race([Promise.all([components.readApi?.close(), stopInOrder(components, hurry)]), deadline]);
}

/** May take long if the API server hangs. */
async function stopInOrder(components: ShutdownComponents, hurry: AbortSignal): Promise<void> {
  const { context, canary, leadership, reporter, background } = components;
  await canary.stop();
  // The switch must wake before the answers stop: before a standalone process unregisters, and long before a replica has drained.
  if (context.isStandalone) {
    await wakeSwitch(components, hurry);
    // Each removal waits only for its own task, so a hanging write of another task cannot keep the webhook registered.
    const resigned = leadership.resign();
    await unregister(components, hurry);
    await drain(components);
    await Promise.race([resigned, untilAborted(hurry)]);
  } else {
    await Promise.all([wakeSwitch(components, hurry), drain(components), leadership.resign()]);
  }
  // No more reviews arrive. This is the last chance to report the grouped refusals.
  reporter.stop();
  await Promise.all(background.map((component) => component.stop()));
}

function drain({ context, webhook }: ShutdownComponents): Promise<void> {
  const graceMs = context.config.shutdownGraceMs;
  const settleMaxMs = context.isStandalone ? standaloneSettleMs : settleMs;
  return webhook.drain({ settleMs: Math.min(graceMs, settleMaxMs), graceMs });
}

/** Wakes the switch if this is the last replica. */
async function wakeSwitch({ heartbeat, roster }: ShutdownComponents, hurry: AbortSignal): Promise<void> {
  if (heartbeat === null) return;
  const signal = AbortSignal.any([hurry, AbortSignal.timeout(wakeSwitchTimeoutMs)]);
  await heartbeat.stop();
  if (await roster.leave(signal)) await heartbeat.release(signal);
}

async function unregister(components: ShutdownComponents, hurry: AbortSignal): Promise<void> {
  const { logger } = components.context;
  await components.webhookWriter.remove(hurry).catch((error: unknown) => {
    const remedy = 'kubectl delete validatingwebhookconfiguration lockwarden';
    logger.error({ reason: messageOf(error), remedy }, 'webhook configuration not removed');
  });
  await components.switchKeeper.remove(hurry).catch((error: unknown) => {
    const kinds = 'validatingadmissionpolicybindings,validatingadmissionpolicies';
    const remedy = `kubectl delete ${kinds} -l app.kubernetes.io/component=switch`;
    logger.error({ reason: messageOf(error), remedy }, 'switch not removed');
  });
}
