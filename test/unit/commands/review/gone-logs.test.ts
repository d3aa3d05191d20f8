/** The pod `old` was replaced an hour ago, and only the summary has its violations. */
import { expect, it } from 'vitest';
import { runReviewCommand } from '../../../../src/commands/review/review.ts';
import { runReviewTimelineCommand } from '../../../../src/commands/review/timeline.ts';
import { withCaveatsPrinted } from '../../../../src/commands/cli/review-io.ts';
import { periodBefore } from '../../../../src/inspect/logs/asked-period.ts';
import { LogCollector } from '../../../../src/inspect/logs/collector.ts';
import { NewestLogEntries } from '../../../../src/inspect/logs/newest.ts';
import { followLogs } from '../../../../src/inspect/logs/read.ts';
import { fakeIo, run, sources, tempFile } from '../../../support/commands/review.ts';
import { patience } from '../../../support/patience.ts';
import {
  afterRollout,
  ago,
  clockAtT0,
  install,
  row,
  startLine,
  time,
  violationLine,
  type Installation,
} from './support/installation.ts';

const gone = `ogs of lockwarden’s pods from before ${time(60).replace('.000', '')} are gone`;
const oldRow = row([300, 200, 100], { instance: 'old' });
const drained = afterRollout({ violations: [oldRow] });

async function draw(installation: Installation, lock: string, more = {}) {
  const { kubeconfig } = await install(installation);
  const { io, written } = fakeIo();
  const options = { ...sources, cluster: true, kubeconfig, lock, output: 'json', ...more } as const;
  await runReviewTimelineCommand(options, { ...io, clock: clockAtT0 });
  return written;
}

it('the list and `show` say so', async () => {
  const { review, show } = await install(drained);
  expect((await review()).out).toContain(gone);
  expect((await review({ since: '30m' })).out).not.toContain('are gone');
  expect((await show('8f14e45f')).err).toContain(gone);
  expect((await show('ffff')).err).toContain(gone);
});

it('a count that includes repeats from outside the period says so', async () => {
  const { review } = await install(drained);
  const note = 'That includes repeats from outside the period.';
  const saved = tempFile((await review({ output: 'json' })).out);
  const headlineSince = async (minutes: number) =>
    (await run({ files: [saved], since: time(minutes), output: 'table' })).out.split('\n')[1];
  expect(await headlineSince(150)).toContain(note);
  expect(await headlineSince(400)).not.toContain(note);
});

it('a period is counted by the cluster’s clock, although the user’s is a day ahead', async () => {
  const { kubeconfig } = await install(drained);
  const { io, written } = fakeIo();
  const clock = { ...clockAtT0, wallMs: () => ago(-1_440) };
  const options = {
    ...sources,
    cluster: true,
    kubeconfig,
    since: '6h',
    output: 'json',
    follow: false,
  } as const;
  await runReviewCommand(options, { ...io, clock });
  expect(JSON.parse(written.out)).toMatchObject({ rejections: [{ count: 3 }] });
});

it('a timeline has the rejections, and no holder', async () => {
  const { out, err } = await draw(drained, 'lease/team/orders');
  expect(JSON.parse(out)).toMatchObject({ spans: [{ kind: 'unknown' }], rejections: [{ count: 3 }] });
  expect(err).toContain(gone);
});

it('a saved timeline draws no holder from the summary either', async () => {
  const rows = [300, 100].map((minutes) =>
    row([minutes], { instance: 'old', holder: minutes === 300 ? 'a-0' : 'b-0' }),
  );
  const { out } = await draw(afterRollout({ violations: rows }), 'lease/team/orders');
  const { io, written } = fakeIo([out]);
  await runReviewTimelineCommand({ ...sources, lock: 'lease/team/orders', output: 'json' }, io);
  expect(JSON.parse(written.out)).toMatchObject({ spans: [{ kind: 'unknown' }], rejections: [{}, {}] });
});

it('a reader that follows the pods, as the page does, gets each write of the summary once', async () => {
  const { kubeconfig } = await install(
    afterRollout({ violations: [oldRow, row([30, 20])] }, [violationLine(30), violationLine(20)]),
  );
  const newest = new NewestLogEntries();
  const stop = new AbortController();
  const collector = new LogCollector({ onEntry: (entry) => newest.add(entry) });
  const options = { ...sources, cluster: true, kubeconfig, period: periodBefore(ago(0), 250 * 60_000) };
  const following = followLogs(options, withCaveatsPrinted(fakeIo().io), collector, stop.signal);
  await expect.poll(() => collector.lines, patience).toBe(3);
  stop.abort();
  await following;
  expect(newest.entries().map(({ atMs }) => atMs)).toEqual([200, 100, 30, 20].map(ago));
});

it('a timeline blames the question only if the logs cover the period', async () => {
  await expect(draw(drained, 'lease/team/other')).rejects.toThrow(new RegExp(`${gone}[^;]*$`));
  await expect(draw(drained, 'lease/team/other', { since: '30m' })).rejects.toThrow('check -n');
});

it('a rotated log counts as gone, and so does one of which no summary knows', async () => {
  const rotated = {
    ...afterRollout(),
    pods: { a: { started: 61, log: [violationLine(10, { name: 'x' })] } },
  };
  await expect(draw(rotated, 'lease/team/orders', { since: '30m' })).rejects.toThrow('are gone');
  const { review } = await install({ pods: { a: { started: 60, log: [startLine(60)] } } });
  const { out } = await review({ since: '3h', until: '2h' });
  expect(out).toMatch(/^Not known: the period was not seen\./);
  expect(out).toContain(`Any l${gone}`);
});

it.each([
  ['250m', '150m', [[time(200), 1]]],
  ['350m', '100m', [[time(300), 2]]],
  ['90m', '5m', [[time(30), 1]]],
  ['90m', '40m', []],
])('the summary answers from %s until %s', async (since, until, expected) => {
  const violations = [oldRow, { ...row([30]), tally: [[ago(30), ago(3), 2]] as [number, number, number][] }];
  const { review } = await install(afterRollout({ violations }, [violationLine(30), violationLine(3)]));
  const { rejections, coverage } = JSON.parse((await review({ since, until, output: 'json' })).out) as {
    rejections: { firstSeen: string; count: number }[];
    coverage: object;
  };
  expect(rejections.map(({ firstSeen, count }) => [firstSeen, count])).toEqual(expected);
  expect(coverage).toMatchObject({ to: time(Number.parseInt(until, 10)), complete: true });
});
