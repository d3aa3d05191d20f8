/** Reports this replica's state to the others, and watches theirs. */
import type { ConfigMap } from '../../api-server/objects.ts';
import { SingleObjectWatch } from '../../api-server/observed-object.ts';
import { configMaps } from '../../api-server/resources.ts';
import { abortAfter, untilAborted } from '../../runtime/ports.ts';
import type { ReplicaTaskFailure } from '../../enforcement/claims/failures.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { CertificateSource } from '../config.ts';
import type { PickDependencies } from './context.ts';
import { ConfigMapPublisher, type ConfigMapPublisherOptions } from './publisher.ts';
import type { Leadership } from './leadership.ts';
import {
  nextOwnReportTimes,
  replicaLivenessReferenceTimeMs,
  recentlyReportingReplicas,
  replicasConfigMapLabels,
  replicasConfigMapName,
  readReplicaReports,
  type OwnReportTimes,
  type ReplicaReport,
  type ReplicaState,
} from '../../stored/presence.ts';

/** LIMIT: five replicas that report every five seconds make one small write a second. */
const intervalMs = 5_000;
/** LIMIT: an operator can see a dead replica's line until Kubernetes evicts the pods of a node that is cut off. */
const forgottenMs = 5 * 60_000;
/** LIMIT: the whole shutdown has only a few seconds. */
const removeTimeoutMs = 1_000;

type Options = ConfigMapPublisherOptions &
  PickDependencies<'clock' | 'failures' | 'isStandalone' | 'serverTime', 'certificates'> & {
    readonly leadership: Pick<Leadership, 'wakeTasks' | 'leads'>;
  };

/** The list of replicas. A standalone process lists only itself, in memory. */
export class ReplicaRoster extends ConfigMapPublisher<Options> {
  readonly #name: string;
  readonly #observed: SingleObjectWatch<ConfigMap>;
  #state: ReplicaState | null = null;
  #parsed: { readonly object: ConfigMap | null; readonly replicas: readonly ReplicaReport[] } | null = null;
  /** The replicas that the ConfigMap listed when it was deleted. A replica that is cut off cannot list itself again, but still counts. */
  #lost: readonly ReplicaReport[] = [];
  #reports: OwnReportTimes | null = null;
  /** The last regular write of this replica's line. */
  #reporting: Promise<unknown> = Promise.resolve();
  #isLeaving = false;

