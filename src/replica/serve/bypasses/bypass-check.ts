/**
 * Reports bypasses: stored writes that ended a live lease, although no replica has allowed them. A deletion has no stamp, so a watch that
 * lags can make it seem earlier or later.
 *
 * Only one replica is asked about a write, so each publishes what it has allowed and what it has not (`stored/bypasses.ts`). The answer to
 * a patch has the lists of all. The first replica to claim a bypass there reports it.
 */
import { abortAfter, repeatUntilAborted } from '../../../runtime/ports.ts';
import { endsLeaseOfAnotherHolder } from '../../../core/decide.ts';
import type { Decision } from '../../../core/decision.ts';
import { requesterPodOf } from '../../../core/identity.ts';
import { describeLock, type LockRef, type LockState, type LockWrite } from '../../../core/lock.ts';
import { identityContainsPodName } from '../../../core/pod-names.ts';
import { lockRecordOf } from '../../../core/stamps.ts';
import type { ObservedStoredLock } from '../../../core/stored.ts';
import {
  detectEarlyLeaseEnd,
  isWriteByForeignFieldManager,
  earlyLeaseEndSeenByWatch,
} from '../../../reports/diagnosis/early-end.ts';
import { parseOptionalTimestampMs } from '../../../reports/diagnosis/pod-facts.ts';
import {
  subsecondManagedFieldsTimeMs,
  managedFieldsTimeOfWrite,
  type WatchEventArrivalTime,
} from '../../../reports/diagnosis/watched-write.ts';
import { messageOf } from '../../../runtime/errors.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { webhookBypassSchema, type WriteThatBypassedWebhook } from '../../../reports/records/bypass.ts';
import { AllowedWritesComparer, webhookBypassCheckIntervalMs } from '../../../stored/bypass-lists.ts';
import {
  webhookBypassesConfigMapName,
  replicasWithStaleBypassReports,
  readWebhookBypassReports,
  lockWriteHashOf,
  type ReplicaWebhookBypassReport,
} from '../../../stored/bypasses.ts';
import type { LockProtectionReporter } from '../protection-report.ts';
import type { ReplicaRoster } from '../roster.ts';
import type { PickDependencies } from '../context.ts';
import { ConfigMapPublisher, type ConfigMapPublisherOptions } from '../publisher.ts';
import type { WebhookConfigurationWriter } from '../webhook-writer.ts';

export type WebhookBypassCallback = (
  bypass: WriteThatBypassedWebhook,
  object: { readonly uid: string; readonly id: string },
) => void;

interface Options
  extends
    ConfigMapPublisherOptions,
    PickDependencies<'clock' | 'isStandalone' | 'memories' | 'nowMs' | 'readiness' | 'sync'> {
  readonly store: Pick<PolicyStore, 'effectiveFor'>;
  readonly protection: Pick<LockProtectionReporter, 'installation'>;
  readonly webhookWriter: Pick<WebhookConfigurationWriter, 'configuration'>;
  readonly roster: Pick<ReplicaRoster, 'living' | 'unheard'>;
  readonly report: WebhookBypassCallback;
}

/** The installation at one moment. A write is compared with the state at its own time, however late it is read. */
interface Snapshot {
  /** When the snapshot was taken, on the monotonic clock. */
  readonly at: number;
  readonly isReady: boolean;
  readonly covers: (lock: LockRef) => boolean;
  readonly replicas: readonly string[];
}

/** LIMIT: replicas and API servers learn of a new configuration, a new policy or a resume within a few seconds. */
const settleMs = 10_000;
/** LIMIT: three minutes of snapshots. A watch that shows nothing for 150 s is replaced by a list. */
const snapshotsMax = 180;
/** LIMIT: a deleted or damaged ConfigMap hides a bypass from `status` for about this long. */
const repairMs = 10_000;
/** LIMIT: the API server waits this long for an answer. */
const callMs = 2_000;
/** LIMIT: a tenant whose policy allows early takeovers can cause four writes a second. */
const urgentMs = 250;
/** LIMIT: the whole shutdown has only a few seconds. */
const lastWriteMs = 1_000;

export class WebhookBypassMonitor extends ConfigMapPublisher<Options> {
  readonly #lists: AllowedWritesComparer;
  readonly #stopping = new AbortController();
  #snapshots: readonly Snapshot[] = [];
  /** Whether this replica has allowed a write that looks like a theft, and has not published it. The others would report it as a bypass. */
  #isUrgent = false;

