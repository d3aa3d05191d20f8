/**
 * Detects bypasses: stored writes that ended a live lease, although no replica is known to have allowed them. A write is dated by its
 * stamp, the time in managedFields. A deletion has none, so a lagging watch can misdate it in either direction.
 *
 * The API server asks only one replica about a write. So each replica lists, in a shared ConfigMap, the writes that it has allowed and
 * those that it has not. The response to its patch has the lists of all replicas. The first replica to add a bypass there also reports it.
 */
import { abortAfter, repeatUntilAborted } from '../../../runtime/ports.ts';
import { endsForeignLease } from '../../../core/effect.ts';
import type { Decision } from '../../../core/decision.ts';
import { requesterPodOf } from '../../../core/holder/identity.ts';
import { describeLock, type LockRef, type LockState, type LockWrite } from '../../../core/lock.ts';
import { containsPodName } from '../../../core/holder/pod-names.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../../core/memory/stored.ts';
import { detectEarlyLeaseEnd, isByForeignManager, watchedTombstoneOf } from './early-end.ts';
import { refinedStampMs, writeStampOf, type WatchArrival } from '../../../history/watched-write.ts';
import { messageOf } from '../../../runtime/errors.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { bypassSchema, type Bypass } from '../bypass.ts';
import { BypassLists, bypassIntervalMs } from './bypass-lists.ts';
import { bypassesConfigMapName } from '../../../webhook/replica/names.ts';
import { outdatedBypassKeys, readBypassReports, lockWriteHashOf, type BypassReport } from '../bypasses.ts';
import type { ProtectionReporter } from '../../protection/replica/protection-report.ts';
import type { ReplicaRoster } from '../../../webhook/replica/roster.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import { ConfigMapPublisher, type ConfigMapPublisherOptions } from '../../../webhook/replica/publisher.ts';
import type { WebhookWatch } from '../../../webhook/replica/webhook-watch.ts';
import { parseTimestampMs } from '../../../core/locks/recorded-time.ts';
import { isSuspendedIn } from '../../protection/protection.ts';

export type BypassCallback = (bypass: Bypass, object: { readonly uid: string; readonly id: string }) => void;

interface Options
  extends
    ConfigMapPublisherOptions,
    PickDependencies<'clock' | 'isStandalone' | 'memories' | 'nowMs' | 'readiness' | 'sync'> {
  readonly store: Pick<PolicyStore, 'effectiveFor'>;
  readonly protection: Pick<ProtectionReporter, 'installation'>;
  readonly webhookWatch: Pick<WebhookWatch, 'configuration'>;
  readonly roster: Pick<ReplicaRoster, 'living' | 'unheard'>;
  readonly report: BypassCallback;
  /** Wraps a periodic task, so that its errors are reported and not thrown. */
  readonly guard?: (tick: () => void) => () => void;
}

/**
 * The replica's state at one moment. A stored write is compared with the snapshots from its own time, however late the watch delivers it.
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
/** LIMIT: three minutes of snapshots are enough for a late watch event, because a watch that is silent for 150 s is replaced by a list. */
const snapshotsMax = 180;
/** LIMIT: if the ConfigMap is deleted or damaged, `lockwarden status` misses a bypass for about this long. */
const repairMs = 10_000;
/** LIMIT: the API server waits this long for the webhook's response. */
const webhookTimeoutMs = 2_000;
/**
 * LIMIT: an allowed write that looks like a theft is published to the other replicas within this time. So a tenant whose policy allows
 * early takeovers can cause at most four ConfigMap writes a second.
 */
const urgentMs = 250;
/**
 * The timeout for the last write of a stopping replica.
 * LIMIT: the whole shutdown has only a few seconds.
 */
const lastWriteMs = 1_000;

export class BypassMonitor extends ConfigMapPublisher<Options> {
  readonly #lists: BypassLists;
  readonly #stopping = new AbortController();
  #snapshots: readonly Snapshot[] = [];
  /** This replica has allowed a write that looks like a theft. Unless the others learn of it soon, they report a bypass. */
  #isUrgent = false;

  constructor(options: Options) {
    super(options, {
      name: bypassesConfigMapName,
      check: (signal) => this.#compare(signal),
      onError: (error, retryInMs) =>
        options.logger.warn({ reason: messageOf(error), retryInMs }, 'stored writes not compared'),
      outdatedIn: (configMap) => outdatedBypassKeys(configMap, options.nowMs()),
      backoff: { baseMs: bypassIntervalMs, capMs: 2 * bypassIntervalMs },
    });
    this.#lists = new BypassLists(options.config.replicaName);
  }

