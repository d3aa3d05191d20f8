/** What `diagnose` keeps of logs that are too long, and what it says about the rest. */
import { describe, expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { keptRecordsMax, NewestRecords } from '../../../../../src/extras/diagnosis/command/newest-records.ts';
import { emptyEvidence, newLoss } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import {
  CandidateLogReader,
  electionLinesMax,
} from '../../../../../src/extras/diagnosis/logs/candidate-log.ts';
import { pieceBytesMax } from '../../../../../src/text/input/log-pieces.ts';
import { read } from '../../../../project/style/tree.ts';
import { candidateLine, takeoverLine } from '../../../../support/commands/election-logs.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';

const { fileOf } = temporaryFiles();

async function diagnosed(logs: readonly string[], options: Partial<DiagnoseOptions> = {}): Promise<string> {
  const log = logs.map((text, index) => fileOf(text, `${index}.log`));
  const usual = {
    log,
    auditLog: [],
    allNamespaces: false,
    lockwardenNamespace: 'own',
    output: 'text',
  } as const;
  return (await resultOf((io) => runDiagnoseCommand({ ...usual, ...options }, io))).text;
}

describe('the newest records', () => {
  /** Keeps four of the records, each of which is a lock's letter and a time. */
  function keptOf(records: string, isWanted: (lock: string) => boolean = () => true) {
    const newest = new NewestRecords(isWanted, 4);
    for (const [lock = '', time] of records.split(' '))
      newest.add({
        kind: 'incident',
        observed: { loss: newLoss({ lock, atMs: Number(time), ending: 'expired' }), facts: [] },
      });
    const kept = newest.end().flatMap((each) => (each.kind === 'incident' ? each.observed.loss : []));
    const { leftOut, incompleteUntilMs } = newest;
    return { kept: kept.map(({ lock, atMs }) => `${lock}${atMs}`).join(' '), ...leftOut, incompleteUntilMs };
  }

  it.each([
    ['all, if they fit', 'a2 b1 a1 b2', 'a2 b1 a1 b2', 0, null],
    ['the old one of a quiet lock', 'b1 a2 a3 a4 a5 a6 a7 a8 a9', 'b1 a7 a8 a9', 5, 6],
    ['the same from a reversed log', 'a9 a8 a7 a6 a5 a4 a3 a2 b1', 'a9 a8 a7 b1', 5, 6],
    ['both lines about a loss, or neither', 'a1 a1 a2 a2 a3', 'a2 a2 a3', 2, 1],
    ['those of the latest locks', 'a1 b2 c3 d4 e5 f6 g7', 'd4 e5 f6 g7', 3, 3],
  ])('are %s', (_, records, kept, wanted, incompleteUntilMs) =>
    expect(keptOf(records)).toEqual({ kept, wanted, others: 0, incompleteUntilMs }),
  );

  it('are those of the wanted locks first', () =>
    expect(keptOf('a1 a2 a3 b4 b5 b6 b7', (lock) => lock === 'a')).toEqual({
      kept: 'a1 a2 a3 b7',
      wanted: 0,
      others: 3,
      incompleteUntilMs: null,
    }));
});

describe('logs of lockwarden with too many records', () => {
  const lines = Array.from({ length: keptRecordsMax + 200 }, (_, index) => takeoverLine(index));
  const logs = [lines.slice(0, 5_000), lines.slice(5_000)].map((part) => `${part.join('\n')}\n`);

  it('give the newest incidents, and say that there are more', async () => {
    const text = await diagnosed(logs);
    expect(text).toMatch(/^At least 10000 incidents on 200 locks/);
    expect(text).toContain('the oldest 200 records of the busiest locks were left out');
  });

  it('give all incidents of a lock that is named', async () => {
    const text = await diagnosed(logs, { lock: 'lease/team-7/orders' });
    expect(text).toMatch(/^51 incidents/);
    expect(text).toContain('200 records of other locks were left out');
  });
});

it('a candidate’s log covers no time after the last line that all files have room for', () => {
  const evidence = emptyEvidence();
  evidence.facts.length = electionLinesMax - 4;
  const reader = new CandidateLogReader(evidence, { file: 'log', pod: null, nowMs: Date.UTC(2026, 1) });
  for (let index = 0; index < 10; index += 1) reader.read(candidateLine(index));
  const { dropped, period } = reader.end();
  expect(dropped).toBe(6);
  expect(period).toEqual({ fromMs: Date.UTC(2026, 0), toMs: Date.UTC(2026, 0) + 15_000 });
});

describe('a line that is too long', () => {
  const long = 'a'.repeat(pieceBytesMax + 1);

  it('does not make a log empty', () =>
    expect(diagnosed([long])).rejects.toThrow(/0\.log` cannot be read: its lines are longer than 20 MiB/));

  it('is named beside the incidents of the other lines', async () =>
    expect(await diagnosed([`${long}\n${takeoverLine(0)}\n`])).toMatch(
      /^At least 1 incident.*1 line of more than 20 MiB/s,
    ));
});

it.each([keptRecordsMax, electionLinesMax])('the reference has the limit of %i', (limit) =>
  expect(read('docs/reference/input-limits.md')).toMatch(
    new RegExp(`diagnose --log.* ${limit.toLocaleString('en-US')} `),
  ),
);
