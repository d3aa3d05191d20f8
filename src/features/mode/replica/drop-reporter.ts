/**
 * Reports a *drop* in the log, in an Event and in a gauge: the cluster has enforced, but this replica lets thefts pass by default. The
 * report lasts until the replica enforces again, or somebody accepts the drop by deleting the ConfigMap that says that the cluster has
 * enforced. A deletion before the drop accepts nothing.
 *
 * INVARIANT: once a replica has found no such ConfigMap, it stays quiet until it has enforced itself. In a rollout that ends audit-only, a
 * new leader writes the ConfigMap while old replicas still run.
 */
import type { EventContent } from '../../../kube-client/event.ts';
import type { ConfigMap } from '../../../kube-client/objects.ts';
import { configMaps } from '../../../kube-client/resources.ts';
import { SingleObjectWatch } from '../../../kube-client/single-object-watch.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { Loop } from '../../../runtime/loop.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../webhook/replica/context.ts';
import { enforcedConfigMapName } from '../../../webhook/replica/names.ts';
import type { Mode } from './known-mode.ts';

interface Options extends PickDependencies<
  'client' | 'clock' | 'logger' | 'metrics' | 'ownNamespace' | 'sleep'
> {
  readonly events: KubernetesEventSink;
  /** Returns null while the mode is not known. */
  readonly readMode: () => Mode | null;
  readonly onConfigMapChange: () => void;
}

/** LIMIT: how soon a drop is reported. This check sends no request. */
const checkMs = 1_000;

export class DropReporter extends Loop {
  readonly #options: Options;
  readonly #configMap: SingleObjectWatch<ConfigMap>;
  #hasConfigMap = false;
  #state: 'unknown' | 'enforcing' | 'dropped' | 'quiet' = 'unknown';

  constructor(options: Options) {
    const { logger, metrics, ownNamespace, sleep } = options;
    const onLost = (reason: string): void => logger.warn({ reason }, 'former enforcement not read');
    super({
      check: () => {
        this.#check();
        return Promise.resolve(checkMs);
      },
      onError: (error) => onLost(messageOf(error)),
      sleep,
    });
    this.#options = options;
    this.#configMap = new SingleObjectWatch(
      { ...configMaps, namespace: ownNamespace, name: enforcedConfigMapName },
      { ...options, what: `configmap/${enforcedConfigMapName}`, onChange: () => this.#changed(), onLost },
    );
    const gauge = metrics.registry.computed(
      'lockwarden_enforcement_dropped',
      '1 if the cluster has enforced, but this replica lets thefts pass by default.',
    );
    gauge.follow(() => (this.#state === 'unknown' ? null : Number(this.#state === 'dropped')));
  }

  /** Whether the ConfigMap should exist, and does not. Without it, a drop could not be accepted, and new replicas would not report one. */
  get lacksConfigMap(): boolean {
    return !this.#hasConfigMap && (this.#state === 'enforcing' || this.#state === 'dropped');
  }

  override start(): void {
    super.start();
    this.#configMap.start();
  }

  override async stop(): Promise<void> {
    await Promise.all([super.stop(), this.#configMap.stop()]);
  }

  #check(): void {
    const mode = this.#options.readMode();
    if (mode === null) return;
    if (mode.enforcement === 'Deny') this.#end('enforcing');
    // A replica that has enforced itself needs no other evidence.
    else if (this.#state === 'enforcing') this.#begin(mode);
    else if (this.#state === 'unknown' && this.#hasConfigMap) this.#begin(mode);
    else if (this.#state === 'unknown' && this.#configMap.known) this.#end('quiet');
  }

  #changed(): void {
    const isDeleted = this.#hasConfigMap && this.#configMap.object === null;
    this.#hasConfigMap = this.#configMap.object !== null;
    // The mode is read now, because a script may delete the ConfigMap right after it has changed the mode.
    this.#check();
    if (isDeleted && this.#state === 'dropped') this.#end('quiet');
    this.#options.onConfigMapChange();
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