  override start(): void {
    super.start();
    const { guard, sleep } = this.options;
    const tick = () => this.#takeSnapshot();
    void repeatUntilAborted(guard?.(tick) ?? tick, 1_000, sleep, this.#stopping.signal);
  }

  /** Publishes the last allowed writes, which the others would otherwise suspect. */
  override async stop(): Promise<void> {
    this.#stopping.abort();
    await super.stop();
    if (this.#lists.isBusy)
      await this.#publish(abortAfter(lastWriteMs, this.options.sleep)).catch(() => false);
  }

  /** Lists a write that this replica has allowed, so that no replica takes it for a bypass. */
  decided(write: LockWrite, decision: Decision): void {
    const { lock, before, after, dryRun } = write;
    const isRoutine = ['renew', 'unchanged', 'unheld'].includes(decision.transition);
    if (dryRun || isRoutine || decision.outcome === 'Deny' || this.#isTooLate(write, decision)) return;
    const { nowMs, isStandalone } = this.options;
    const key = lockWriteHashOf(lock, before, after);
    // The watch has shown this write already, so the API server stored it without waiting for the response.
    if (this.#lists.isOpen(key) && endsForeignLease(write, decision)) return;
    if (decision.violations[0]?.reason === 'ForeignRelease') this.#lists.markForeign(key);
    this.#lists.allowed(key, nowMs(), !isStandalone);
    const looksStolen =
      decision.transition === 'takeover' || (before !== null && isByForeignManager(before, after));
    this.#isUrgent ||= !isStandalone && looksStolen && decision.expiry.verdict === 'live';
    this.wake();
  }

  /**
   * Takes in a watch event, and suspects a bypass if it ended a live lease. Call this before the event updates the lock's memory. If
   * `isDeleted`, `state` is the lock's last state.
   */
  event(lock: LockRef, before: ObservedStoredLock | null, state: LockState, isDeleted: boolean): void {
    // If the lock has a finalizer, the write that sets its `deletionTimestamp` counts as the deletion.
    const isDeletion = isDeleted || (state.terminating && before?.state.terminating === false);
    const after = isDeletion ? null : state;
    const arrival = this.#arrival();
    const tombstone =
      before?.holder == null ? watchedTombstoneOf(this.options.memories.memoryOf(lock), arrival) : null;
    const end = detectEarlyLeaseEnd({ before, after, tombstone }, arrival);
    const settings = end && this.options.store.effectiveFor(lock)?.settings;
    if (end === null || settings == null) return;
    const isRejected = settings.enforcement.PrematureTakeover === 'Deny' && end.leftMs > settings.toleranceMs;
    const writtenAt = arrival.at - (arrival.serverMs - end.atMs);
    const earliestMs = Math.min(end.atMs, arrival.serverMs - arrival.waitedMs);
    const newHolder = lockRecordOf(after)?.holder ?? null;
    const mayBeHolder = !end.isForeign && end.change !== 'create';
    this.#lists.stored({
      id: `${state.uid.slice(0, 8)}@${state.version}`,
      key: lockWriteHashOf(lock, before?.state ?? null, after),
      uid: state.uid,
      bypass: bypassSchema.parse({
        lock: describeLock(lock),
        ...end,
        newHolder,
        ...(mayBeHolder && { mayBeHolder }),
      }),
      seenAt: arrival.at,
      isTheft: end.isForeign && isRejected,
      replicasAsked: () =>
        this.#wasOffAt(earliestMs) ? null : this.#replicasAskedAbout(lock, writtenAt, end.isForeign),
    });
    this.wake();
  }

  /** The lock's recent bypasses. Null while the replicas are still checking a write to it. */
  recentOf(lock: string): readonly Bypass[] | null {
    return this.#lists.recentOf(lock, this.options.clock.monotonicMs());
  }

  /**
   * Whether another replica has allowed a foreign release. Only that replica knows the sender, and its report has arrived once `recentOf`
   * returns a list.
   */
  wasReleasedByStranger(lock: string, holder: string, atMs: number): boolean {
    return this.#lists.wasReleasedByStranger(lock, holder, atMs);
  }

  #arrival(): WatchArrival {
    const { clock, memories, nowMs } = this.options;
    const at = clock.monotonicMs();
    return { at, waitedMs: at - memories.pauses.earliestArrival(at), serverMs: nowMs() };
  }

  /**
   * Whether this replica was stalled, and decided only after the API server had given up waiting and stored the write. That is a bypass,
   * unless the write comes from the holder's pod.
   */
  #isTooLate({ before, after, requester }: LockWrite, { expiry }: Decision): boolean {
    const { waitedMs, serverMs } = this.#arrival();
    const stamp = writeStampOf(before, after);
    const pod = requesterPodOf(requester);
    if (waitedMs === 0 || (pod !== null && containsPodName(lockRecordOf(before)?.holder ?? '', pod.name)))
      return false;
    const writtenMs = stamp === null ? lockRecordOf(after)?.renewTime?.at : refinedStampMs(stamp, after);
    // A deletion has no stamp. It counts as too late only if the lease has expired meanwhile.
    if (writtenMs == null) return expiry.verdict === 'expired';
    const isSuspect = expiry.verdict !== 'live' || (before !== null && isByForeignManager(before, after));
    return isSuspect && serverMs - writtenMs > webhookTimeoutMs;
  }

