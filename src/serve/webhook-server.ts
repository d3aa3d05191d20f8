/** Creates the webhook's HTTPS listener, and connects it to the judge. */
import { createHandler } from '../webhook/handler.ts';
import { Judge } from '../webhook/judge.ts';
import { answerUnjudged } from '../webhook/unjudged.ts';
import { canaryIn, canaryName } from '../core/canary.ts';
import type { LockRef } from '../core/lock.ts';
import { HolderProcesses } from '../api-server/holder-processes.ts';
import type { Log } from '../records/logger.ts';
import { createApp } from '../webhook/app.ts';
import { HttpsListener } from '../webhook/https.ts';
import { connectionLimits, requestLimits } from '../webhook/limits.ts';
import type { DecisionReporter } from '../records/decision-reporter.ts';
import type { PolicyStore } from '../policy/store.ts';
import type { Context } from './context.ts';

/** The listener; without a certificate until the first `reload`. */
export function createWebhookServer(
  context: Context,
  store: PolicyStore,
  reporter: Pick<DecisionReporter, 'report'>,
): HttpsListener {
  const { config, client, identity, memories, metrics, readiness, clock, logger: log } = context;
  const settingsFor = (lock: LockRef) => store.effectiveFor(lock)?.settings ?? null;
  const processes = new HolderProcesses(client);
  const isCanary = canaryIn(config.namespace);
  const judge = new Judge({
    memories,
    monotonicNow: () => clock.monotonicMs(),
    settingsFor,
    isCanary,
    // A person who runs lockwarden outside the cluster may share its user name. So the name counts only for locks with early release.
    isReleaser: ({ lock, requester }) =>
      requester.username === identity.username &&
      store.effectiveFor(lock)?.deadHolder.action.startsWith('Release') === true,
    processOf: (question) => processes.lookUp(question),
    onJudged: (write, decision, tookMs) => metrics.decisions.judged(write, decision, tookMs),
  });
  const reviewHandler = createHandler({
    judge,
    countDecision: (kind, outcome, reason) => metrics.decisions.countDecision(kind, outcome, reason),
    report: (write, decision, reviewUid) =>
      onceAnswered(() => reporter.report(write, decision, reviewUid), log),
    canary: { isCanary, count: (outcome) => metrics.canary.reviews.inc({ outcome }) },
  });
  const handler = createApp({
    judge: reviewHandler,
    unjudged: (request, why) => answerUnjudged(request, why, settingsFor),
    // Each canary attempt needs a new connection, because a reused one tests neither the Service nor the certificate.
    closesAfter: (request) =>
      request.dryRun && request.name === canaryName && request.namespace === config.namespace,
    limits: requestLimits,
    clock,
    log,
    metrics: metrics.webhook,
  });
  return new HttpsListener({
    handler,
    limits: connectionLimits,
    metrics: metrics.webhook,
    readiness,
  });
}

/**
 * Runs `report` on the next tick, when the answer has been written. It must not run later: `report` holds on to the review, and under load many
 * reviews would survive the garbage collector's young generation.
 */
function onceAnswered(report: () => void, log: Log): void {
  process.nextTick(() => {
    try {
      report();
    } catch (error) {
      log.error({ err: error }, 'a decision could not be told of');
    }
  });
}
