/**
 * Reports a shared identity with a log line, and with an Event that is updated for as long as the evidence continues. The CLI reads that
 * Event, so a user needs no permission outside the lock's namespace to see the problem.
 */
import type { EventContent } from '../../../../kube-client/event.ts';
import type { Decision } from '../../../../core/decision.ts';
import { requesterPodOf } from '../../../../core/holder/identity.ts';
import { describeLock, type LockRef, type LockState, type LockWrite } from '../../../../core/lock.ts';
import { lockWarning } from '../../../../webhook/log/lock-warning.ts';
import { lockRecordOf } from '../../../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../../../core/memory/stored.ts';
import type { LockWriteEvent } from '../../../../history/event.ts';
import { nextHistory } from '../../../../history/history.ts';
import type { LeadershipTerm } from '../../../../history/term.ts';
import {
  sharingAnnotation,
  lockRecordIfRenewal,
  SharedIdentityDetector,
  sharedIdentityReason,
  sharedIdentityRemedy,
  sharingAgeMaxMs,
  provenSharing,
  type SharedIdentityEvidence,
} from '../../../../symptoms/shared-identity.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../../webhook/replica/context.ts';
import { trackedLockOf, type TrackedLock } from '../tracked-lock.ts';
import { inlineStep } from '../../../../text/print/advice.ts';

/** LIMIT: each Event costs two requests a minute. Further locks are reported once these have been fixed. */
const reportedMax = 100;

interface Report {
  readonly event: EventContent;
  readonly isProven: boolean;
  seenAt: number;
}

interface Options extends PickDependencies<'clock' | 'logger' | 'memories' | 'metrics'> {
  readonly events: KubernetesEventSink;
}

export class SharedIdentityReporter {
  readonly #options: Options;
  readonly #reports = new Map<string, Report>();

  constructor(options: Options) {
    this.#options = options;
    options.metrics.registry
      .computed(
        'lockwarden_shared_identity_locks',
        'Locks that several processes seemed to renew under one identity in the last minute.',
      )
      .follow(() => this.#current().size);
  }

  /** Checks a watched write. Locks that elect nobody are skipped. */
  stored(tracked: TrackedLock, before: ObservedStoredLock, after: ObservedStoredLock): void {
    if (tracked.term === null) return;
    const at = this.#options.clock.monotonicMs();
    const sign = (tracked.sharing ??= new SharedIdentityDetector()).stored(before.state, after.state, at);
    if (sign !== null) this.#report(tracked.lock, after.state, sign);
  }

  /** Checks an allowed write. A pod that is rejected does not lead. */
  decided(write: LockWrite, { outcome }: Decision): void {
    const { lock, after, dryRun } = write;
    const event = outcome === 'Deny' || dryRun ? null : renewalIn(write, this.#options.clock.monotonicMs());
    const tracked = event && trackedLockOf(this.#options.memories.entryOf(lock));
    if (event === null || after === null || tracked?.term == null) return;
    tracked.allowedRenewals = nextHistory(tracked.allowedRenewals, event);
    for (const { how, from, to } of tracked.allowedRenewals.changes)
      if (how === 'shared')
        this.#report(lock, after, provenSharing(to.record?.holder ?? '', podNameOf(from), podNameOf(to)));
  }

  #current(): ReadonlyMap<string, Report> {
    const now = this.#options.clock.monotonicMs();
    for (const [lock, { seenAt }] of this.#reports)
      if (now - seenAt >= sharingAgeMaxMs) this.#reports.delete(lock);
    return this.#reports;
  }

  #report(ref: LockRef, state: LockState, sign: SharedIdentityEvidence): void {
    const { clock, logger } = this.#options;
    const lock = describeLock(ref);
    let report = this.#current().get(lock);
    if (report === undefined && this.#reports.size >= reportedMax) return;
    if (report === undefined || (sign.isProven && !report.isProven)) {
      const remedy = `${sharedIdentityRemedy} ${inlineStep`lockwarden locks -n ${ref.namespace}`} prints a policy that leaves one leader, if there is one for this lock.`;
      report = { event: eventAbout(ref, state, sign, remedy), isProven: sign.isProven, seenAt: 0 };
      this.#reports.set(lock, report);
      logger.warn({ lock, reason: sign.message, isProven: sign.isProven, remedy }, 'shared identity');
    }
    report.seenAt = clock.monotonicMs();
    this.#options.events.record(report.event);
  }
}

/**
 * Converts an admission request to a write for the history; null unless it is a renewal by a pod. `isNext` is false because other replicas
 * may have admitted renewals in between.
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
 * Builds the Event about a shared identity. Within one term, all replicas derive the same name, and so update one Event. Its text cannot
 * change, so proof of a suspicion gets a new one.
 */
function eventAbout(
  lock: LockRef,
  state: LockState,
  sign: SharedIdentityEvidence,
  remedy: string,
): EventContent {
  const { holder, transitions } = lockRecordOf(state) ?? {};
  const key = JSON.stringify([sharedIdentityReason, state.uid, holder, transitions, sign.isProven]);
  return {
    ...lockWarning(lock, state.uid, key),
    reason: sharedIdentityReason,
    action: 'Renew',
    note: `${sign.message}. ${remedy}`,
    annotations: { [sharingAnnotation]: sign.message },
  };
}