  constructor(options: Options) {
    super(options, {
      name: webhookBypassesConfigMapName,
      check: (signal) => this.#compare(signal),
      onError: (error, retryInMs) =>
        options.logger.warn({ reason: messageOf(error), retryInMs }, 'stored writes not compared'),
      outdatedIn: (configMap) => replicasWithStaleBypassReports(configMap, options.nowMs()),
      backoff: { baseMs: webhookBypassCheckIntervalMs, capMs: 2 * webhookBypassCheckIntervalMs },
    });
    this.#lists = new AllowedWritesComparer(options.config.replicaName);
  }

  override start(): void {
    super.start();
    void repeatUntilAborted(() => this.#takeSnapshot(), 1_000, this.options.sleep, this.#stopping.signal);
  }

  /** Publishes the last allowed writes, which the other replicas would otherwise doubt. */
  override async stop(): Promise<void> {
    this.#stopping.abort();
    await super.stop();
    if (this.#lists.isBusy)
      await this.#publish(abortAfter(lastWriteMs, this.options.sleep)).catch(() => false);
  }

  decided(write: LockWrite, decision: Decision): void {
    const { lock, before, after, dryRun } = write;
    const isRoutine = ['renew', 'unchanged', 'unheld'].includes(decision.transition);
    if (dryRun || isRoutine || decision.outcome === 'Deny' || this.#isTooLate(write, decision)) return;
    const { nowMs, isStandalone } = this.options;
    const key = lockWriteHashOf(lock, before, after);
    // The API server has stored the write without waiting for this answer.
    if (this.#lists.isOpen(key) && endsLeaseOfAnotherHolder(write, decision)) return;
    if (decision.violations[0]?.reason === 'ForeignRelease') this.#lists.markForeign(key);
    this.#lists.allowed(key, nowMs(), !isStandalone);
    const looksStolen =
      decision.transition === 'takeover' || (before !== null && isWriteByForeignFieldManager(before, after));
    this.#isUrgent ||= !isStandalone && looksStolen && decision.expiry.verdict === 'live';
    this.wake();
  }

  /** Checks a watch event before it is applied to the lock's memory. `state` is the object's last one if it `isDeleted`. */
  event(lock: LockRef, before: ObservedStoredLock | null, state: LockState, isDeleted: boolean): void {
    // With a finalizer, the deletion is the write that begins it.
    const isDeletion = isDeleted || (state.terminating && before?.state.terminating === false);
    const [after, arrival] = [isDeletion ? null : state, this.#arrival()];
    const ending =
      before?.holder == null ? earlyLeaseEndSeenByWatch(this.options.memories.memoryOf(lock), arrival) : null;
    const end = detectEarlyLeaseEnd({ before, after, ending }, arrival);
    const settings = end && this.options.store.effectiveFor(lock)?.settings;
    if (end === null || settings == null) return;
    const isRejected = settings.enforcement.PrematureTakeover === 'Deny' && end.leftMs > settings.toleranceMs;
    const writtenAt = arrival.at - (arrival.serverMs - end.atMs);
    const earliestMs = Math.min(end.atMs, arrival.serverMs - arrival.waitedMs);
    const newHolder = lockRecordOf(after)?.holder ?? null;
    this.#lists.stored({
      id: `${state.uid.slice(0, 8)}@${state.version}`,
      key: lockWriteHashOf(lock, before?.state ?? null, after),
      uid: state.uid,
      bypass: webhookBypassSchema.parse({ lock: describeLock(lock), ...end, newHolder }),
      seenAt: arrival.at,
      isTheft: end.isForeign && isRejected,
      judges: () => (this.#wasOffAt(earliestMs) ? null : this.#judgesOf(lock, writtenAt, end.isForeign)),
    });
    this.wake();
  }

  /** The recent bypasses of a lock, whichever replica has reported them. Null while a write to it is being compared. */
  recentOf(lock: string): readonly WriteThatBypassedWebhook[] | null {
    return this.#lists.recentOf(lock, this.options.clock.monotonicMs());
  }

  /**
   * Whether another replica has let somebody other than the holder release the lock. Only the replica that reviewed a release knows who
   * made it, and its report has arrived once `recentOf` no longer returns null.
   */
  wasReleasedByStranger(lock: string, holder: string, atMs: number): boolean {
    return this.#lists.wasReleasedByStranger(lock, holder, atMs);
  }

  #arrival(): WatchEventArrivalTime {
    const { clock, memories, nowMs } = this.options;
    const at = clock.monotonicMs();
    return { at, waitedMs: at - memories.pauses.earliestArrival(at), serverMs: nowMs() };
  }

  /**
   * Whether a review came too late to count, because this replica stood still and the write was stored long before. It still counts if the
   * holder's pod made the write.
   */
  #isTooLate({ before, after, requester }: LockWrite, { expiry }: Decision): boolean {
    const { waitedMs, serverMs } = this.#arrival();
    const [stamp, pod] = [managedFieldsTimeOfWrite(before, after), requesterPodOf(requester)];
    if (
      waitedMs === 0 ||
      (pod !== null && identityContainsPodName(lockRecordOf(before)?.holder ?? '', pod.name))
    )
      return false;
    const writtenMs =
      stamp === null ? lockRecordOf(after)?.renewTime?.at : subsecondManagedFieldsTimeMs(stamp, after);
    // A deletion carries no time. Its review counts as late only if the lease has expired meanwhile.
    if (writtenMs == null) return expiry.verdict === 'expired';
    const isSuspect =
      expiry.verdict !== 'live' || (before !== null && isWriteByForeignFieldManager(before, after));
    return isSuspect && serverMs - writtenMs > callMs;
  }

  #takeSnapshot(): void {
    const { clock, readiness, sync, protection, roster } = this.options;
    // A replica that starts does not know the configuration yet.
    const installation = sync.isDone ? protection.installation : null;
    const covers = (lock: LockRef) =>
      !installation || (!installation.isSuspended && installation.failurePolicyFor(lock) !== null);
    // A replica that cannot reach the API server may still be called by it.
    const replicas = [...roster.living(), ...roster.unheard()].map(({ name }) => name);
    const snapshot = { at: clock.monotonicMs(), isReady: readiness.ready, covers, replicas };
    this.#snapshots = [...this.#snapshots.slice(1 - snapshotsMax), snapshot];
  }

  /** Whether the webhook configuration was missing or new at that time. A replica that stood still or was starting has no snapshot of it. */
  #wasOffAt(atMs: number): boolean {
    const { configuration } = this.options.webhookWriter;
    const createdMs = parseOptionalTimestampMs(configuration?.metadata?.creationTimestamp) ?? 0;
    return createdMs <= this.options.nowMs() && atMs < createdMs + settleMs;
  }

