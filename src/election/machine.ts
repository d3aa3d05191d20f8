/**
 * Leader election as a pure state machine, which maps a state and an event to the next state and a list of effects.
 *
 * The state machine has no clock, timer or API client: times and random numbers arrive with the events. Tests can therefore describe an
 * election step by step in a table, and simulate thousands of elections in a second.
 */
import type { MonotonicMs } from '../core/time/time.ts';
import { formatMicroTime } from '../core/locks/recorded-time.ts';
import { isSameLeaseRecord, type LeaseRecord, type StoredLease } from './record.ts';
import {
  certainLeftMs,
  isObservedLive,
  hasLeadershipExpired,
  elapsedUpperBoundMs,
  type StateMachineEffect,
  type StateMachineEvent,
  type ClockReading,
  type ElectionPhase,
  type PendingRequest,
  type ElectionState,
  type TermState,
} from './state.ts';
import { jitterFactor, type StateMachineConfig } from './timing.ts';

interface Step {
  readonly state: ElectionState;
  readonly effects: readonly StateMachineEffect[];
}

/** Computes the next state and the effects of one event. Any event is accepted in any state. */
export function stepElection(
  rules: StateMachineConfig,
  before: ElectionState,
  event: StateMachineEvent,
): Step {
  const lost = hasLeadershipExpired(rules, before, event.at);
  const first: Step = lost ? loseLeadership(before) : { state: before, effects: [] };
  const then = handleEvent(rules, first.state, event);
  const { state, effects: reports } = reportHolder(then.state);
  const wake: StateMachineEffect = { type: 'wake', afterMs: wakeAfterMs(rules, state, event.at) };
  return { state, effects: [...first.effects, ...reports, ...then.effects, wake] };
}

function handleEvent(rules: StateMachineConfig, state: ElectionState, event: StateMachineEvent): Step {
  switch (event.type) {
    case 'started':
      return attempt(rules, state, event.at);
    case 'woke':
      return onTimer(rules, state, event);
    case 'stopped':
      return stop(state);
    case 'doubted':
      return renewEarly(rules, state, event.at);
    case 'concluded':
      return releaseOrFinish(rules, state, event.at);
    case 'read':
    case 'written':
    case 'failed':
      // Any other response is a late one to a cancelled request.
      return state.request?.id === event.id
        ? onResponse(rules, state, state.request, event)
        : { state, effects: [] };
  }
}

function onTimer(rules: StateMachineConfig, state: ElectionState, event: StateMachineEvent): Step {
  const { request, phase } = state;
  const now = event.at.monotonicMs;
  if (phase.name === 'releasing' && now >= phase.until) return finish(state);
  if (request !== null) {
    if (now < request.until) return { state, effects: [] };
    const { state: next, effects } = onFailure(rules, state, request, { ...event, conflict: false });
    return { state: next, effects: [{ type: 'cancel' }, ...effects] };
  }
  const tries = phase.name === 'acquiring' || phase.name === 'leading';
  return tries && now >= state.tryAt ? attempt(rules, state, event.at) : { state, effects: [] };
}

function stop(state: ElectionState): Step {
  const { phase } = state;
  if (phase.name === 'acquiring') return endCandidacy(state, 'stopped');
  if (phase.name !== 'leading' || phase.closing) return { state, effects: [] };
  // A leader that is stopping goes on renewing, because the lease must not expire before its work has finished.
  return {
    state: { ...state, phase: { ...phase, closing: true } },
    effects: [{ type: 'end', why: 'stopped' }],
  };
}

function renewEarly(rules: StateMachineConfig, state: ElectionState, at: ClockReading): Step {
  const { phase, request } = state;
  const mayAct = phase.name === 'leading' && !phase.closing;
  // After one early renewal, allow no other until leadership is guaranteed again. Otherwise a wall clock that keeps jumping would cause a
  // flood of requests.
  if (!mayAct || phase.hurried || request !== null || certainLeftMs(rules, state, at) > 0) {
    return { state, effects: [] };
  }
  return attempt(rules, { ...state, phase: { ...phase, hurried: true } }, at);
}

function releaseOrFinish(rules: StateMachineConfig, state: ElectionState, at: ClockReading): Step {
  const { phase } = state;
  const isClosing = phase.name === 'leading' && phase.closing;
  if (phase.name !== 'ended' && !isClosing) return { state, effects: [] };
  if (!rules.releases || !state.mayHold) return finish(state);
  const until = (at.monotonicMs + rules.renewDeadlineMs) as MonotonicMs;
  const { state: next, effects } = sendRead(rules, { ...state, phase: { name: 'releasing', until } }, at, at);
  return { state: next, effects: [...cancelRequest(state), ...effects] };
}

