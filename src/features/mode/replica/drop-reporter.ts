/**
 * Reports a *drop* in the log, in an Event and in a gauge: the cluster has enforced, but this replica lets thefts pass by default. The
 * report lasts until the replica enforces again, or somebody deletes the ConfigMap that says that the cluster has enforced.
 *
 * INVARIANT: once a replica has found no such ConfigMap, it stays quiet until it has enforced itself. In a rollout that ends audit-only, a
 * new leader writes the ConfigMap while old replicas still run.
 */
import type { EventContent } from '../../../kube-client/event.ts';
import { get } from '../../../kube-client/requests.ts';
import { configMaps } from '../../../kube-client/resources.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { Loop } from '../../../runtime/loop.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../webhook/replica/context.ts';
import { enforcedConfigMapName } from '../../../webhook/replica/names.ts';
import type { Mode } from './known-mode.ts';

interface Options extends PickDependencies<'client' | 'logger' | 'metrics' | 'ownNamespace' | 'sleep'> {
  readonly events: KubernetesEventSink;
  /** Returns null while the mode is not known. */
  readonly readMode: () => Mode | null;
}

/** LIMIT: how soon a drop is reported. This check sends no request. */
const checkMs = 1_000;
/** LIMIT: how often the ConfigMap is read during a drop. Prometheus scrapes no more often than that. */
const pollMs = 10_000;

export class DropReporter extends Loop {
  readonly #options: Options;
  #state: 'unknown' | 'enforcing' | 'dropped' | 'quiet' = 'unknown';

  constructor(options: Options) {
    const { logger, metrics, sleep } = options;
    super({
      check: (signal) => this.#check(signal),
      onError: (error) => {
        if (!this.hasFailed) logger.warn({ reason: messageOf(error) }, 'former enforcement not read');
      },
      retryMs: pollMs,
      sleep,
    });
    this.#options = options;
    const gauge = metrics.registry.computed(
      'lockwarden_enforcement_dropped',
      '1 if the cluster has enforced, but this replica lets thefts pass by default.',
    );
    gauge.follow(() => (this.#state === 'unknown' ? null : Number(this.#state === 'dropped')));
  }

  async #check(signal: AbortSignal): Promise<number> {
    const mode = this.#options.readMode();
    if (mode === null) return checkMs;
    if (mode.enforcement === 'Deny') this.#end('enforcing');
    // A replica that has enforced itself needs no other evidence.
    else if (this.#state === 'enforcing') this.#begin(mode);
    else if (this.#state !== 'quiet') await this.#followConfigMap(mode, signal);
    return this.#state === 'dropped' ? pollMs : checkMs;
  }

  async #followConfigMap(mode: Mode, signal: AbortSignal): Promise<void> {
    const { client, ownNamespace } = this.#options;
    const place = { ...configMaps, namespace: ownNamespace, name: enforcedConfigMapName };
    const found = await get(client, place, { signal });
    if (found === null) this.#end('quiet');
    else if (this.#state !== 'dropped') this.#begin(mode);
  }

  #begin(mode: Mode): void {
    const { events, logger, ownNamespace } = this.#options;
    this.#state = 'dropped';
    logger.warn({ enforcement: mode.enforcement, setBy: mode.setBy }, 'enforcement dropped');
    events.record(dropEvent(ownNamespace, mode));
  }

  #end(next: 'enforcing' | 'quiet'): void {
    const { logger } = this.#options;
    if (this.#state === 'dropped' && next === 'enforcing') logger.info({}, 'enforcement restored');
    if (this.#state === 'dropped' && next === 'quiet') logger.info({}, 'drop of enforcement accepted');
    this.#state = next;
  }
}

function dropEvent(namespace: string, { enforcement, setBy }: Mode): EventContent {
  return {
    regarding: { apiVersion: 'v1', kind: 'ConfigMap', namespace, name: enforcedConfigMapName },
    type: 'Warning',
    reason: 'EnforcementDropped',
    action: 'Enforce',
    note: `This cluster has enforced, but thefts now pass, because ${setBy} sets the default to ${enforcement}. ${inlineStep`lockwarden status`} says how to enforce again.`,
  };
}