  /**
   * The replicas that may have reviewed a write. Null if it may rightly have passed without a review, as a handover does while lockwarden
   * starts.
   */
  #judgesOf(lock: LockRef, writtenAt: number, isForeign: boolean): readonly string[] | null {
    const first = this.#snapshots.findLastIndex(({ at }) => at <= writtenAt - settleMs);
    const since = this.#snapshots.slice(Math.max(0, first));
    const isExpected = since.every(({ covers, isReady }) => covers(lock) && (isReady || isForeign));
    return isExpected ? [...new Set(since.flatMap(({ replicas }) => replicas))] : null;
  }

  /** @throws KubeError */
  async #compare(signal: AbortSignal): Promise<number> {
    if (!(await this.#publish(signal))) return this.#lists.isBusy ? webhookBypassCheckIntervalMs : Infinity;
    if (this.#lists.hasClaims) await this.#publish(signal);
    for (let restedMs = 0; restedMs < webhookBypassCheckIntervalMs && !signal.aborted; restedMs += urgentMs) {
      await this.options.sleep(urgentMs, signal);
      if (this.#isUrgent) await this.write(this.#entry(), signal);
    }
    return this.#lists.isBusy ? 0 : repairMs;
  }

  #entry(): ReplicaWebhookBypassReport | null {
    this.#isUrgent = false;
    return this.#lists.entry(Math.floor(this.options.nowMs()), this.options.clock.monotonicMs());
  }

  /**
   * Writes this replica's entry, and reports the bypasses that it finds. Resolves to false if there was nothing to write. @throws KubeError
   */
  async #publish(signal: AbortSignal): Promise<boolean> {
    const own = this.#entry();
    if (own === null) return false;
    const entries = readWebhookBypassReports(await this.write(own, signal));
    for (const each of this.#lists.compare(entries)) this.options.report(each.bypass, each);
    return true;
  }
}