/** Starts one attempt to acquire or renew. It reads the Lease first, unless the last one seen names this candidate and has not expired. */
function attempt(rules: StateMachineConfig, state: ElectionState, at: ClockReading): Step {
  const { observed } = state;
  const isOurs = observed?.stored.record.holder === rules.identity;
  if (!isOurs || !isObservedLive(state, at)) return sendRead(rules, state, at, at);
  return replace(rules, state, { stored: observed.stored, at, triedAt: at, fast: true });
}

function sendRead(
  rules: StateMachineConfig,
  state: ElectionState,
  at: ClockReading,
  triedAt: ClockReading,
): Step {
  const request = { kind: 'read', sent: at, triedAt, fast: false } as const;
  const { next, id, timeoutMs } = withRequest(rules, state, request);
  return { state: next, effects: [{ type: 'read', id, timeoutMs }] };
}

interface Replacement {
  readonly stored: StoredLease;
  readonly at: ClockReading;
  readonly triedAt: ClockReading;
  readonly fast: boolean;
}

/** Updates the Lease: a renewal, or a takeover that increments `leaseTransitions`. */
function replace(
  rules: StateMachineConfig,
  state: ElectionState,
  { stored, at, triedAt, fast }: Replacement,
): Step {
  const isOurs = stored.record.holder === rules.identity;
  const kept = keptFrom(rules, stored.record);
  const record = { ...newRecord(rules, at), ...kept };
  const request = { kind: 'replace', sent: at, triedAt, fast } as const;
  const { next, id, timeoutMs } = withRequest(rules, { ...state, mayHold: true }, request);
  const slow: readonly StateMachineEffect[] = isOurs && !fast ? [{ type: 'slowpath' }] : [];
  return { state: next, effects: [...slow, { type: 'replace', id, timeoutMs, record, stored }] };
}

/**
 * Creates the Lease. After a deletion, `leaseTransitions` continues from the last value seen, because the leader's work may use it as a
 * fencing token.
 */
function create(
  rules: StateMachineConfig,
  state: ElectionState,
  at: ClockReading,
  triedAt: ClockReading,
): Step {
  const last = state.observed?.stored.record;
  const kept = last === undefined ? {} : keptFrom(rules, last);
  const record = { ...newRecord(rules, at), ...kept };
  const request = { kind: 'create', sent: at, triedAt, fast: false } as const;
  const { next, id, timeoutMs } = withRequest(rules, { ...state, mayHold: true }, request);
  return { state: next, effects: [{ type: 'create', id, timeoutMs, record }] };
}

/** The fields that a write carries over from the last record. A renewal continues the term, and a takeover counts a transition. */
function keptFrom(
  rules: StateMachineConfig,
  { holder, acquireTime, transitions }: LeaseRecord,
): Partial<LeaseRecord> {
  return holder === rules.identity ? { acquireTime, transitions } : { transitions: transitions + 1 };
}

function newRecord(rules: StateMachineConfig, { wallMs }: ClockReading): LeaseRecord {
  const now = formatMicroTime(wallMs);
  const { identity: holder, leaseDurationSeconds: durationSeconds } = rules;
  return { holder, durationSeconds, acquireTime: now, renewTime: now, transitions: 0 };
}

function withRequest(
  rules: StateMachineConfig,
  state: ElectionState,
  request: Omit<PendingRequest, 'id' | 'until'>,
): { readonly next: ElectionState; readonly id: number; readonly timeoutMs: number } {
  const now = request.sent.monotonicMs;
  const leftMs = deadlineOf(rules, state.phase) - now;
  const timeoutMs = Math.min(rules.requestTimeoutMs, leftMs);
  const id = state.lastId + 1;
  const until = (now + timeoutMs) as MonotonicMs;
  return { next: { ...state, lastId: id, request: { ...request, id, until } }, id, timeoutMs };
}

/** When a phase ends at the latest, on the monotonic clock. Infinity if it has no deadline. */
function deadlineOf(rules: StateMachineConfig, phase: ElectionPhase): number {
  if (phase.name === 'leading') return phase.term.renewed.monotonicMs + rules.certainMs;
  return phase.name === 'releasing' ? phase.until : Infinity;
}

