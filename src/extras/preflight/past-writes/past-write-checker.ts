/**
 * The engine of `preflight` and `replay`. It checks past writes to locks, from a watch or an audit log, with the webhook's own code. It has
 * no clock and does no I/O: all times come from the writes.
 *
 * INVARIANT: every checked write really happened, even if lockwarden would have rejected it. So later writes are checked against the state
 * that lockwarden would have with `enforcement: Audit`.
 */
import { decide } from '../../../core/decide.ts';
import type { Decision } from '../../../core/decision.ts';
import type { DecisionFacts } from '../../../core/facts.ts';
import { withReleasersGroup } from '../../../core/holder/identity.ts';
import { lockKindApiInfo, type LockRef, type LockWrite } from '../../../core/lock.ts';
import { strictProfile } from '../../../core/reasons.ts';
import { overrideSettings, type Settings } from '../../../core/settings.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import { lockWriteKindOf } from '../../../core/transition.ts';
import { mayBeLock } from '../../../core/locks/registry.ts';
import { builtInSettings } from '../../../policy/built-in.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { matchingWebhooks, webhooksForPolicies } from '../../../inspect/admission/webhooks.ts';
import { printable } from '../../../text/print/text.ts';
import { buildRejectionRecord, replayReplicaName } from '../../../webhook/log/record.ts';
import type { AuditedWrite } from '../../audit-logs/audit-event.ts';
import { LockHistoryStore } from '../../../inspect/locks/lock-store.ts';
import { PastViolationRecords } from './past-records.ts';
import {
  nextOnTimeRenewal,
  isRenewerKnown,
  onTimeRenewalOf,
  type OnTimeRenewal,
} from '../../../inspect/locks/routine.ts';
import {
  isOutOfOrder,
  asAdmissionWrite,
  stateAfterWrite,
  stateBeforeWrite,
  type LockStateChange,
  type ObservedLockWrite,
} from '../../../inspect/locks/seen-write.ts';
import { dryRunHolderIdentity } from '../../../core/names/canary.ts';
import { specOf } from '../../../core/locks/fields.ts';
import { stampedEntry } from '../../../history/watched-write.ts';
import type { DecisionInputs } from '../../../core/memory/missing.ts';

export interface PastWriteCheckerOptions {
  readonly store: PolicyStore;
  readonly ownNamespace: string;
  /** The namespace whose locks are checked. Null means all. */
  readonly namespace: string | null;
  /** Saves time: collects no statistics, which only `preflight` needs, and skips the rules for repeated on-time renewals. */
  readonly onlyViolations?: boolean;
  readonly locksMax?: number;
  readonly recordsMax?: number;
}

/** LIMIT: testing a renewal against the `matchConditions` takes milliseconds, and those of one lock are all alike. */
const sampledRenewalsMax = 16;
/** LIMIT: a lock takes about 8 KiB. 5,000 nodes have 5,000 Leases, and far fewer elections. */
const locksMaxDefault = 20_000;
/** LIMIT: a record takes about 2 KiB. Nobody reads more. */
const recordsMaxDefault = 10_000;
/** LIMIT: enough for a program's name, version and platform. */
const agentMax = 256;

const auditAll = Object.fromEntries(
  Object.keys(strictProfile).map((reason) => [reason, 'Audit']),
) as Settings['enforcement'];

/** The settings that turn off the rules about who may write. A watch does not show the user, so every watched write would break them. */
const anyRequester: Partial<Settings> = {
  deletion: 'Tombstone',
  candidates: { usernames: null, holder: 'Any', holderCondition: null },
  conditions: [],
};

interface CheckedWrite extends DecisionInputs {
  readonly change: LockStateChange;
  readonly shows: ObservedLockWrite['shows'];
  readonly isPlain: boolean;
}

export class PastWriteChecker {
  readonly options: PastWriteCheckerOptions;
  readonly locks: LockHistoryStore;
  readonly records: PastViolationRecords;
  readonly counts = {
    /** The writes to locks, whether or not they could be checked. */
    writes: 0,
    /** The writes outside the namespace that the user asked for. */
    elsewhere: 0,
    /** The checked writes, including ordinary renewals and dry runs. */
    judged: 0,
    dryRuns: 0,
    /** The checked writes whose object had no managedFields. */
    withoutStamps: 0,
    /** The checked writes of which the log has only the request body. */
    sentOnly: 0,
    /** How often the webhook would have asked whether the holder's pod still ran. */
    podLookups: 0,
  };
  /**
   * How many writes were not checked, by reason.
   * - `firstSeen`: the state before a lock's first write is unknown.
   * - `gap`: the write before it is missing.
   * - `late`: a newer state was seen first.
   * - `unguarded`: the lock is excluded.
   */
  readonly notJudged = { firstSeen: 0, gap: 0, late: 0, unguarded: 0 };
  /** The first and the last write, in Unix milliseconds. */
  readonly span: { from: number | null; to: number | null } = { from: null, to: null };
  /** Whether a Lease in the chosen namespace was logged without its object. Other kinds do not count, because few of them are locks. */
  hasUnseenLeases = false;
  readonly #webhooks: ReturnType<typeof webhooksForPolicies>;

