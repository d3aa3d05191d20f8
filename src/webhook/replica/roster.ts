/** Publishes this replica's state in the roster, the ConfigMap that lists all replicas, and watches the others' states there. */
import type { ConfigMap } from '../../kube-client/objects.ts';
import type { Suspension } from '../judge/suspension.ts';
import { SingleObjectWatch } from '../../kube-client/single-object-watch.ts';
import { configMaps } from '../../kube-client/resources.ts';
import { abortAfter, untilAborted } from '../../runtime/ports.ts';
import type { ReplicaTaskFailure } from './tasks.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { CertificateSource } from './config.ts';
import type { PickDependencies } from './context.ts';
import { ConfigMapPublisher, type ConfigMapPublisherOptions } from './publisher.ts';
import type { Leadership } from './leadership.ts';
import {
  nextReportTimes,
  livenessTimeMs,
  livingReplicas,
  replicasConfigMapLabels,
  replicasConfigMapName,
  readReplicaReports,
  type ReportTimes,
  type ReplicaReport,
  type ReplicaState,
} from './presence.ts';

/** LIMIT: five replicas make one small write a second. */
const intervalMs = 5_000;
/** LIMIT: an administrator can see a silent replica until Kubernetes evicts the pods of an unreachable node. */
const forgottenMs = 5 * 60_000;
/** LIMIT: the whole shutdown has only a few seconds. */
const removeTimeoutMs = 1_000;
/** LIMIT: the reports of all replicas must fit into one ConfigMap, and a suspension takes up to two kilobytes. */
const suspensionsMax = 20;

type Options = ConfigMapPublisherOptions &
  PickDependencies<
    'clock' | 'failures' | 'isStandalone' | 'serverTime',
    'certificates' | 'enforcement' | 'leasesOnly'
  > & {
    readonly leadership: Pick<Leadership, 'wakeTasks' | 'leads'>;
  };

/** This replica's view of the roster, and its own entry there. A standalone process lists only itself, in memory. */
export class ReplicaRoster extends ConfigMapPublisher<Options> {
  /** How far this replica's records are saved in the summary. It goes out with the next periodic report. */
  saved: ReplicaReport['saved'];
  readonly #name: string;
  readonly #observed: SingleObjectWatch<ConfigMap>;
  #state: ReplicaState | null = null;
  #webhookVersion: ReplicaReport['webhookVersion'];
  #suspensions: readonly Suspension[] = [];
  #parsed: { readonly object: ConfigMap | null; readonly replicas: readonly ReplicaReport[] } | null = null;
  /**
   * The replicas that were listed before somebody deleted the roster, and not since. One that is cut off from the API server may still be
   * running.
   */
  #lost: readonly ReplicaReport[] = [];
  #reportTimes: ReportTimes | null = null;
  /** The latest periodic write, for which a shutdown waits. */
  #reporting: Promise<unknown> = Promise.resolve();
  #isLeaving = false;