type ResponseEvent = Extract<StateMachineEvent, { readonly id: number }>;

function onResponse(
  rules: StateMachineConfig,
  before: ElectionState,
  request: PendingRequest,
  event: ResponseEvent,
): Step {
  const state = { ...before, request: null };
  if (event.type === 'failed') return onFailure(rules, before, request, event);
  if (event.type === 'written') return onWritten(rules, state, request, event);
  if (event.stored === null) return onMissing(rules, state, request, event.at);
  const seen = observe(state, event.stored, event.at.monotonicMs);
  if (state.phase.name === 'releasing') return sendRelease(rules, seen, event.stored, event.at);
  return onFound(rules, seen, request, event, event.stored);
}

function observe(state: ElectionState, stored: StoredLease, now: MonotonicMs): ElectionState {
  const { observed } = state;
  const isUnchanged =
    observed !== null &&
    isSameLeaseRecord(observed.stored.record, stored.record) &&
    !mayHaveChangedBack(observed, stored, now);
  return { ...state, observed: { stored, sinceMs: isUnchanged ? observed.sinceMs : now, seenMs: now } };
}

/**
 * Whether the spec may have changed and changed back between two reads, as it can if the holder's wall clock was set back. A candidate must
 * then restart its wait, or it would consider a live holder dead. The reads must be a whole lease apart, so that metadata edits do not
 * restart the wait of a candidate that keeps reading.
 */
function mayHaveChangedBack(
  observed: NonNullable<ElectionState['observed']>,
  stored: StoredLease,
  now: MonotonicMs,
): boolean {
  const wasAway = now - observed.seenMs >= stored.record.durationSeconds * 1000;
  return wasAway && versionOf(observed.stored) !== versionOf(stored);
}

function versionOf({ object }: StoredLease): string {
  return object.metadata?.resourceVersion ?? '';
}

function onMissing(
  rules: StateMachineConfig,
  state: ElectionState,
  request: PendingRequest,
  at: ClockReading,
): Step {
  return state.phase.name === 'releasing' ? finish(state) : create(rules, state, at, request.triedAt);
}

function onFound(
  rules: StateMachineConfig,
  state: ElectionState,
  request: PendingRequest,
  event: StateMachineEvent,
  stored: StoredLease,
): Step {
  const { holder, transitions } = stored.record;
  const isOurs = holder === rules.identity;
  const isHeldByAnother = !isOurs && holder !== '';
  const { phase } = state;
  if (phase.name === 'leading') {
    // INVARIANT: a term is uninterrupted. If another candidate has held the Lease meanwhile, it ends, even if the Lease names this
    // candidate again.
    if (!isOurs || transitions !== phase.term.fence)
      return loseToAnother({ ...state, mayHold: isOurs }, phase.term);
  } else if (isHeldByAnother && isObservedLive(state, request.triedAt)) {
    return scheduleRetry(rules, { ...state, mayHold: false }, event);
  }
  return replace(rules, state, { stored, at: event.at, triedAt: request.triedAt, fast: false });
}

function onWritten(
  rules: StateMachineConfig,
  state: ElectionState,
  request: PendingRequest,
  event: ResponseEvent & { type: 'written' },
): Step {
  const { stored } = event;
  const { sent } = request;
  const seen = { ...state, observed: { stored, sinceMs: sent.monotonicMs, seenMs: sent.monotonicMs } };
  if (state.phase.name === 'releasing') return finish({ ...seen, mayHold: false });
  const { holder, transitions } = stored.record;
  // Both clocks count: after the machine was suspended, a success may arrive for a lease that has already expired.
  const isLate = elapsedUpperBoundMs(sent, event.at) >= rules.certainMs;
  if (state.phase.name === 'leading') {
    const isSameTerm = holder === rules.identity && transitions === state.phase.term.fence;
    if (!isSameTerm) return loseToAnother(seen, state.phase.term);
    const hurried = state.phase.hurried && isLate;
    const phase = { ...state.phase, hurried, term: { ...state.phase.term, renewed: sent } };
    return scheduleRetry(rules, { ...seen, phase }, event);
  }
  // A late response guarantees no leadership. If this candidate is the holder, its next attempt renews, and it leads once a response
  // arrives in time.
  if (isLate || holder !== rules.identity) return scheduleRetry(rules, seen, event);
  const term: TermState = { renewed: sent, fence: transitions };
  const phase: ElectionPhase = { name: 'leading', term, closing: false, hurried: false };
  const { state: next, effects } = scheduleRetry(rules, { ...seen, phase }, event);
  return {
    state: next,
    effects: [...effects, { type: 'lead', fence: transitions, token: versionOf(stored) }],
  };
}

