/** Says in the log and in `/readyz` whether the webhook is registered. */
import { splitBundle } from '../../certificates/bundle.ts';
import { NotLeading } from '../../election/term.ts';
import { KubeError } from '../../kube-client/errors.ts';
import type { ReconcileResult } from '../../kube-client/object-reconciler.ts';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { messageOf } from '../../runtime/errors.ts';
import { reinstallAdvice } from '../../text/print/reinstall.ts';
import { webhookConfigurationName as configuration } from '../registration/webhook-configuration.ts';
import type { PickDependencies } from './context.ts';
import { EmptyingCounter } from './emptying.ts';
import type { WithdrawalState } from './withdrawal.ts';

type Options = PickDependencies<'clock' | 'failures' | 'isStandalone' | 'logger' | 'metrics' | 'readiness'>;

export class WebhookReport {
  readonly #options: Options;
  readonly #registered = Promise.withResolvers<undefined>();
  readonly registered = this.#registered.promise;
  /** The last `caBundle` that this replica has written in its current term, or null. */
  #published: string | null = null;
  #isMissing = false;
  readonly #emptyings = new EmptyingCounter();
  #emptyingEndsAt = -Infinity;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Whether somebody keeps emptying the configuration, and has left no entry in its `managedFields`. */
  get lacksWriterName(): boolean {
    return this.#emptyings.lacksName(this.#options.clock.monotonicMs());
  }

  termBegan(): void {
    this.#published = null;
  }

  /**
   * Takes from the watch whether the webhook is registered. A standalone process ignores that and waits for its own write, because the
   * stored configuration may be left over from a dead process.
   */
  watched(hasEntries: boolean): void {
    if (!this.#options.isStandalone) this.#set({ isRegistered: hasEntries });
  }

  /** Reports another writer that keeps emptying the configuration as a failing task, and logs it once. */
  changed(stored: WebhookConfiguration | null): void {
    const { clock, failures, logger } = this.#options;
    const now = clock.monotonicMs();
    const emptying = this.#emptyings.see(stored, now);
    if (emptying === null) return;
    const { lastsMs, ...why } = emptying;
    failures.failedForCertain('WebhookConfiguration', why, 'emptied', lastsMs);
    if (now >= this.#emptyingEndsAt)
      logger.error({ configuration, reason: why.reason }, 'webhook configuration contested');
    this.#emptyingEndsAt = now + lastsMs;
  }

  reconciled(result: ReconcileResult, caBundle: string, withdrawal: WithdrawalState): void {
    const { logger } = this.#options;
    if (result.kind === 'missing') {
      const reason = `the ValidatingWebhookConfiguration \`${configuration}\` does not exist: ${reinstallAdvice()} to have locks protected, or let it create one (${result.rejection?.message ?? ''})`;
      if (!this.#isMissing) logger.error({ reason }, 'webhook configuration missing');
      this.#isMissing = true;
      this.#set({ isRegistered: false, reason });
      return;
    }
    this.#isMissing = false;
    this.#set({ isRegistered: result.kind === 'kept' });
    if (result.kind === 'contested') return;
    const { changed, wasEdited } = result;
    if (wasEdited) logger.warn({ configuration, changed }, 'webhook configuration put back');
    if (this.#published === null) logger.info({ configuration, written: changed }, 'webhook registered');
    else if (this.#published !== caBundle)
      logger.info({ authorities: splitBundle(caBundle).length }, 'trust published');
    this.#published = caBundle;
    if (withdrawal === 'withdrawing')
      logger.warn({ reason: 'every call times out, which holds up elections' }, 'webhook withdrawn');
    if (withdrawal === 'resuming') logger.info({}, 'webhook no longer withdrawn');
  }

  failed(error: unknown, retryInMs: number, isRepair: boolean): void {
    const { logger, metrics } = this.#options;
    const reason = messageOf(error);
    const defect = error instanceof KubeError || error instanceof NotLeading ? {} : { err: error };
    const fields = { reason, ...defect, retryInMs };
    if (isRepair) logger.error(fields, 'webhook configuration not put back');
    else logger.warn(fields, 'webhook not registered');
    this.#set({ isRegistered: false, reason });
    metrics.certificates.failures.inc();
  }

  removed(): void {
    this.#set({ isRegistered: false });
    this.#options.logger.info({ configuration }, 'webhook removed');
  }

  #set({ isRegistered, reason = 'not registered' }: { isRegistered: boolean; reason?: string }): void {
    const { isStandalone, readiness } = this.#options;
    const why = isRegistered ? 'ok' : reason;
    if (isStandalone) readiness.set('webhook', { ready: isRegistered, why });
    else readiness.setDetail('webhook', { fine: isRegistered, why });
    if (isRegistered) this.#registered.resolve(undefined);
  }
}