  constructor(options: Options) {
    super(options, {
      name: replicasConfigMapName,
      labels: replicasConfigMapLabels,
      check: (signal) => {
        const publishing = this.#publish(signal);
        this.#reporting = publishing;
        return publishing;
      },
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

  /** Stops reporting, and removes this replica from the roster, so that a certificate rotation does not wait for it. */
  override async stop(): Promise<void> {
    if (this.options.isStandalone) return;
    await Promise.all([super.stop(), this.#observed.stop()]);
    await this.write(null, abortAfter(removeTimeoutMs, this.options.sleep)).catch(() => undefined);
  }

  /** Sets the state that this replica reports. A change is written at once. */
  report(state: ReplicaState): void {
    if (JSON.stringify(state) === JSON.stringify(this.#state)) return;
    this.#state = state;
    if (this.options.isStandalone) this.options.leadership.wakeTasks();
    else this.wake();
  }

  /** Sets the version of the webhook configuration that this replica reports. A change is written at once. */
  reportWebhook(version: string | null): void {
    if (version === this.#webhookVersion) return;
    this.#webhookVersion = version;
    this.wake();
  }

  /** Sets the suspensions that this replica reports, and writes them at once. */
  reportSuspensions(suspensions: readonly Suspension[]): void {
    this.#suspensions = suspensions;
    this.wake();
  }

  /** All reports in the roster. They are cached, because they are read more often than they change. */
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

  living(): readonly ReplicaReport[] {
    if (!this.options.isStandalone)
      return livingReplicas(this.#replicas, livenessTimeMs(this.#reportTimes, this.#nowMs));
    return this.#state === null ? [] : [{ ...this.#state, name: this.#name, saidAtMs: this.#nowMs }];
  }

  /** The failing tasks of all living replicas. */
  failures(): readonly ReplicaTaskFailure[] {
    const others = this.living().filter(({ name }) => name !== this.#name);
    return [...this.#failuresToReport(), ...others.flatMap(({ failures }) => failures ?? [])];
  }

  /** This replica's failures, and those of replicas that cannot write the roster, and have reported them in answers to probes instead. */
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
   * Announces the shutdown. Resolves to true if this is the last replica: no other serves a certificate, whether ready or not. Never
   * throws.
   */
  async leave(signal: AbortSignal): Promise<boolean> {
    if (this.options.isStandalone) return true;
    this.#isLeaving = true;
    // A write in flight could overwrite the announcement.
    await Promise.race([this.#reporting.catch(() => undefined), untilAborted(signal)]);
    let list = this.#observed.object;
    try {
      // The response has the roster right after this write. So if several replicas leave at once, the last writer sees that.
      list = await this.write(this.#ownReport(), signal);
    } catch (error) {
      this.options.logger.warn({ replica: this.#name, reason: messageOf(error) }, 'leave not told');
    }
    const others = livingReplicas(readReplicaReports(list), this.#nowMs).filter(
      ({ name }) => name !== this.#name,
    );
    return others.every(({ leaves, servesLeaf }) => leaves === true || servesLeaf === null);
  }

  async #publish(signal: AbortSignal): Promise<number> {
    const report = this.#ownReport();
    if (report === null) return intervalMs;
    await this.write(report, signal);
    this.#reportTimes = nextReportTimes(this.#reportTimes, this.#nowMs);
    return intervalMs;
  }

  #isForgotten({ saidAtMs }: ReplicaReport): boolean {
    return this.#nowMs - saidAtMs > forgottenMs;
  }

  /** A lower bound on the API server's time; 0 while that is unknown, so that all listed replicas count as live. */
  get #nowMs(): number {
    return this.options.serverTime.atLeastMs ?? 0;
  }

  #changed(): void {
    // A deleted key is written again at once, or the leader would rotate certificates without waiting for this replica.
    if (!Object.hasOwn(this.#observed.object?.data ?? {}, this.#name)) this.wake();
    this.options.leadership.wakeTasks();
  }

  /** This replica's entry in the roster. Null if there is nothing to report yet, or the server's time is unknown. */
  #ownReport(): object | null {
    const saidAtMs = this.options.serverTime.atLeastMs;
    const failures = this.#failuresToReport();
    // A replica that cannot read its certificate has no state, and must still publish its failures.
    const state = failures.length > 0 ? { ...this.#state, failures } : this.#state;
    if (state === null || saidAtMs === null) return null;
    const { certificates, enforcement, leasesOnly } = this.options.config;
    const suspensions = this.#suspensions.length > suspensionsMax ? null : this.#suspensions;
    return {
      ...state,
      brought: describeExternal(certificates),
      flags: { enforcement, leasesOnly },
      // During a rollout, a leader of 0.10.0 would otherwise remove the key from the webhook configuration.
      takesKey: true,
      webhookVersion: this.#webhookVersion,
      ...(this.#suspensions.length > 0 && { suspensions }),
      saidAtMs,
      saved: this.saved,
      ...(this.#isLeaving && { leaves: true }),
    };
  }
}

function describeExternal(source: CertificateSource): string | undefined {
  if (source.kind === 'own') return undefined;
  return source.kind === 'secret' ? `secret/${source.name}` : `the folder ${source.path}`;
}