  #takeSnapshot(): void {
    const { clock, readiness, sync, protection, roster } = this.options;
    // Until it has synced, a replica assumes that the webhook configuration covers every lock.
    const installation = sync.isDone ? protection.installation : null;
    const covers = (lock: LockRef) =>
      !installation ||
      (!isSuspendedIn(installation, lock.namespace) && installation.failurePolicyFor(lock) !== null);
    // A replica that cannot reach the API server may still receive its calls.
    const replicas = [...roster.living(), ...roster.unheard()].map(({ name }) => name);
    const snapshot = { at: clock.monotonicMs(), isReady: readiness.ready, covers, replicas };
    this.#snapshots = [...this.#snapshots.slice(1 - snapshotsMax), snapshot];
  }

  /**
   * Whether the webhook configuration was missing or brand new at `atMs`. The creationTimestamp decides, because a paused or starting
   * replica has no snapshot of that moment.
   */
  #wasOffAt(atMs: number): boolean {
    const { configuration } = this.options.webhookWatch;
    const createdMs = parseTimestampMs(configuration?.metadata?.creationTimestamp ?? '') ?? 0;
    return createdMs <= this.options.nowMs() && atMs < createdMs + settleMs;
  }

  /**
   * The replicas that may have been asked about a write. Null if it may legitimately have skipped the webhook, as an orderly handover does
   * while lockwarden starts.
   */
  #replicasAskedAbout(lock: LockRef, writtenAt: number, isForeign: boolean): readonly string[] | null {
    const first = this.#snapshots.findLastIndex(({ at }) => at <= writtenAt - settleMs);
    const since = this.#snapshots.slice(Math.max(0, first));
    const isExpected = since.every(({ covers, isReady }) => covers(lock) && (isReady || isForeign));
    return isExpected ? [...new Set(since.flatMap(({ replicas }) => replicas))] : null;
  }

  /**
   * Runs one round of comparing the lists, and resolves to the delay until the next.
   * @throws KubeError
   */
  async #compare(signal: AbortSignal): Promise<number> {
    if (!(await this.#publish(signal))) return this.#lists.isBusy ? bypassIntervalMs : Infinity;
    if (this.#lists.hasClaims) await this.#publish(signal);
    for (let restedMs = 0; restedMs < bypassIntervalMs && !signal.aborted; restedMs += urgentMs) {
      await this.options.sleep(urgentMs, signal);
      if (this.#isUrgent) await this.write(this.#entry(), signal);
    }
    return this.#lists.isBusy ? 0 : repairMs;
  }

  #entry(): BypassReport | null {
    this.#isUrgent = false;
    return this.#lists.entry(Math.floor(this.options.nowMs()), this.options.clock.monotonicMs());
  }

  /** Writes this replica's lists, and reports what no replica has allowed. False if there was nothing to publish. @throws KubeError */
  async #publish(signal: AbortSignal): Promise<boolean> {
    const own = this.#entry();
    if (own === null) return false;
    const entries = readBypassReports(await this.write(own, signal));
    for (const each of this.#lists.compare(entries)) this.options.report(each.bypass, each);
    return true;
  }
}