  constructor(options: PastWriteCheckerOptions) {
    this.options = options;
    this.locks = new LockHistoryStore(options.locksMax ?? locksMaxDefault, {
      hasTerms: options.onlyViolations !== true,
    });
    this.records = new PastViolationRecords(options.recordsMax ?? recordsMaxDefault);
    this.#webhooks = webhooksForPolicies(options.store, options.ownNamespace);
  }

  /** Checks a write from an audit log, whose timestamp also serves as a reading of the API server's clock. */
  logged(write: AuditedWrite): void {
    if (write.shows !== 'nothing') {
      const at = write.arrivedAt;
      this.locks.addClockSample({ sentAt: at, receivedAt: at, dateMs: Math.floor(at / 1_000) * 1_000 });
      this.wrote(write);
    } else if (write.lock !== null) {
      const { kind, namespace } = write.lock;
      this.hasUnseenLeases ||= kind === 'Lease' && namespace === (this.options.namespace ?? namespace);
      this.locks.missedWrite(write.lock);
    }
  }

  /** Checks a write, and records it in its lock's history. Writes should come in the order in which they were stored. */
  wrote(seen: ObservedLockWrite): void {
    const { lock, object, shows, request } = seen;
    // `suspend` and `resume` test the webhook with these deliberate thefts.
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

    const result = this.#judgeAndStore(seen, known, followed?.lastOnTimeRenewal ?? null);
    if (result === 'judged') return;
    this.notJudged[result] += 1;
    const history = this.locks.get(lock);
    if (history !== null && result !== 'unguarded') history.verdicts.unjudged += 1;
  }

