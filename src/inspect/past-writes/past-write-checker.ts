/**
 * The engine of `lockwarden preflight` and `lockwarden replay`. It checks past writes to locks, from a watch or an audit log, with the same
 * code that the webhook uses to decide and to remember locks. It has no clock and does no I/O: all times come from the writes.
 *
 * INVARIANT: every checked write really happened, even if lockwarden would have rejected it. So such a write still updates the lock's
 * state, and later writes are checked against the state that lockwarden would have with `enforcement: Audit`.
 */
import { decide } from '../../core/decide.ts';
import type { Decision } from '../../core/decision.ts';
import type { DecisionFacts } from '../../core/facts.ts';
import { withForcedReleaseUserGroup } from '../../core/identity.ts';
import { lockKindApiInfo, type LockRef, type LockWrite } from '../../core/lock.ts';
import { strictEnforcementProfile } from '../../core/reasons.ts';
import { overrideSettingsAndFloors, type Settings } from '../../core/settings.ts';
import { lockRecordOf, managedFieldsEntryOfWrite } from '../../core/stamps.ts';
import { lockWriteKindOf } from '../../core/transition.ts';
import { mayBeLock } from '../../core/locks/registry.ts';
import { builtInSettings } from '../../policy/built-in.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { matchingWebhooks, webhooksForPolicies } from '../admission/webhooks.ts';
import { printable } from '../../text/print/text.ts';
import { buildRejectionRecord } from '../../webhook/log/record.ts';
import type { AuditLoggedLockWrite } from '../audit-logs/audit-event.ts';
import { LockHistoryStore } from '../locks/lock-store.ts';
import { PastViolationRecords, replicaNameInReplayRecords } from './past-records.ts';
import {
  nextOnTimeRenewalBySameWriter,
  isRenewingPodAlreadyKnown,
  onTimeRenewalWithoutViolation,
  type OnTimeRenewal,
} from '../locks/routine.ts';
import {
  isWriteOlderThanKnownState,
  lockWriteAsWebhookWouldSee,
  lockStateAfterWrite,
  lockStateBeforeWrite,
  type LockStateChange,
  type ObservedLockWrite,
} from '../locks/seen-write.ts';
import { dryRunHolderIdentity } from '../../core/canary.ts';
import { specOf } from '../../core/locks/fields.ts';

export interface PastWriteCheckerOptions {
  /** The policies against which the writes are checked, and the namespace labels by which those policies select locks. */
  readonly store: PolicyStore;
  readonly ownNamespace: string;
  /** The only namespace whose writes are checked. Null means all namespaces. */
  readonly namespace: string | null;
  /**
   * Whether to save time by collecting no statistics, which only `preflight` needs, and by not checking a client's repeated on-time
   * renewals against the rules. False by default.
   */
  readonly onlyViolations?: boolean;
  readonly locksMax?: number;
  readonly recordsMax?: number;
}

/**
 * LIMIT: only this many renewals of each lock are tested against the webhook's `matchConditions`, because each test takes milliseconds, and
 * the renewals of one lock are all alike.
 */
const sampledRenewalsMax = 16;
/** LIMIT: by default this many locks are tracked, at about 8 KiB each. 5,000 nodes have 5,000 Leases, and far fewer elections. */
const locksMaxDefault = 20_000;
/** LIMIT: by default at most this many distinct rule violations are kept for the report, at about 2 KiB each. Nobody reads more. */
const recordsMaxDefault = 10_000;
/** LIMIT: user agents and field managers are cut to this length, which is enough for a program's name, version and platform. */
const agentMax = 256;

const auditAll = Object.fromEntries(
  Object.keys(strictEnforcementProfile).map((reason) => [reason, 'Audit']),
) as Settings['enforcement'];

/** Turns off the rules about who may write a lock. A watch does not show the user, so every watched write would violate them. */
const anyRequester: Partial<Settings> = {
  deletion: 'Tombstone',
  candidates: { usernames: null, holder: 'Any', holderCondition: null },
  conditions: [],
};

interface Case {
  readonly write: LockWrite;
  readonly change: LockStateChange;
  readonly facts: DecisionFacts;
  readonly settings: Settings;
}