  constructor(options: Options) {
    super(options, {
      name: replicasConfigMapName,
      labels: replicasConfigMapLabels,
      check: (signal) => (this.#reporting = this.#publish(signal)),
      onError: (error) => {
        if (!this.hasFailed)
          options.logger.warn({ replica: this.#name, reason: messageOf(error) }, 'presence not told');
      },
      outdatedIn: (list) =>
        options.leadership.leads
          ? readReplicaReports(list).flatMap((it) => (this.#isForgotten(it) ? it.name : []))
          : [],
      retryMs: intervalMs,
    });
    this.#name = options.config.replicaName;
    this.#observed = new SingleObjectWatch(
      { ...configMaps, namespace: options.config.namespace, name: replicasConfigMapName },
      { ...options, what: `configmap/${replicasConfigMapName}`, onChange: () => this.#changed() },
    );
    options.failures.onChange(() => this.wake());
  }

  override start(): void {
    if (this.options.isStandalone) return;
    super.start();
    this.#observed.start();
  }

  /** Removes this replica's line, so that nobody waits for it. */
  override async stop(): Promise<void> {
    if (this.options.isStandalone) return;
    await Promise.all([super.stop(), this.#observed.stop()]);
    await this.write(null, abortAfter(removeTimeoutMs, this.options.sleep)).catch(() => undefined);
  }

  /** Sets this replica's state. A change is written at once. */
  report(state: ReplicaState): void {
    if (JSON.stringify(state) === JSON.stringify(this.#state)) return;
    this.#state = state;
    if (this.options.isStandalone) this.options.leadership.wakeTasks();
    else this.wake();
  }

  /** All replicas in the ConfigMap. The result is cached, because it is read several times a second, and changes less often. */
  get #replicas(): readonly ReplicaReport[] {
    const { object } = this.#observed;
    if (this.#parsed?.object !== object) {
      const replicas = readReplicaReports(object);
      const lost = object === null ? [...this.#lost, ...(this.#parsed?.replicas ?? [])] : this.#lost;
      this.#lost = lost.filter(({ name }) => !replicas.some((each) => each.name === name));
      this.#parsed = { object, replicas };
    }
    return this.#parsed.replicas;
  }

  /** The live replicas, including this one. */
  living(): readonly ReplicaReport[] {
    if (!this.options.isStandalone)
      return recentlyReportingReplicas(
        this.#replicas,
        replicaLivenessReferenceTimeMs(this.#reports, this.#nowMs),
      );
    return this.#state === null ? [] : [{ ...this.#state, name: this.#name, saidAtMs: this.#nowMs }];
  }

  /** The tasks that fail at any replica. */
  failures(): readonly ReplicaTaskFailure[] {
    const others = this.living().filter(({ name }) => name !== this.#name);
    return [...this.#failuresToReport(), ...others.flatMap(({ failures }) => failures ?? [])];
  }

  /**
   * The failures for this replica's line: its own, and those that replicas which cannot write their lines have reported in answers to the
   * canary.
   */
  #failuresToReport(): readonly ReplicaTaskFailure[] {
    const punctual = this.living().filter(({ saidAtMs }) => this.#nowMs - saidAtMs < 1.5 * intervalMs);
    const reporting = [this.#name, ...punctual.map(({ name }) => name)];
    return [...this.options.failures.current, ...this.options.failures.overheardExcept(reporting)];
  }

  /** The replicas that have stopped reporting without announcing a shutdown, until they are forgotten. */
  unheard(): readonly ReplicaReport[] {
    const names = new Set(this.living().map(({ name }) => name));
    return [...this.#replicas, ...this.#lost].filter(
      (each) => !names.has(each.name) && each.leaves !== true && !this.#isForgotten(each),
    );
  }

  /**
   * Announces the shutdown. Resolves to whether this is the last replica that serves a certificate. Another one counts even if it is
   * unready for a different reason. Never throws.
   */
  async leave(signal: AbortSignal): Promise<boolean> {
    if (this.options.isStandalone) return true;
    this.#isLeaving = true;
    // A write that is under way would overtake this one, and take the announcement back.
    await Promise.race([this.#reporting.catch(() => undefined), untilAborted(signal)]);
    let list = this.#observed.object;
    try {
      // The response has the list right after this write. If several replicas leave at once, the last writer sees all others leaving.
      list = await this.write(this.#line(), signal);
    } catch (error) {
      this.options.logger.warn({ replica: this.#name, reason: messageOf(error) }, 'leave not told');
    }
    const others = recentlyReportingReplicas(readReplicaReports(list), this.#nowMs).filter(
      ({ name }) => name !== this.#name,
    );
    return others.every(({ leaves, servesLeaf }) => leaves === true || servesLeaf === null);
  }

  async #publish(signal: AbortSignal): Promise<number> {
    const line = this.#line();
    if (line === null) return intervalMs;
    await this.write(line, signal);
    this.#reports = nextOwnReportTimes(this.#reports, this.#nowMs);
    return intervalMs;
  }

  #isForgotten({ saidAtMs }: ReplicaReport): boolean {
    return this.#nowMs - saidAtMs > forgottenMs;
  }

  /** The API server's time. If that is unknown it is 0, so that all listed replicas count as live. */
  get #nowMs(): number {
    return this.options.serverTime.atLeastMs ?? 0;
  }

  #changed(): void {
    // Somebody has deleted the list, or this line of it. Until it is back, a leader would not wait for this replica.
    if (!Object.hasOwn(this.#observed.object?.data ?? {}, this.#name)) this.wake();
    this.options.leadership.wakeTasks();
  }

  /** This replica's line in the ConfigMap. Null if there is nothing to report yet, or the time is not known. */
  #line(): object | null {
    const saidAtMs = this.options.serverTime.atLeastMs;
    const failures = this.#failuresToReport();
    // A replica that cannot read its certificate has no state, and must still say why.
    const state = failures.length > 0 ? { ...this.#state, failures } : this.#state;
    if (state === null || saidAtMs === null) return null;
    const brought = describeExternal(this.options.config.certificates);
    return { ...state, brought, saidAtMs, ...(this.#isLeaving && { leaves: true }) };
  }
}

function describeExternal(source: CertificateSource): string | undefined {
  if (source.kind === 'own') return undefined;
  return source.kind === 'secret' ? `secret/${source.name}` : `the folder ${source.path}`;
}
