import { describe, expect, it } from 'vitest';
import { newLoss } from '../../../../src/extras/diagnosis/evidence/evidence.ts';
import { parseLogLine } from '../../../../src/inspect/logs/entry.ts';
import { lockTimelineOf } from '../../../../src/inspect/logs/timeline.ts';
import { at, changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { leaderLostLogMessage } from '../../../../src/symptoms/loss-record.ts';
import { lossExplainer } from '../../../../src/extras/diagnosis/command/timeline-losses.ts';

/** Square brackets mark exact times. */
function spansOf(...lines: readonly string[]): string {
  return spansWithout([], ...lines);
}

function spansWithout(unseen: readonly (readonly [string, string])[], ...lines: readonly string[]): string {
  const gaps = unseen.map(([from, to]) => ({ fromMs: Date.parse(at(from)), toMs: Date.parse(at(to)) }));
  const records = lines.flatMap((line) => parseLogLine(line)).filter((each) => typeof each !== 'string');
  const entries = records.filter((each) => each.kind === 'change' || each.kind === 'rejection');
  const observed = records.flatMap((each) => (each.kind === 'incident' ? [each.observed] : []));
  const lock = { lockKind: 'Lease', namespace: 'team', name: 'orders' } as const;
  const { spans } = lockTimelineOf(lock, entries, { losses: observed, gaps, explainer: lossExplainer });
  const time = (ms: number): string => new Date(ms).toISOString().slice(11, 19);
  const texts = spans.map(
    ({ kind, holder, fromMs, toMs, isFromKnown, isToKnown }) =>
      `${isFromKnown ? '[' : '('}${time(fromMs)} ${holder ?? kind} ${time(toMs)}${isToKnown ? ']' : ')'}`,
  );
  return texts.join(' ');
}

describe('the timeline of a lock', () => {
  const taken = changeLine('03:00:00', 'x', 'a-0');

  it('shows who held the lock, and when it was free', () =>
    expect(spansOf(taken, changeLine('03:02:00', 'a-0', null), changeLine('03:03:00', null, 'c'))).toBe(
      '(02:59:45 x 03:00:00] [03:00:00 a-0 03:02:00] [03:02:00 free 03:03:00] [03:03:00 c 03:03:15)',
    ));

  it.each([
    [
      '02:00:00',
      '02:59:50',
      '(02:59:45 unknown 02:59:50) (02:59:50 x 03:00:00] [03:00:00 a-0 03:02:00] [03:02:00 c 03:02:15)',
    ],
    ['03:00:30', '03:01:00', '(02:59:45 x 03:00:00] [03:00:00 a-0 03:02:00] [03:02:00 c 03:02:15)'],
    [
      '03:02:05',
      '03:02:10',
      '(02:59:45 x 03:00:00] [03:00:00 a-0 03:02:00] [03:02:00 c 03:02:05) (03:02:05 unknown 03:02:10) (03:02:10 c 03:02:15)',
    ],
    [
      '03:01:00',
      '04:00:00',
      '(02:59:45 x 03:00:00] [03:00:00 a-0 03:02:00] [03:02:00 c 03:02:00) (03:02:00 unknown 03:02:15)',
    ],
  ])('draws only what was logged into the unseen time from %s to %s', (from, to, spans) =>
    expect(spansWithout([[from, to]], taken, changeLine('03:02:00', 'a-0', 'c'))).toBe(spans),
  );

  it('shows a thief that never renewed the lock', () => {
    const stampMs = Date.parse(at('03:00:00')) - 300;
    const known = {
      lock: 'lease/team/orders',
      ending: 'expired',
      holder: 'thief',
      leaseMs: 15_000,
      isLastRenewal: true,
      isElection: true,
    } as const;
    const loss = newLoss({
      ...known,
      atMs: stampMs,
      next: { holder: 'b', atMs: Date.parse(at('03:00:21')) },
    });
    const observed = JSON.stringify({ loss, facts: [] });
    const incident = JSON.stringify({
      time: at('03:00:22'),
      msg: leaderLostLogMessage,
      lock: loss.lock,
      observed,
    });
    expect(
      spansOf(changeLine('03:00:00', 'a', 'thief'), changeLine('03:00:21', 'thief', 'b'), incident),
    ).toBe('(02:59:45 a 03:00:00] [03:00:00 thief 03:00:00] [03:00:00 free 03:00:21] [03:00:21 b 03:00:36)');
  });

  it('leaves out candidates that were allowed to take the lock, but lost the race', () => {
    const race = ['b', 'c', 'd'].map((each) => changeLine('03:00:00', 'a', each, { reviewUid: each }));
    expect(spansOf(...race, changeLine('03:02:00', 'c', null))).toBe(
      '(02:59:45 a 03:00:00] [03:00:00 c 03:02:00] [03:02:00 free 03:02:15)',
    );
  });

  const created = (clock: string, holder: string, lockUid = `attempt-${clock}`): string =>
    changeLine(clock, null, holder, { operation: 'CREATE', lockUid, reviewUid: `${clock} ${holder}` });
  const updated = (clock: string, holder: string | null, newHolder: string | null, lockUid = '1'): string =>
    changeLine(clock, holder, newHolder, { operation: 'UPDATE', lockUid });

  it.each(['02:59:00', '03:00:30', '03:01:30', '03:02:30'])(
    'leaves out a creation that failed at %s',
    (clock) =>
      expect(
        spansOf(updated('03:01:00', 'a', null), updated('03:02:00', null, 'b'), created(clock, 'c')),
      ).toBe('(03:00:45 a 03:01:00] [03:01:00 free 03:02:00] [03:02:00 b 03:02:15)'),
  );

  it('shows a creation after a deletion, but not its repeats', () =>
    expect(spansOf(updated('03:01:00', 'a', null), created('03:02:00', 'b'), created('03:02:01', 'b'))).toBe(
      '(03:00:45 a 03:01:00] [03:01:00 free 03:02:00] [03:02:00 b 03:02:15)',
    ));

  it('shows a creation that a later line confirms, although the deletion before it is missing', () =>
    expect(
      spansOf(
        updated('03:00:00', 'x', 'a'),
        created('03:01:00', 'b', 'lost'),
        created('03:01:00', 'c', '2'),
        updated('03:02:00', 'c', null, '2'),
      ),
    ).toBe(
      '(02:59:45 x 03:00:00] [03:00:00 a 03:00:00) (03:00:00 unknown 03:01:00) [03:01:00 c 03:02:00] [03:02:00 free 03:02:15)',
    ));

  it('takes a change that the log lacks from the incident, once', () => {
    const atMs = Date.parse(at('03:01:00'));
    const takenMs = Date.parse(at('03:01:16'));
    const known = {
      lock: 'lease/team/orders',
      holder: 'a-0',
      leaseMs: 15_000,
      isLastRenewal: true,
      isElection: true,
    };
    const loss = newLoss({
      ...known,
      ending: 'expired',
      atMs,
      next: { holder: 'b', atMs: takenMs },
    });
    const observed = JSON.stringify({ loss, facts: [] });
    const incident = JSON.stringify({ time: at('03:01:17'), msg: leaderLostLogMessage, observed });
    const expected =
      '(02:59:45 x 03:00:00] [03:00:00 a-0 03:01:00] [03:01:00 free 03:01:16] [03:01:16 b 03:01:31)';
    expect(spansOf(taken, incident, incident)).toBe(expected);
    expect(spansOf(taken, changeLine('03:01:16', 'a-0', 'b'), incident)).toBe(expected);
  });

  it('marks a period as unknown if a change is missing', () =>
    expect(spansOf(taken, rejectionLine('03:01:00'), changeLine('03:05:00', 'c', 'd'))).toBe(
      '(02:59:45 x 03:00:00] [03:00:00 a-0 03:01:00) (03:01:00 unknown 03:05:00) [03:05:00 d 03:05:15)',
    ));

  it('takes the holder from a rejection, unless the lock was deleted', () => {
    expect(spansOf(rejectionLine('03:01:00'))).toBe('(03:00:45 a-0 03:01:15)');
    expect(spansOf(rejectionLine('03:01:00', { rule: 'C3' }))).toBe('(03:00:45 unknown 03:01:15)');
  });

  it('counts a takeover that was only warned about as one change', () => {
    const warned = rejectionLine('03:01:00', { msg: 'lock write warned about', reviewUid: 'u' });
    const expected = '(03:00:45 a-0 03:01:00] [03:01:00 b-0 03:01:15)';
    expect(spansOf(warned)).toBe(expected);
    expect(spansOf(warned, changeLine('03:01:00', 'a-0', 'b-0', { reviewUid: 'u' }))).toBe(expected);
  });
});
