/** For more than a screenful, `review` begins with a line for each namespace, writer and reason. */
import { expect, it } from 'vitest';
import { keptEntriesMax } from '../../../../src/inspect/logs/newest.ts';
import { run, tempFile } from '../../../support/commands/review.ts';
import { rejectionLine } from '../../../support/inspect/log-lines.ts';

const audited = { msg: 'lock write audited' };
const warning = { msg: 'lock write warned about', reason: 'TransitionsOdd' };

/** Violations that follow each other by a second, from this many seconds after midnight on. */
function series(from: number, length: number, fields: object): readonly string[] {
  return Array.from({ length }, (_, index) => {
    const time = new Date(Date.UTC(2026, 2, 1, 0, 0, from + index));
    return rejectionLine('', { time, reviewUid: `uid-${from + index}`, ...fields });
  });
}

async function tableOf(...logs: readonly (readonly string[])[]): Promise<readonly string[]> {
  const files = logs.map((log) => tempFile(log.join('\n')));
  return (await run({ output: 'table', files }, [], { columns: 120 })).out.split('\n');
}

it('has no such lines for a screenful', async () =>
  expect((await tableOf(series(0, 20, {})))[2]).toMatch(/^TIME /));

it('counts by account, whatever the pod and the lock, and lists thefts that passed first', async () => {
  const janitor = { requester: 'system:serviceaccount:ops:janitor', reason: 'LiveLockDeleted', ...audited };
  const lines = await tableOf([
    ...series(0, 1, { ...audited, namespace: 'shop' }),
    ...series(1, 12, { ...janitor, pod: 'audit-1' }),
    ...series(13, 5, { ...janitor, pod: 'audit-2', name: 'other' }),
    ...series(20, 4, {}),
    ...series(30, 3, { ...audited, dryRun: true }),
    ...series(40, 2, { ...audited, requester: 'exempt', neverRefusedFor: ['PrematureTakeover'] }),
  ]);
  expect(lines.slice(2, 9)).toEqual([
    'NAMESPACE  WHO             REASON                       COUNT  LAST                  THEFT',
    'shop       team/candidate  PrematureTakeover            1      2026-03-01T00:00:00Z  passed',
    'team       ops/janitor     LiveLockDeleted              17     2026-03-01T00:00:17Z  -',
    'team       team/candidate  PrematureTakeover            4      2026-03-01T00:00:23Z  -',
    'team       team/candidate  PrematureTakeover (dry run)  3      2026-03-01T00:00:32Z  -',
    'team       exempt          PrematureTakeover            2      2026-03-01T00:00:41Z  -',
    '',
  ]);
});

it('counts more than it keeps, each line once, and keeps the thefts', async () => {
  const warnings = series(2, 2 * keptEntriesMax + 500, warning);
  const thefts = [...series(0, 1, { ...audited, name: 'stolen' }), ...series(1, 1, { name: 'saved' })];
  const lines = await tableOf([...thefts, ...warnings], [...thefts, ...warnings.slice(0, 100)]);
  expect(lines[0]).toMatch(/^20502 writes broke a rule: 1 recorded, 1 rejected, 20500 warned\.$/);
  expect(lines[3]).toMatch(/PrematureTakeover +2 .* passed$/);
  expect(lines[4]).toMatch(/TransitionsOdd +20500 +2026-03-01T05:41:41Z +-$/);
  expect(lines.slice(7, 9).map((line) => /lease\S+/.exec(line)?.[0])).toEqual([
    'lease/team/stolen',
    'lease/team/saved',
  ]);
});

it('says "at least" if it has dropped records of a saved report, which may be in a log too', async () => {
  const log = series(0, keptEntriesMax, warning);
  const { out: report } = await run({}, series(keptEntriesMax, 30, warning));
  const lines = await tableOf(log, [report]);
  expect(lines[0]).toMatch(/^At least 10000 writes/);
  expect(lines[3]).toMatch(/ >=10000 +2026-03-01T02:47:09Z /);
});

it('begins with the culprit and the counts, as the guide shows', async () => {
  const sweeps = (namespace: string, name: string, length: number) =>
    Array.from({ length }, (_, index) => `11:${50 - index}`).flatMap((minute) => {
      const common = (step: string) => ({
        ...audited,
        namespace,
        name,
        reviewUid: `${name}-${step}-${minute.slice(3)}`,
      });
      const janitor = 'system:serviceaccount:ops:janitor';
      const deletion = {
        reason: 'LiveLockDeleted',
        neverRefusedFor: ['LiveLockDeleted'],
        requester: janitor,
      };
      const requester = `system:serviceaccount:${namespace}:${name}`;
      const creation = { reason: 'PrematureRecreation', operation: 'CREATE', requester, freedBy: janitor };
      return [
        rejectionLine(`${minute}:00`, { ...common('a'), ...deletion }),
        rejectionLine(`${minute}:02`, { ...common('b'), ...creation }),
      ];
    });
  const lines = await tableOf([...sweeps('shop', 'orders', 12), ...sweeps('mail', 'sender', 10)]);
  await expect(
    `$ lockwarden review FILE | head\n${lines.slice(0, 10).join('\n')}\n[exit code 0]\n`,
  ).toMatchFileSnapshot('texts/busy-week.txt');
});
