/**
 * Reports the locks that several processes renew under one identity. Each gets a log line, and an Event that is updated for as long as the
 * signs go on. The commands read that Event, so a user needs no permission outside the lock's namespace to see the problem.
 */
import { createHash } from 'node:crypto';
import type { EventContent } from '../../api-server/event.ts';
import type { Decision } from '../../core/decision.ts';
import { requesterPodOf } from '../../core/identity.ts';
import { describeLock, type LockRef, type LockState, type LockWrite } from '../../core/lock.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import type { ObservedStoredLock } from '../../core/stored.ts';
import type { LockWriteEvent } from '../../reports/history/event.ts';
import { applyWriteToLeadershipHistory } from '../../reports/history/history.ts';
import type { LeadershipTerm } from '../../reports/history/term.ts';
import {
  sharedIdentityEvidenceAnnotation,
  lockRecordIfRenewal,
  SharedIdentityDetector,
  sharedIdentityEventReason,
  sharedIdentityRemedy,
  sharedIdentityEvidenceMaxAgeMs,
  evidenceOfPodsRenewingInTurn,
  type SharedIdentityEvidence,
} from '../../reports/records/shared-identity.ts';
import type { KubernetesEventSink, PickDependencies } from './context.ts';
import type { TrackedLock } from './tracked-lock.ts';

/** LIMIT: each reported lock takes two requests a minute. Further locks are reported when these have been corrected. */
const reportedMax = 100;

interface Report {
  readonly event: EventContent;
  readonly isProven: boolean;
  seenAt: number;
}

interface Options extends PickDependencies<'clock' | 'logger' | 'memories' | 'metrics'> {
  readonly events: KubernetesEventSink;
}

export class SharedHolderIdentityReporter {
  readonly #options: Options;
  readonly #reports = new Map<string, Report>();

  constructor(options: Options) {
    this.#options = options;
    options.metrics.locks.sharedIdentities.follow(() => this.#current().size);
  }

  /**
   * Looks for a shared identity in each write that the watch shows. A lock that elects nobody, such as the Lease of a node, has no term.
   */
  stored(tracked: TrackedLock, before: ObservedStoredLock, after: ObservedStoredLock): void {
    if (tracked.term === null) return;
    const at = this.#options.clock.monotonicMs();
    const sign = (tracked.sharing ??= new SharedIdentityDetector()).stored(before.state, after.state, at);
    if (sign !== null) this.#report(tracked.lock, after.state, sign);
  }

  /** Looks for a shared identity in each reviewed write. A pod that is rejected does not lead, so its renewals do not count. */
  decided(write: LockWrite, { outcome }: Decision): void {
    const { lock, after, dryRun } = write;
    const event = outcome === 'Deny' || dryRun ? null : renewalIn(write, this.#options.clock.monotonicMs());
    const tracked = event && this.#options.memories.entryOf(lock)?.notes;
    if (event === null || after === null || tracked?.term == null) return;
    tracked.reviewed = applyWriteToLeadershipHistory(tracked.reviewed, event);
    for (const { how, from, to } of tracked.reviewed.changes)
      if (how === 'shared')
        this.#report(
          lock,
          after,
          evidenceOfPodsRenewingInTurn(to.record?.holder ?? '', podNameOf(from), podNameOf(to)),
        );
  }

  #current(): ReadonlyMap<string, Report> {
    const now = this.#options.clock.monotonicMs();
    for (const [lock, { seenAt }] of this.#reports)
      if (now - seenAt >= sharedIdentityEvidenceMaxAgeMs) this.#reports.delete(lock);
    return this.#reports;
  }

  #report(ref: LockRef, state: LockState, sign: SharedIdentityEvidence): void {
    const { clock, logger } = this.#options;
    const lock = describeLock(ref);
    let report = this.#current().get(lock);
    if (report === undefined && this.#reports.size >= reportedMax) return;
    if (report === undefined || (sign.isProven && !report.isProven)) {
      const remedy = `${sharedIdentityRemedy} \`lockwarden locks -n ${ref.namespace}\` prints a policy that leaves one leader, if there is one for this lock.`;
      report = { event: eventAbout(ref, state, sign, remedy), isProven: sign.isProven, seenAt: 0 };
      this.#reports.set(lock, report);
      logger.warn({ lock, reason: sign.message, isProven: sign.isProven, remedy }, 'shared identity');
    }
    report.seenAt = clock.monotonicMs();
    this.#options.events.record(report.event);
  }
}

/**
 * A reviewed write as an event for the lock's history. Null unless a pod renews an election. Other replicas review renewals too, so some
 * may have been missed.
 */
function renewalIn({ before, after, requester }: LockWrite, atMs: number): LockWriteEvent | null {
  const record = before && after && lockRecordIfRenewal(before, after);
  const pod = requesterPodOf(requester);
  if (record === null || pod === null || record.renewTime?.raw === lockRecordOf(before)?.renewTime?.raw)
    return null;
  const client = { user: requester.username, pod: { ...pod, id: pod.uid }, address: '', agent: '' };
  return { did: 'stored', record, atMs, isNext: false, client, pod: null };
}

function podNameOf({ client }: LeadershipTerm): string {
  return client?.pod?.name ?? '';
}

/**
 * The Event about a shared identity. All replicas give it the same name in one term, so they update one object. Its text cannot change, so
 * a proof gets a new Event.
 */
function eventAbout(
  lock: LockRef,
  state: LockState,
  sign: SharedIdentityEvidence,
  remedy: string,
): EventContent {
  const { holder, transitions } = lockRecordOf(state) ?? {};
  const key = JSON.stringify([sharedIdentityEventReason, state.uid, holder, transitions, sign.isProven]);
  return {
    regarding: { apiVersion: apiVersionOf(lock.kind), ...lock, uid: state.uid },
    type: 'Warning',
    reason: sharedIdentityEventReason,
    action: 'Renew',
    note: `${sign.message}. ${remedy}`,
    annotations: { [sharedIdentityEvidenceAnnotation]: sign.message },
    id: createHash('sha256').update(key).digest('hex').slice(0, 16),
  };
}
