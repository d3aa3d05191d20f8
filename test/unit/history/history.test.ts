/** The rules of the history that the generated stories do not reach. Times are seconds. */
import { describe, expect, it } from 'vitest';
import type { LockRecord } from '../../../src/core/lock.ts';
import type { ServerMs } from '../../../src/core/time/time.ts';
import { isLostToOther } from '../../../src/history/change.ts';
import {
  dueRenewalWarning,
  slowRenewalsAdvice,
} from '../../../src/extras/diagnosis/evidence/slow-renewals.ts';
import { isElection } from '../../../src/history/election.ts';
import type { LockWriteEvent } from '../../../src/history/event.ts';
import { nextHistory, emptyHistory, type TermHistory } from '../../../src/history/history.ts';

const time = (second: number) => ({ raw: String(second), at: (second * 1_000) as ServerMs });

/** A write without content. */
function wrote(name: string, second: number, user = 'app'): LockWriteEvent {
  const client = { user, pod: { namespace: 'team', name, id: name }, address: '', agent: 'manager' };
  return { did: 'wrote', record: null, atMs: second * 1_000, isNext: true, client, pod: null };
}

function stored(name: string, second: number, fields: Partial<LockRecord> = {}): LockWriteEvent {
  const times = { renewTime: time(second), acquireTime: time(0) };
  const record = { holder: name, leaseDurationMs: 15_000, transitions: 0, ...times, ...fields };
  return { ...wrote(name, second), did: 'stored', record };
}

function historiesOf(
  ...events: readonly (LockWriteEvent | readonly LockWriteEvent[])[]
): readonly TermHistory[] {
  let history = emptyHistory;
  const sorted = events.flat().sort((a, b) => a.atMs - b.atMs);
  return sorted.map((event) => (history = nextHistory(history, event)));
}

function changesOf(...events: readonly (LockWriteEvent | readonly LockWriteEvent[])[]): readonly string[] {
  return historiesOf(...events).flatMap(({ changes }) =>
    changes.map(({ how, to, atMs }) => `${how}, ${to.client?.pod?.name} at ${atMs / 1_000}`),
  );
}

const leads = (
  name: string,
  seconds: readonly number[],
  fields: Partial<LockRecord> = {},
): LockWriteEvent[] => seconds.map((second) => stored(name, second, fields));
const writes = (name: string, seconds: readonly number[], user?: string): LockWriteEvent[] =>
  seconds.map((second) => wrote(name, second, user));

describe('a write without content by another user', () => {
  const released = [...leads('a', [0, 2, 4]), stored('a', 5, { holder: null })];

  it('does not take a released lock', () =>
    expect(changesOf(released, wrote('tool', 6, 'tool'), stored('b', 9))).toEqual(['released, b at 9']));

  it('has taken it, if that user keeps writing', () =>
    expect(changesOf(released, writes('b', [6, 8, 10], 'other'))).toEqual(['released, b at 6']));

  it('does not lead by setting a label now and then', () =>
    expect(changesOf(writes('a', [0, 2, 4]), writes('tool', [60, 360, 660, 960], 'tool'))).toEqual([]));
});

describe('pods with one identity', () => {
  const host = { holder: 'host' };

  it('do not share it if one replaces the other', () =>
    expect(changesOf(leads('a', [0, 2, 4], host), leads('b', [6, 8, 10], host))).toEqual(['passed, b at 6']));

  it('do not share it if each counts a transition', () => {
    const turns = ['a', 'b', 'a'].map((name, index) =>
      stored(name, 2 * index, { ...host, transitions: index }),
    );
    expect(changesOf(turns)).toEqual(['passed, b at 2', 'passed, a at 4']);
  });

  it('do not share a heartbeat', () => {
    const heartbeat = { ...host, acquireTime: null };
    expect(changesOf(leads('a', [0, 2, 4], heartbeat), leads('b', [1, 3, 5], heartbeat))).toEqual([]);
  });

  it('go on sharing it while they write the same whole seconds', () => {
    const seconds = [4, 6, 8, 10, 12];
    const echoes = seconds.map((second) => stored('b', second + 0.5, { ...host, renewTime: time(second) }));
    const changes = changesOf(leads('a', [0, 2, ...seconds], host), leads('b', [1, 3], host), echoes);
    expect(changes.filter((each) => !each.startsWith('shared'))).toEqual([]);
    expect(changes.at(-1)).toBe('shared, b at 12.5');
  });

  it('are remembered only up to a bound', () => {
    const crowd = Array.from({ length: 50 }, (_each, index) => stored(`p${index}`, index / 10, host));
    expect(historiesOf(crowd).at(-1)?.contest?.rivals).toHaveLength(7);
  });
});