function onFailure(
  rules: StateMachineConfig,
  before: ElectionState,
  request: PendingRequest,
  event: { readonly at: ClockReading; readonly random: number; readonly conflict: boolean },
): Step {
  const state = { ...before, request: null };
  const { name } = state.phase;
  if (name === 'releasing') {
    // The release can conflict with this candidate's own last renewal, which may have been stored although it was cancelled.
    const isOutdated = event.conflict && request.kind === 'replace';
    return isOutdated ? sendRead(rules, state, event.at, event.at) : finish(state);
  }
  // If somebody else has recreated the leader's deleted Lease, read it at once, so that the leader learns of its replacement.
  const isReplaced = event.conflict && request.kind === 'create' && name === 'leading';
  if (request.fast || isReplaced) return sendRead(rules, state, event.at, request.triedAt);
  return scheduleRetry(rules, state, event);
}

/**
 * Releases the Lease, but only if the read just made shows that this candidate still holds it. client-go before 0.38 relies on its last
 * observation instead, and may release another candidate's lease.
 */
function sendRelease(
  rules: StateMachineConfig,
  state: ElectionState,
  stored: StoredLease,
  at: ClockReading,
): Step {
  if (stored.record.holder !== rules.identity) return finish(state);
  const { transitions } = stored.record;
  const record = { ...newRecord(rules, at), holder: '', durationSeconds: 1, transitions };
  const request = { kind: 'replace', sent: at, triedAt: at, fast: false } as const;
  const { next, id, timeoutMs } = withRequest(rules, state, request);
  return { state: next, effects: [{ type: 'replace', id, timeoutMs, record, stored }] };
}

function scheduleRetry(
  rules: StateMachineConfig,
  state: ElectionState,
  event: { readonly at: ClockReading; readonly random: number },
): Step {
  const { retryPeriodMs } = rules;
  const spreadMs = state.phase.name === 'acquiring' ? retryPeriodMs * jitterFactor * event.random : 0;
  return {
    state: { ...state, tryAt: (event.at.monotonicMs + retryPeriodMs + spreadMs) as MonotonicMs },
    effects: [],
  };
}

function loseLeadership(state: ElectionState): Step {
  const isClosing = state.phase.name === 'leading' && state.phase.closing;
  const { state: next, effects } = endCandidacy(state, 'lost');
  // A leader that is stopping has been told to end its work already.
  return { state: next, effects: isClosing ? effects.filter(({ type }) => type !== 'end') : effects };
}

function loseToAnother(before: ElectionState, replaced: TermState): Step {
  const { state, effects } = loseLeadership(before);
  return { state: { ...state, phase: { name: 'ended', replaced } }, effects };
}

function endCandidacy(state: ElectionState, why: 'stopped' | 'lost'): Step {
  return {
    state: { ...state, phase: { name: 'ended' }, request: null },
    effects: [...cancelRequest(state), { type: 'end', why }],
  };
}

function finish(state: ElectionState): Step {
  return {
    state: { ...state, phase: { name: 'done' }, request: null },
    effects: [...cancelRequest(state), { type: 'finish' }],
  };
}

function cancelRequest({ request }: ElectionState): readonly StateMachineEffect[] {
  return request === null ? [] : [{ type: 'cancel' }];
}

/**
 * Reports a change of the holder. As in client-go, `onNewLeader` is called only between attempts, so a holder that is seen in the middle of
 * one is not reported.
 */
function reportHolder(state: ElectionState): Step {
  const leader = state.observed?.stored.record.holder ?? '';
  if (state.request !== null || leader === state.reported) return { state, effects: [] };
  return { state: { ...state, reported: leader }, effects: [{ type: 'leader', identity: leader }] };
}

function wakeAfterMs(
  rules: StateMachineConfig,
  { phase, request, tryAt }: ElectionState,
  { monotonicMs: now }: ClockReading,
): number | null {
  const next = request?.until ?? tryAt;
  switch (phase.name) {
    case 'acquiring':
      return Math.max(0, next - now);
    case 'leading':
      return Math.max(0, Math.min(next, phase.term.renewed.monotonicMs + rules.certainMs) - now);
    case 'releasing':
      return Math.max(0, Math.min(next, phase.until) - now);
    default:
      return null;
  }
}
