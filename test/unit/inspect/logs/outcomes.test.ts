/** No reader of the log takes an allowed write for a stored one. */
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { runReviewShowCommand } from '../../../../src/commands/review/show.ts';
import { runReviewTimelineCommand } from '../../../../src/commands/review/timeline.ts';
import { emptyEvidence, newLoss } from '../../../../src/extras/diagnosis/evidence/evidence.ts';
import { mergeLosses } from '../../../../src/extras/diagnosis/evidence/merge.ts';
import {
  addStoredChanges,
  readLogAsEvidence,
} from '../../../../src/extras/diagnosis/command/log-evidence.ts';
import type { LockTimeline } from '../../../../src/inspect/logs/timeline.ts';
import { fakeIo, sources } from '../../../support/commands/review.ts';
import { at, changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';
import type { LockLoss } from '../../../../src/symptoms/loss.ts';
import { leaderLostLogMessage } from '../../../../src/symptoms/loss-record.ts';

const lock = 'lease/team/orders';
const ms = (clock: string): number => Date.parse(at(clock));
const expired = {
  transition: 'takeover',
  evidence: 'observed',
  elapsedMinMs: 20_000,
  elapsedMaxMs: 20_000,
  leaseDurationMs: 15_000,
};
const take = (by: string, clock = '03:01:00', from = 'a-0'): string =>
  changeLine(clock, from, by, { ...expired, reviewUid: by });

function watched(more: Partial<LockLoss> = {}): string {
  const next = { holder: 'winner', atMs: ms('03:01:00') };
  const loss = newLoss({
    lock,
    ending: 'expired',
    holder: 'a-0',
    atMs: ms('03:00:40'),
    isLastRenewal: true,
    isElection: true,
    next,
    ...more,
  });
  return JSON.stringify({
    time: at('03:01:02'),
    msg: leaderLostLogMessage,
    observed: JSON.stringify({ loss, facts: [] }),
  });
}

/** `diagnose` gets each line as the log of another replica. */
async function read(...later: readonly string[]) {
  const lines = [rejectionLine('03:00:00'), ...later];
  const timeline = fakeIo(lines);
  const story = fakeIo(lines);
  const evidence = emptyEvidence();
  await runReviewTimelineCommand({ ...sources, lock, output: 'json' }, timeline.io);
  await runReviewShowCommand({ ...sources, uid: 'review-03:00:00', output: 'json' }, story.io);
  const origin = { file: 'log', pod: null, nowMs: ms('04:00:00') };
  const logs = await Promise.all(
    lines.map((line) => readLogAsEvidence(evidence, Readable.from([Buffer.from(line)]), origin)),
  );
  addStoredChanges(
    evidence,
    logs.flatMap(({ changes }) => changes),
  );
  const drawn = JSON.parse(timeline.written.out) as LockTimeline;
  const { spans } = drawn;
  return {
    holders: [...new Set(spans.flatMap(({ holder }) => holder ?? []))],
    last: spans.at(-1)?.kind,
    // The key `log` is a copy of the input, and no conclusion.
    texts: [JSON.stringify({ ...drawn, log: [] }), story.written.out, JSON.stringify(mergeLosses(evidence))],
  };
}

const freed = { ending: 'released', releasedMs: ms('03:00:40') } as const;

it.each([
  ['the loser is logged last', [take('winner'), take('loser'), watched()]],
  ['the loser is logged first', [take('loser'), take('winner'), watched()]],
  ['only the loser is logged', [take('loser'), watched()]],
  [
    'only the loser is logged after a release',
    [
      changeLine('03:00:40', 'a-0', null),
      changeLine('03:01:00', null, 'loser', { transition: 'acquire' }),
      watched(freed),
    ],
  ],
  [
    'a third candidate is rejected meanwhile',
    [take('winner'), rejectionLine('03:01:00'), take('loser'), watched()],
  ],
  ['the winner releases the lock', [take('loser'), take('winner'), changeLine('03:02:00', 'winner', null)]],
  [
    'the winner dies',
    [take('loser'), take('winner'), watched({ holder: 'winner', atMs: ms('03:01:01'), next: null })],
  ],
  ['an earlier takeover was never stored', [take('loser', '03:00:30'), take('winner')]],
])('names only the winner if %s', async (_, lines) => {
  const { holders, texts } = await read(...lines);
  expect(holders).toEqual(['a-0', 'winner']);
  for (const text of texts) expect(text).not.toContain('loser');
  expect(texts.at(-1)).toContain('winner');
});

it('names nobody if nothing shows who won', async () => {
  const { texts, ...drawn } = await read(take('winner'), take('loser'));
  expect(drawn).toEqual({ holders: ['a-0'], last: 'unknown' });
  for (const text of texts) expect(text).not.toMatch(/winner|loser/);
});

it('keeps a takeover that a watch has shown, although the change back is missing', async () =>
  expect((await read(take('winner'), watched(), take('c', '03:05:00'))).holders).toEqual([
    'a-0',
    'winner',
    'c',
  ]));

it('sees no race in a very short term', async () => {
  const handover = [changeLine('03:01:00', 'winner', null), changeLine('03:01:01', null, 'c')];
  expect((await read(take('winner'), watched(), ...handover)).holders).toEqual(['a-0', 'winner', 'c']);
});

it('believes the last of several attempts only if a watch has shown it, or a lease has passed', async () => {
  const attempts = (...clocks: string[]) =>
    clocks.map((clock) => changeLine(clock, 'a-0', 'winner', expired));
  const repeated = attempts('03:00:54', '03:00:57', '03:01:00');
  expect((await read(...repeated)).texts.at(-1)).not.toContain('winner');
  expect((await read(...repeated, watched())).holders).toContain('winner');
  expect((await read(...attempts('03:00:30', '03:01:00'))).holders).toContain('winner');
});