it('does not take the users of a mutex for leaders at once, without content', () => {
  const uses = ['a', 'b', 'a', 'b', 'a', 'b'].flatMap((name, index) => writes(name, [index, index + 0.5]));
  expect(changesOf(uses).filter((each) => each.startsWith('shared'))).toEqual([]);
});

it('does not say how a term has ended if writes were missed', () =>
  expect(changesOf(leads('a', [0, 2]), { ...stored('b', 3), isNext: false })).toEqual(['replaced, b at 3']));

describe('a request to step down', () => {
  const askedAt = (second: number, preferredHolder = 'b'): LockWriteEvent =>
    stored('apiserver', second, { holder: 'a', renewTime: time(4), preferredHolder });
  const wasAsked = (...events: readonly LockWriteEvent[]): boolean | undefined =>
    historiesOf(leads('a', [0, 2, 4]), events).at(-1)?.term?.wasAskedToLeave;

  it('counts while the holder is on time', () => expect(wasAsked(askedAt(5))).toBe(true));
  it('does not count if the holder was late before', () => expect(wasAsked(askedAt(14))).toBe(false));
  it('does not count if the holder is the preferred one', () =>
    expect(wasAsked(askedAt(5, 'a'))).toBe(false));
  it('is forgotten with the next renewal', () => expect(wasAsked(askedAt(5), stored('a', 6))).toBe(false));
});

describe('a lock that expires', () => {
  const takes = (name: string, second: number) => stored(name, second, { acquireTime: time(second) });
  const ownTerm = { ...takes('a', 0), pod: 'team/a' };
  const shortens = stored('a', 3, { leaseDurationMs: 5_000 });
  const uuid = '0b1e6f52-7c1d-4c58-9d3e-5a4b3c2d1e0f';
  const uncounted = { acquireTime: time(0), transitions: null };

  it.each([
    ['a timer', [takes('a', 0)], false],
    ['a task’s lock that was shortened', [ownTerm, shortens], false],
    ['an election', leads('a', [0, 2]), true],
    ['an election whose leader died at once', [ownTerm], true],
    ['the same with a bare UUID', [takes(uuid, 0)], true],
    ['the same without a count of transitions', [{ ...stored('a', 0, uncounted), pod: 'team/a' }], true],
    ['the same with a UUID in capitals', [stored(uuid.toUpperCase(), 0, uncounted)], true],
    ['a timer for a volume', [takes(`pvc-${uuid}`, 0)], false],
    ['an election in which only a former leader renewed', [...leads('a', [0, 2]), takes('b', 20)], true],
  ])('counts towards flapping only if it had a leader: %s', (_, events, expected) =>
    expect(historiesOf(events, takes('c', 60)).at(-1)?.changes.some(isLostToOther)).toBe(expected),
  );

  it.each([
    ['no acquire time', { acquireTime: null }, true],
    ['a lease of an hour', { leaseDurationMs: 3_600_000 }, false],
  ])('tells a leader from a task that never renewed, with %s', (_, fields, expected) => {
    const histories = historiesOf(
      [takes('a', 0), stored(uuid, 60, { ...uncounted, acquireTime: time(60), ...fields })],
      takes('c', 4_000),
    );
    expect(histories.at(-1)?.changes.some(isLostToOther)).toBe(expected);
  });

  it.each([
    ['shortens it', [ownTerm, shortens]],
    ['takes it anew each time', [0, 15.1, 30.2].map((second) => takes('a', second))],
  ])('is no election if its holder %s', (_, events) => {
    const term = historiesOf(events).at(-1)?.term ?? null;
    expect([term && isElection(term), dueRenewalWarning(term)]).toEqual([false, null]);
  });

  it('needs more renewals only if they use up the lease', () => {
    expect(slowRenewalsAdvice({ everyMs: 10_020, leaseMs: 10_000 })).toContain('three times');
    expect(slowRenewalsAdvice({ everyMs: 7_000, leaseMs: 10_000 })).toBeNull();
  });
});

it('four quick handovers without content are no shared identity', () =>
  expect(changesOf(writes('a', [0, 2, 2.7, 8.2, 12.4]), writes('b', [4.1, 6.1, 10.3])).join()).not.toContain(
    'shared',
  ));

it('a label does not make another candidate’s term look like a gap between renewals', () => {
  const returning = writes('b', [2, 2.02, 17, 32, 36.36, 36.38, 100.6, 100.62, 115.62]);
  const between = writes('c', [34.24, 34.26, 34.96, 38.48, 38.5]);
  expect(changesOf(returning, between, wrote('tool', 76, 'tool')).join()).not.toContain('paused');
});