export class PastWriteChecker {
  readonly options: PastWriteCheckerOptions;
  readonly locks: LockHistoryStore;
  readonly records: PastViolationRecords;
  readonly counts = {
    /** The number of writes to locks that were seen, whether or not they could be checked. */
    writes: 0,
    /** The number of writes to locks that were ignored, because they are outside the namespace that the user asked for. */
    elsewhere: 0,
    /** The number of writes that were checked against the policies, including ordinary renewals and dry runs. */
    judged: 0,
    dryRuns: 0,
    /** The number of checked writes whose object had no managedFields in the audit log. */
    withoutStamps: 0,
    /** The number of checked writes for which the audit log has only the request body, and not the stored object. */
    sentOnly: 0,
    /** The number of writes for which the webhook would have looked up whether the holder's pod was still running. */
    podLookups: 0,
  };
  /**
   * The number of writes that could not be checked, by reason.
   * - `firstSeen`: it is the first write seen for its lock, so the state before it is unknown.
   * - `gap`: the write before it is missing.
   * - `late`: a newer state of the lock was seen first.
   * - `unguarded`: lockwarden excludes the lock from its checks.
   */
  readonly notJudged = { firstSeen: 0, gap: 0, late: 0, unguarded: 0 };
  /** The times of the first and the last write to a lock, in Unix milliseconds. Null before the first write. */
  readonly span: { from: number | null; to: number | null } = { from: null, to: null };
  readonly #webhooks: ReturnType<typeof webhooksForPolicies>;

  constructor(options: PastWriteCheckerOptions) {
    this.options = options;
    this.locks = new LockHistoryStore(options.locksMax ?? locksMaxDefault, options.onlyViolations !== true);
    this.records = new PastViolationRecords(options.recordsMax ?? recordsMaxDefault);
    this.#webhooks = webhooksForPolicies(options.store, options.ownNamespace);
  }

  /** Checks a write to a lock from an audit log. The event's timestamp also serves as a reading of the API server's clock. */
  logged(write: AuditLoggedLockWrite): void {
    if (write.shows !== 'nothing') {
      const at = write.arrivedAt;
      this.locks.addClockSample({ sentAt: at, receivedAt: at, dateMs: Math.floor(at / 1_000) * 1_000 });
      this.wrote(write);
    } else if (write.lock !== null) this.locks.missedWrite(write.lock);
  }

  /** Checks a write to a lock, and updates the lock's history. Writes should come in the order in which they were stored. */
  wrote(seen: ObservedLockWrite): void {
    const { lock, object, shows, request } = seen;
    // The dry-run thefts with which `lockwarden suspend` and `resume` test the webhook are ignored, because they are deliberate.
    if (request?.dryRun === true && specOf(object).holderIdentity === dryRunHolderIdentity) return;
    const followed = this.locks.get(lock);
    const known = followed?.last ?? null;
    const objects = shows === 'deleted' && object !== null ? [object] : [object, known?.object];
    if (!objects.some((each) => mayBeLock(lock.kind, each))) return;
    const { namespace } = this.options;
    if (namespace !== null && namespace !== lock.namespace) {
      this.counts.elsewhere += 1;
      return;
    }
    this.counts.writes += 1;
    this.span.from = Math.min(this.span.from ?? Infinity, seen.arrivedAt);
    this.span.to = Math.max(this.span.to ?? -Infinity, seen.storedAt);

    const result = this.#judgeAndStore(seen, known, followed?.routine ?? null);
    if (result === 'judged') return;
    this.notJudged[result] += 1;
    const history = this.locks.get(lock);
    if (history !== null && result !== 'unguarded') history.verdicts.unjudged += 1;
  }