  #judgeAndStore(
    seen: ObservedLockWrite,
    known: LockStateChange['before'],
    lastRenewal: OnTimeRenewal | null,
  ): 'judged' | keyof PastWriteChecker['notJudged'] {
    const { lock, operation, request, arrivedAt } = seen;
    const { store } = this.options;
    if (isOutOfOrder(seen, known)) return store.effectiveFor(lock)?.settings == null ? 'unguarded' : 'late';
    const isStored = request?.dryRun !== true;
    // The lock's deletion was missed.
    if (isStored && operation === 'CREATE' && known !== null) this.locks.vanished(lock, arrivedAt);
    const before = stateBeforeWrite(seen, known);
    const after = stateAfterWrite(seen, known);
    const isAccepted =
      before !== 'unknown' && this.#acceptRepeatedRenewal(seen, { before, after }, lastRenewal);
    if (isAccepted) return 'judged';
    const settings = store.effectiveFor(lock)?.settings ?? null;
    if (settings !== null && before !== 'unknown') {
      const applied = request === null ? overrideSettings(settings, anyRequester) : settings;
      this.#judge(seen, { before, after }, applied);
    }
    if (isStored) this.locks.wrote(seen, after);
    if (settings === null) return 'unguarded';
    if (before !== 'unknown') return 'judged';
    return known === null ? 'firstSeen' : 'gap';
  }

  /** The fast path for a further on-time renewal by the same client. Returns false for any other write. */
  #acceptRepeatedRenewal(
    seen: ObservedLockWrite,
    change: LockStateChange,
    earlier: OnTimeRenewal | null,
  ): boolean {
    const renewal = nextOnTimeRenewal(earlier, seen, change);
    if (renewal === null) return false;
    const history = this.locks.open(seen.lock);
    const { effect, state } = renewal;
    const since = { min: seen.arrivedAt, max: seen.storedAt };
    const isRenewed = history.lastRenewalOfKnownPod === earlier && history.entry.renew(state, since);
    if (isRenewed) history.lastRenewalOfKnownPod = renewal;
    else {
      const { after } = history.entry.apply(
        { kind: 'admitted', effect, at: seen.arrivedAt },
        { kind: 'shown', state, source: 'watch', at: seen.storedAt, serverNow: null },
      );
      history.lastRenewalOfKnownPod = isRenewerKnown(after, renewal) ? renewal : null;
    }
    history.last = change.after;
    history.lastOnTimeRenewal = renewal;
    this.counts.judged += 1;
    return true;
  }

  #judge(seen: ObservedLockWrite, change: LockStateChange, settings: Settings): void {
    const history = this.locks.open(seen.lock);
    const sent = asAdmissionWrite(seen, change);
    const write = isOfReplica(seen, this.options.ownNamespace) ? withReleasersGroup(sent) : sent;
    const facts = this.locks.factsFor(write, seen.arrivedAt);
    const decision = decideAfterwards(write, facts, settings);
    const isNotable = decision.violations.length > 0 || decision.question !== null;
    const isPlain = isNotable && this.#isPlainRenewal(write, change);
    const isRejected = decision.outcome === 'Deny' && !isPlain;
    this.#count(seen, write);

    // Later decisions depend on which pod holds the lock, so remember the sender, as the webhook does.
    if (seen.request !== null) {
      const { effect } = isRejected
        ? decideAfterwards(write, facts, { ...settings, enforcement: auditAll })
        : decision;
      if (effect !== null) history.entry.apply({ kind: 'admitted', effect, at: seen.arrivedAt });
      if (!isRejected) history.writers.addAllowed(write, decision);
    }
    if (this.options.onlyViolations === true)
      history.lastOnTimeRenewal = onTimeRenewalOf(seen, change, decision);
    else this.#countForPreflight({ write, change, facts, settings, shows: seen.shows, isPlain }, decision);
    if (isPlain) return;
    if (decision.question !== null) this.counts.podLookups += 1;
    if (decision.violations.length > 0) this.#recordViolations(seen, write, decision);
  }

  /** Counts whether the Strict profile or the defaults would have rejected a write, and whether a renewal would reach the webhook. */
  #countForPreflight(
    { write, change, facts, settings, shows, isPlain }: CheckedWrite,
    decision: Decision,
  ): void {
    const { verdicts } = this.locks.open(write.lock);
    // Only the stored object has the managedFields that the `matchConditions` read.
    const isSample = decision.transition === 'renew' && !write.dryRun && shows === 'stored';
    if (isSample && verdicts.calls.renewals < sampledRenewalsMax) {
      verdicts.calls.renewals += 1;
      if (this.#reachesWebhook(write.lock, change)) verdicts.calls.asked += 1;
    }
    // Even plain renewals count, because a policy may turn on `inspectRenewals`, and Strict is recommended only if it would reject nothing.
    if (
      decision.outcome !== 'Deny' &&
      decide(write, facts, { ...settings, enforcement: strictProfile }).outcome === 'Deny'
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
    const { verdicts, writers } = this.locks.open(lock);
    verdicts.add(decision, describeWriter(request, manager), at, user);
    const { auditId = '', agent = '' } = request ?? {};
    const review = { reviewUid: auditId, instance: replayReplicaName, atMs: Math.floor(arrivedAt) };
    const record = buildRejectionRecord(write, decision, review);
    if (record === null) return;
    if (!this.options.onlyViolations) writers.addViolation({ ...record, requester: user ?? '' }, decision);
    this.records.add({ ...record, agent: printable(agent, agentMax), manager: printable(manager, agentMax) });
  }

  /** Whether a write is a renewal that the `matchConditions` keep from lockwarden, so that no violation is reported for it. */
  #isPlainRenewal(write: LockWrite, change: LockStateChange): boolean {
    const { lock, before, after } = write;
    if (before === null || after === null || !['renew', 'unchanged'].includes(lockWriteKindOf(write)))
      return false;
    if (after.stamps.count > 0) return !this.#reachesWebhook(lock, change);
    // Without managedFields, the `matchConditions` cannot be evaluated.
    const previous = lockRecordOf(before);
    const next = lockRecordOf(after);
    const from = previous?.renewTime?.at ?? null;
    const to = next?.renewTime?.at ?? null;
    return from !== null && to !== null && to >= from && previous?.leaseDurationMs === next?.leaseDurationMs;
  }

  /**
   * Whether an API server would send this update to the webhook.
   *
   * LIMIT: this takes milliseconds, so call it only if the result matters.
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
 * Decides on a past write. It assumes that the holder's pod ran, so that every write which might have been rejected is found. `question`
 * then marks that assumption.
 */
function decideAfterwards(write: LockWrite, facts: DecisionFacts, settings: Settings): Decision {
  const decision = decide(write, facts, settings);
  if (decision.question === null) return decision;
  const holderPods = { ...facts.holderPods, holderProcess: 'running' } as const;
  return { ...decide(write, { ...facts, holderPods }, settings), question: decision.question };
}

/**
 * Whether a replica has sent the write: the webhook allows a replica's early releases. Any ServiceAccount in lockwarden's namespace counts,
 * because the name is configurable.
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

/** The field manager of a write. Empty if managedFields do not show it. */
function managerOf({ before, after }: LockWrite): string {
  return after === null ? '' : (stampedEntry(before, after)?.manager ?? '');
}
