/**
 * Lock states and writes for tests of the core, with a small model of what the API server does to the stamps: the
 * writer's entry takes over every field it changed and is stamped in whole seconds, untouched entries stay as they are.
 */
import type { DecisionFacts, RenewalObservation, LeaseTombstone } from '../../src/core/facts.ts';
import { emptyDecisionFacts } from '../../src/core/facts.ts';
import type { LockRecord, LockRef, LockState, LockWrite, Requester, Stamp } from '../../src/core/lock.ts';
import { lockRecordOf } from '../../src/core/time/stamps.ts';
import { serverMs, type ServerMs } from '../../src/core/time/time.ts';

/** The moment at which most tests begin: an arbitrary whole second. */
export const t0 = Date.parse('2026-03-01T12:00:00.000Z');

export const lock: LockRef = { kind: 'Lease', namespace: 'team', name: 'election' };

export interface RecordOptions {
  holder?: string | null;
  durationS?: number | null;
  /** Unix milliseconds, or null for none. */
  renewed?: number | null;
  acquired?: number | null;
  transitions?: number | null;
}

/** By default, a 15 s lease that was acquired and renewed at `t0`. */
export function record(options: RecordOptions = {}): LockRecord {
  const { holder = 'a', durationS = 15, renewed = t0, acquired = renewed, transitions = 0 } = options;
  return {
    holder,
    leaseDurationMs: durationS === null ? null : durationS * 1000,
    renewTime: renewed === null ? null : recorded(renewed),
    acquireTime: acquired === null ? null : recorded(acquired),
    transitions,
  };
}

function recorded(ms: number): { raw: string; at: ServerMs } {
  return { raw: new Date(ms).toISOString(), at: serverMs(ms) };
}

/** Rounds down, as the API server does in stamps and `Date` headers. */
export function wholeSecond(ms: number): ServerMs {
  return serverMs(Math.floor(ms / 1000) * 1000);
}

/** An entry of managedFields. */
export function entry(
  manager: string,
  at: number | null,
  owns: { renewTime?: boolean; holder?: boolean } = {},
): Stamp {
  return {
    key: `${manager}|Update`,
    manager,
    at: at === null ? null : wholeSecond(at),
    ownsRenewTime: owns.renewTime ?? false,
    ownsHolder: owns.holder ?? false,
  };
}

export function withEntries(state: LockState, entries: readonly Stamp[]): LockState {
  return { ...state, stamps: { entries, count: entries.length } };
}

/** The same state, in which each field manager has also written a label. Any stamp may then be that of the label. */
export function labelled(state: LockState): LockState {
  return withEntries(
    state,
    state.stamps.entries.map((each) => ({ ...each, ownsMetadata: true })),
  );
}

/** The state after `manager` stored `next` over `before` at `at`. `manager` null: an untracked lock. */
export function stored(
  next: LockRecord,
  at: number,
  manager: string | null = 'client',
  before: LockState | null = null,
): LockState {
  const then = before === null ? null : lockRecordOf(before);
  const changedRenew = next.renewTime?.raw !== then?.renewTime?.raw;
  const changedHolder = next.holder !== then?.holder;
  const others = (before?.stamps.entries ?? []).map((each) => ({
    ...each,
    ownsRenewTime: each.ownsRenewTime && !changedRenew,
    ownsHolder: each.ownsHolder && !changedHolder,
  }));
  const mine = others.find((each) => each.manager === manager);
  const entries = others.filter((each) => each !== mine);
  if (manager !== null) {
    const owns = {
      renewTime: (changedRenew && next.renewTime !== null) || (mine?.ownsRenewTime ?? false),
      holder: (changedHolder && next.holder !== null) || (mine?.ownsHolder ?? false),
    };
    const writes =
      (changedRenew && next.renewTime !== null) || (changedHolder && next.holder !== null) || next !== then;
    entries.push(writes || mine === undefined ? entry(manager, at, owns) : mine);
  }
  return {
    uid: before?.uid ?? 'uid-1',
    version: null,
    reading: { kind: 'record', record: next },
    stamps: { entries, count: entries.length },
    createdAt: before?.createdAt ?? null,
    terminating: false,
  };
}

/** Acquired by `a` at `t0`, for 15 s. */
export const heldByA = stored(record({ holder: 'a' }), t0, 'a');

/** The same lock without stamps. */
export const untracked = stored(record({ holder: 'a' }), t0, null);

/** The pod of the holder `a`. */
export const holderPod = { namespace: 'team', name: 'a', uid: 'a' };

/** A pod of the candidates' ServiceAccount; `uid` defaults to the name. */
export function pod(name: string, uid = name): Requester {
  return {
    username: 'system:serviceaccount:team:candidate',
    groups: ['system:serviceaccounts'],
    pod: { name, uid },
  };
}

/** A user without a pod. */
export function user(username = 'jane', groups: string[] = []): Requester {
  return { username, groups, pod: null };
}

export function create(after: LockState, requester: Requester = pod('b')): LockWrite {
  return { operation: 'CREATE', lock, before: null, after: { ...after, uid: '' }, requester, dryRun: false };
}

export function update(before: LockState, after: LockState, requester: Requester = pod('b')): LockWrite {
  return { operation: 'UPDATE', lock, before, after, requester, dryRun: false };
}

export function remove(before: LockState, requester: Requester = pod('b')): LockWrite {
  return { operation: 'DELETE', lock, before, after: null, requester, dryRun: false };
}

/** Facts in which everything except `known` is unknown. */
export function facts(
  known: Partial<Omit<DecisionFacts, 'holderPods'>> & {
    holderPods?: Partial<DecisionFacts['holderPods']>;
  } = {},
): DecisionFacts {
  return {
    ...emptyDecisionFacts,
    ...known,
    holderPods: { ...emptyDecisionFacts.holderPods, ...known.holderPods },
  };
}

/** The API server's time, known to a millisecond. */
export function at(ms: number): DecisionFacts['serverNow'] {
  return { min: ms, max: ms };
}

/** This replica saw the pair stored exactly `ageMs` ago. */
export function observedFor(ageMs: number): RenewalObservation {
  return { ageMs: { min: ageMs, max: ageMs }, stampedAt: null };
}

/** The tombstone of `heldByA`, which another pod deleted. Its last renewal is 3 s old. */
export const tombstone: LeaseTombstone = {
  state: heldByA,
  observation: observedFor(3000),
  attribution: 'other',
  holderPod: null,
};