  #judgeAndStore(
    seen: ObservedLockWrite,
    known: LockStateChange['before'],
    routine: OnTimeRenewal | null,
  ): 'judged' | keyof PastWriteChecker['notJudged'] {
    const { lock, operation, request, arrivedAt } = seen;
    const { store } = this.options;
    if (isWriteOlderThanKnownState(seen, known))
      return store.effectiveFor(lock)?.settings == null ? 'unguarded' : 'late';
    const isStored = request?.dryRun !== true;
    // If a lock that is believed to exist is created again, the watch or the audit log has missed its deletion.
    if (isStored && operation === 'CREATE' && known !== null) this.locks.vanished(lock, arrivedAt);
    const before = lockStateBeforeWrite(seen, known);
    const after = lockStateAfterWrite(seen, known);
    if (before !== 'unknown' && this.#takeRoutine(seen, { before, after }, routine)) return 'judged';
    const settings = store.effectiveFor(lock)?.settings ?? null;
    if (settings !== null && before !== 'unknown')
      this.#judge(
        seen,
        { before, after },
        request === null ? overrideSettingsAndFloors(settings, anyRequester) : settings,
      );
    if (isStored) this.locks.wrote(seen, after);
    if (settings === null) return 'unguarded';
    if (before !== 'unknown') return 'judged';
    return known === null ? 'firstSeen' : 'gap';
  }

  /** The fast path for a further on-time renewal by the same client, which skips the rules. Returns false for any other write. */
  #takeRoutine(seen: ObservedLockWrite, change: LockStateChange, earlier: OnTimeRenewal | null): boolean {
    const routine = nextOnTimeRenewalBySameWriter(earlier, seen, change);
    if (routine === null) return false;
    const history = this.locks.open(seen.lock);
    const { effect, state } = routine;
    const since = { min: seen.arrivedAt, max: seen.storedAt };
    if (history.settled === earlier && history.entry.renew(state, since)) history.settled = routine;
    else {
      const { after } = history.entry.apply(
        { kind: 'admitted', effect, at: seen.arrivedAt },
        { kind: 'shown', state, source: 'watch', at: seen.storedAt, serverNow: null },
      );
      history.settled = isRenewingPodAlreadyKnown(after, routine) ? routine : null;
    }
    history.last = change.after;
    history.routine = routine;
    this.counts.judged += 1;
    return true;
  }

  #judge(seen: ObservedLockWrite, change: LockStateChange, settings: Settings): void {
    const history = this.locks.open(seen.lock);
    const sent = lockWriteAsWebhookWouldSee(seen, change);
    const write = isOfReplica(seen, this.options.ownNamespace) ? withForcedReleaseUserGroup(sent) : sent;
    const facts = this.locks.factsFor(write, seen.arrivedAt);
    const decision = decideAfterwards(write, facts, settings);
    const isDenied = decision.outcome === 'Deny';
    const isNotable = decision.violations.length > 0 || decision.question !== null;
    const isPlain = isNotable && this.#isPlainRenewal(write, change);
    this.#count(seen, write);

    // The sender of the write is remembered, as in the webhook, because later decisions depend on which pod holds the lock.
    if (seen.request !== null) {
      const { effect } =
        isDenied && !isPlain
          ? decideAfterwards(write, facts, { ...settings, enforcement: auditAll })
          : decision;
      if (effect !== null) history.entry.apply({ kind: 'admitted', effect, at: seen.arrivedAt });
    }
    if (this.options.onlyViolations === true)
      history.routine = onTimeRenewalWithoutViolation(seen, change, decision);
    else this.#compare({ write, change, facts, settings }, decision, isPlain);
    if (isPlain) return;
    if (decision.question !== null) this.counts.podLookups += 1;
    if (decision.violations.length > 0) this.#recordViolations(seen, write, decision);
  }

  /** Counts whether the Strict profile or the defaults would have rejected a write, and whether a renewal would reach the webhook. */
  #compare({ write, change, facts, settings }: Case, decision: Decision, isPlain: boolean): void {
    const { verdicts } = this.locks.open(write.lock);
    if (decision.transition === 'renew' && !write.dryRun && verdicts.calls.renewals < sampledRenewalsMax) {
      verdicts.calls.renewals += 1;
      if (this.#reachesWebhook(write.lock, change)) verdicts.calls.asked += 1;
    }
    // Even renewals that normally never reach the webhook are tested against the Strict profile. A policy may turn on `inspectRenewals`,
    // and Strict is recommended only if it would reject nothing.
    if (
      decision.outcome !== 'Deny' &&
      decide(write, facts, { ...settings, enforcement: strictEnforcementProfile }).outcome === 'Deny'
    )
      verdicts.deniedByStrict += 1;
    const defaults = isPlain ? null : builtInSettings(write.lock, this.options.ownNamespace);
    if (defaults !== null && decideAfterwards(write, facts, defaults).outcome === 'Deny')
      verdicts.deniedByDefaults += 1;
  }

  #count({ shows }: ObservedLockWrite, { dryRun, after }: LockWrite): void {
    this.counts.judged += 1;
    if (dryRun) this.counts.dryRuns += 1;
    if (shows === 'sent' || shows === 'patch') this.counts.sentOnly += 1;
    else if (after?.stamps.count === 0) this.counts.withoutStamps += 1;
  }

  #recordViolations(
    { lock, request, arrivedAt }: ObservedLockWrite,
    write: LockWrite,
    decision: Decision,
  ): void {
    const manager = managerOf(write);
    const at = new Date(this.locks.serverTimeAt(arrivedAt)?.min ?? 0).toISOString();
    const user = request?.requester.username ?? null;
    this.locks.open(lock).verdicts.add(decision, describeWriter(request, manager), at, user);
    const { auditId = '', agent = '' } = request ?? {};
    const review = { reviewUid: auditId, instance: replicaNameInReplayRecords, atMs: Math.floor(arrivedAt) };
    const record = buildRejectionRecord(write, decision, review);
    if (record === null) return;
    this.records.add({ ...record, agent: printable(agent, agentMax), manager: printable(manager, agentMax) });
  }

  /**
   * Whether a write is an ordinary renewal that the webhook's `matchConditions` filter out. lockwarden would not see such a write, so no
   * violation is reported for it.
   */
  #isPlainRenewal(write: LockWrite, change: LockStateChange): boolean {
    const { lock, before, after } = write;
    if (before === null || after === null || !['renew', 'unchanged'].includes(lockWriteKindOf(write)))
      return false;
    if (after.stamps.count > 0) return !this.#reachesWebhook(lock, change);
    // Without managedFields in the audit log, the webhook's `matchConditions` cannot be evaluated. A renewal then counts as filtered out if
    // its `renewTime` does not go back and its lease duration stays the same.
    const [previous, next] = [lockRecordOf(before), lockRecordOf(after)];
    const [from, to] = [previous?.renewTime?.at ?? null, next?.renewTime?.at ?? null];
    return from !== null && to !== null && to >= from && previous?.leaseDurationMs === next?.leaseDurationMs;
  }

  /**
   * Whether the API server would send an update of a lock to the webhook, according to the webhook's `matchConditions`.
   * LIMIT: evaluating the conditions takes milliseconds, so call this method only if the result matters.
   */
  #reachesWebhook({ kind, namespace, name }: LockRef, { before, after }: LockStateChange): boolean {
    const { group, version, resource } = lockKindApiInfo[kind];
    const request = {
      operation: 'UPDATE',
      resource: { group, version, resource },
      namespace,
      name,
      object: after?.object ?? null,
      oldObject: before?.object ?? null,
      dryRun: false,
    };
    return matchingWebhooks(this.#webhooks, request, this.options.store.labelsOf(namespace)).length > 0;
  }
}

