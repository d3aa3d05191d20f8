/**
 * Detects writes that bypassed the webhook: stored writes that ended an unexpired lease, although no replica has allowed them. A deletion
 * has no managedFields timestamp, so a lagging watch can misdate it in either direction.
 *
 * The API server asks only one replica about a write. So each replica lists, in a shared ConfigMap, the writes that it has allowed and
 * those that it has not (`features/bypasses/bypasses.ts`). The response to its patch contains the lists of all replicas. The first replica to add a
 * bypass to that ConfigMap also reports it.
 */
import { abortAfter, repeatUntilAborted } from '../../runtime/ports.ts';
import { endsLeaseOfAnotherHolder } from '../../core/decide.ts';
import type { Decision } from '../../core/decision.ts';
import { requesterPodOf } from '../../core/identity.ts';
import { describeLock, type LockRef, type LockState, type LockWrite } from '../../core/lock.ts';
import { identityContainsPodName } from '../../core/pod-names.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import type { ObservedStoredLock } from '../../core/stored.ts';
import { detectEarlyLeaseEnd, isWriteByForeignFieldManager, earlyLeaseEndSeenByWatch } from './early-end.ts';
import {
  subsecondManagedFieldsTimeMs,
  managedFieldsTimeOfWrite,
  type WatchEventArrivalTime,
} from '../history/watched-write.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { webhookBypassSchema, type WriteThatBypassedWebhook } from './bypass.ts';
import { WebhookBypassListComparer, webhookBypassCheckIntervalMs } from './bypass-lists.ts';
import { webhookBypassesConfigMapName } from '../../webhook/replica/names.ts';
import {
  replicasWithStaleBypassReports,
  readWebhookBypassReports,
  lockWriteHashOf,
  type ReplicaWebhookBypassReport,
} from './bypasses.ts';
import type { LockProtectionReporter } from '../protection/protection-report.ts';
import type { ReplicaRoster } from '../../webhook/replica/roster.ts';
import type { PickDependencies } from '../../webhook/replica/context.ts';
import { ConfigMapPublisher, type ConfigMapPublisherOptions } from '../../webhook/replica/publisher.ts';
import type { WebhookConfigurationWriter } from '../../webhook/replica/webhook-writer.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';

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

/**
 * Which locks the webhook covered at one moment, whether this replica was ready, and which replicas ran. A stored write is compared with
 * the snapshots from its own time, however late the watch delivers it.
 */
interface Snapshot {
  readonly at: number;
  readonly isReady: boolean;
  readonly covers: (lock: LockRef) => boolean;
  readonly replicas: readonly string[];
}

/**
 * LIMIT: for this long after a change of the webhook configuration, a new policy or the end of a suspension, a write may skip the webhook
 * without being reported. Replicas and API servers take a few seconds to learn of such a change.
 */
const settleMs = 10_000;
/**
 * LIMIT: the replica records once a second which locks the webhook covers. Three minutes of these snapshots are enough to check a late
 * watch event, because a watch that is silent for 150 s is replaced by a list.
 */
const snapshotsMax = 180;
/** LIMIT: if the ConfigMap of webhook bypasses is deleted or damaged, `lockwarden status` misses a bypass for about this long. */
const repairMs = 10_000;
/** LIMIT: the API server waits this long for the webhook's response. */
const callMs = 2_000;
/**
 * LIMIT: an allowed write that looks like a theft is published to the other replicas within this time. So a tenant whose policy allows
 * early takeovers can cause at most four ConfigMap writes a second.
 */
const urgentMs = 250;
/** LIMIT: the timeout for the last ConfigMap write of a stopping replica. The whole shutdown has only a few seconds. */
const lastWriteMs = 1_000;