/**
 * Returns the decision that the webhook would have made about a past write. If that depends on whether the holder's pod was running, the
 * pod is assumed to have run, so that every write which might have been rejected is found. The decision's `question` field then marks that
 * assumption.
 */
function decideAfterwards(write: LockWrite, facts: DecisionFacts, settings: Settings): Decision {
  const decision = decide(write, facts, settings);
  if (decision.question === null) return decision;
  const bindings = { ...facts.bindings, holderProcess: 'running' } as const;
  return { ...decide(write, { ...facts, bindings }, settings), question: decision.question };
}

/**
 * Whether a write came from a lockwarden replica, which releases a lock early if a policy asks for that. The webhook allows such writes.
 * Any ServiceAccount in lockwarden's namespace is accepted as lockwarden's, because the name is configurable.
 */
function isOfReplica({ request }: ObservedLockWrite, ownNamespace: string): boolean {
  return (
    request?.agent === 'lockwarden' &&
    request.requester.username.startsWith(`system:serviceaccount:${ownNamespace}:`)
  );
}

function describeWriter(request: ObservedLockWrite['request'], manager: string): string {
  if (request === null) return manager === '' ? 'unknown' : `field manager ${manager}`;
  const { username, pod } = request.requester;
  return pod === null ? username : `${username} (pod ${pod.name})`;
}

/** The field manager that made a write; empty if managedFields do not show it. */
function managerOf({ before, after }: LockWrite): string {
  if (after === null) return '';
  const written = managedFieldsEntryOfWrite(before, after);
  if (written !== null) return written.manager;
  const known = new Map(before?.stamps.entries.map((entry) => [entry.key, entry.at]));
  return after.stamps.entries.findLast(({ key, at }) => known.get(key) !== at)?.manager ?? '';
}