export class WebhookBypassMonitor extends ConfigMapPublisher<Options> {
  readonly #lists: WebhookBypassListComparer;
  readonly #stopping = new AbortController();
  #snapshots: readonly Snapshot[] = [];
  /**
   * Whether this replica has allowed a write that looks like a theft, and has not yet told the other replicas. Unless they learn of it
   * soon, they report that the write bypassed the webhook.
   */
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
    this.#lists = new WebhookBypassListComparer(options.config.replicaName);
  }

  override start(): void {
    super.start();
    void repeatUntilAborted(() => this.#takeSnapshot(), 1_000, this.options.sleep, this.#stopping.signal);
  }

  /** Stops, and publishes this replica's last allowed writes. The others would otherwise suspect them of bypassing the webhook. */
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
    // The watch has shown this write before the webhook decided on it, so the API server stored it without waiting for the response. The
    // write must not be listed as allowed.
    if (this.#lists.isOpen(key) && endsLeaseOfAnotherHolder(write, decision)) return;
    if (decision.violations[0]?.reason === 'ForeignRelease') this.#lists.markForeign(key);
    this.#lists.allowed(key, nowMs(), !isStandalone);
    const looksStolen =
      decision.transition === 'takeover' || (before !== null && isWriteByForeignFieldManager(before, after));
    this.#isUrgent ||= !isStandalone && looksStolen && decision.expiry.verdict === 'live';
    this.wake();
  }

  /**
   * Checks whether a watch event shows a write that may have bypassed the webhook. Call this before the event updates the replica's record
   * of the lock. If `isDeleted` is true, `state` is the lock's last state.
   */
  event(lock: LockRef, before: ObservedStoredLock | null, state: LockState, isDeleted: boolean): void {
    // If the lock has a finalizer, the write that sets its `deletionTimestamp` counts as the deletion.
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

  /** Returns the recent writes to a lock that bypassed the webhook. Null while the replicas are still checking a write to it. */
  recentOf(lock: string): readonly WriteThatBypassedWebhook[] | null {
    return this.#lists.recentOf(lock, this.options.clock.monotonicMs());
  }

  /**
   * Whether another replica has allowed somebody other than the holder to release the lock. Only the replica that answered the admission
   * request knows who sent it. That replica's report has arrived once `recentOf` returns a list instead of null.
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
   * Whether this replica's process was stalled, and handled an admission request only after the API server had given up waiting and stored
   * the write. Such a write counts as having bypassed the webhook, unless it comes from the holder's own pod.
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
    // A deletion carries no timestamp. So lockwarden assumes that the API server gave up waiting for the webhook only if the lease has
    // expired meanwhile.
    if (writtenMs == null) return expiry.verdict === 'expired';
    const isSuspect =
      expiry.verdict !== 'live' || (before !== null && isWriteByForeignFieldManager(before, after));
    return isSuspect && serverMs - writtenMs > callMs;
  }

  #takeSnapshot(): void {
    const { clock, readiness, sync, protection, roster } = this.options;
    // Until its initial sync is done, a replica does not know the webhook configuration, and assumes that it covers every lock.
    const installation = sync.isDone ? protection.installation : null;
    const covers = (lock: LockRef) =>
      !installation || (!installation.isSuspended && installation.failurePolicyFor(lock) !== null);
    // The list includes replicas that have stopped publishing their state: a replica that cannot reach the API server may still receive its
    // webhook calls.
    const replicas = [...roster.living(), ...roster.unheard()].map(({ name }) => name);
    const snapshot = { at: clock.monotonicMs(), isReady: readiness.ready, covers, replicas };
    this.#snapshots = [...this.#snapshots.slice(1 - snapshotsMax), snapshot];
  }

  /**
   * Whether the webhook configuration did not exist yet at `atMs`, or had only just been created. The creationTimestamp decides this,
   * because a replica that was paused or starting has no record of that moment.
   */
  #wasOffAt(atMs: number): boolean {
    const { configuration } = this.options.webhookWriter;
    const createdMs = parseTimestampMs(configuration?.metadata?.creationTimestamp ?? '') ?? 0;
    return createdMs <= this.options.nowMs() && atMs < createdMs + settleMs;
  }

  /**
   * Returns the replicas that the API server may have asked about a write. Null if the write may legitimately have skipped the webhook, as
   * an orderly handover does while lockwarden is starting.
   */
  #judgesOf(lock: LockRef, writtenAt: number, isForeign: boolean): readonly string[] | null {
    const first = this.#snapshots.findLastIndex(({ at }) => at <= writtenAt - settleMs);
    const since = this.#snapshots.slice(Math.max(0, first));
    const isExpected = since.every(({ covers, isReady }) => covers(lock) && (isReady || isForeign));
    return isExpected ? [...new Set(since.flatMap(({ replicas }) => replicas))] : null;
  }

  /**
   * Runs one round of the search for stored writes that no replica has allowed. Resolves to the delay until the next round. @throws
   * KubeError
   */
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
   * Publishes in the shared ConfigMap which lock writes this replica has allowed, and which it has only seen in the watch. Then compares
   * the lists of all replicas, and reports the writes that none has allowed. Resolves to false if there was nothing to publish.
   * @throws KubeError
   */
  async #publish(signal: AbortSignal): Promise<boolean> {
    const own = this.#entry();
    if (own === null) return false;
    const entries = readWebhookBypassReports(await this.write(own, signal));
    for (const each of this.#lists.compare(entries)) this.options.report(each.bypass, each);
    return true;
  }
}
