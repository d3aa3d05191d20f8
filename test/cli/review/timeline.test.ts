import { describe, expect, it } from 'vitest';
import { lossOf } from '../../../src/diagnosis/evidence.ts';
import { incidentMessage } from '../../../src/diagnosis/incident-record.ts';
import type { Span } from '../../../src/inspect/review/timeline.ts';
import { reviewTimeline, type TimelineOptions } from '../../../src/cli/review/timeline.ts';
import { fakeIo, sources } from './support/commands.ts';
import { at, changeLine, refusalLine } from './support/log-lines.ts';

async function draw(output: TimelineOptions['output'], lines: readonly string[], env = {}): Promise<string> {
  const { io, written } = fakeIo(lines, { columns: 60, env });
  expect(await reviewTimeline({ ...sources, lock: 'lease/orders', namespace: 'team', output }, io)).toBe(0);
  return written.out;
}

/** Square brackets mark exact times. */
async function spansOf(...lines: readonly string[]): Promise<string> {
  const { spans } = JSON.parse(await draw('json', lines)) as {
    spans: (Span & Record<'from' | 'to', string>)[];
  };
  const texts = spans.map(
    ({ kind, holder, from, to, isFromKnown, isToKnown }) =>
      `${isFromKnown ? '[' : '('}${from.slice(11, 19)} ${holder ?? kind} ${to.slice(11, 19)}${isToKnown ? ']' : ')'}`,
  );
  return texts.join(' ');
}

describe('lockwarden review timeline', () => {
  const taken = changeLine('03:00:00', 'x', 'a-0');
  const lines = [taken, refusalLine('03:05:00'), changeLine('03:10:00', 'a-0', null)];

  it('shows who held the lock, and when it was free', async () =>
    expect(await spansOf(taken, changeLine('03:02:00', 'a-0', null), changeLine('03:03:00', null, 'c'))).toBe(
      '(02:59:45 x 03:00:00] [03:00:00 a-0 03:02:00] [03:02:00 free 03:03:00] [03:03:00 c 03:03:15)',
    ));

  it('shows a thief that never renewed the lock', async () => {
    const stampMs = Date.parse(at('03:00:00')) - 300;
    const known = {
      lock: 'lease/team/orders',
      ending: 'expired',
      holder: 'thief',
      leaseMs: 15_000,
      isLastRenewal: true,
      isElection: true,
    } as const;
    const loss = lossOf({ ...known, atMs: stampMs, next: { holder: 'b', atMs: Date.parse(at('03:00:21')) } });
    const observed = JSON.stringify({ loss, facts: [] });
    const incident = JSON.stringify({
      time: at('03:00:22'),
      msg: incidentMessage,
      lock: loss.lock,
      observed,
    });
    expect(
      await spansOf(changeLine('03:00:00', 'a', 'thief'), changeLine('03:00:21', 'thief', 'b'), incident),
    ).toBe('(02:59:45 a 03:00:00] [03:00:00 thief 03:00:00] [03:00:00 free 03:00:21] [03:00:21 b 03:00:36)');
  });

  it('leaves out candidates that were allowed to take the lock, but lost the race', async () => {
    const race = ['b', 'c', 'd'].map((each) => changeLine('03:00:00', 'a', each, { reviewUid: each }));
    expect(await spansOf(...race, changeLine('03:02:00', 'c', null))).toBe(
      '(02:59:45 a 03:00:00] [03:00:00 c 03:02:00] [03:02:00 free 03:02:15)',
    );
  });

  it('marks a period as unknown if a change is missing', async () =>
    expect(await spansOf(taken, refusalLine('03:01:00'), changeLine('03:05:00', 'c', 'd'))).toBe(
      '(02:59:45 x 03:00:00] [03:00:00 a-0 03:01:00) (03:01:00 unknown 03:05:00) [03:05:00 d 03:05:15)',
    ));

  it('takes the holder from a refusal, unless the lock was deleted', async () => {
    expect(await spansOf(refusalLine('03:01:00'))).toBe('(03:00:45 a-0 03:01:15)');
    expect(await spansOf(refusalLine('03:01:00', { rule: 'C3' }))).toBe('');
  });

  it('counts a takeover that was only warned about as one change', async () => {
    const warned = refusalLine('03:01:00', { msg: 'lock write warned about', reviewUid: 'u' });
    const expected = '(03:00:45 a-0 03:01:00] [03:01:00 b-0 03:01:15)';
    expect(await spansOf(warned)).toBe(expected);
    expect(await spansOf(warned, changeLine('03:01:00', 'a-0', 'b-0', { reviewUid: 'u' }))).toBe(expected);
  });

  it('fits the terminal, and uses ASCII if the locale is not UTF-8', async () => {
    const drawn = await draw('text', lines, { LANG: 'C.UTF-8' });
    expect(drawn).toContain('a-0          ██████████████');
    expect(drawn).toContain('✗');
    // Only times of the logs: x held the lock before the first line, and nobody after the last.
    expect(drawn).toMatch(/\n- +2026-03-01T03:00:00Z +- +x /);
    expect(drawn).toMatch(/\n2026-03-01T03:10:00Z +- +- +\(nobody\) /);
    const picture = drawn.split('\n').slice(4, 10);
    expect(Math.max(...picture.map((each) => each.length))).toBeLessThanOrEqual(60);
    const ascii = await draw('text', lines, { LANG: 'C' });
    expect(ascii).toContain('##########');
    expect(ascii).toMatch(/^[\n\x20-\x7e]*$/);
  });

  it('writes HTML with escaped text and without external resources', async () => {
    const hostile = '</title><script>alert(1)</script>"\'&';
    const html = await draw('html', [...lines, changeLine('03:12:00', null, hostile)]);
    expect(html).not.toContain('<script');
    expect(html).not.toMatch(/(?:src|href)=|url\((?!#)|@import/);
    expect(html).toContain('&lt;/title&gt;&lt;script&gt;');
    expect(html).toContain("default-src 'none'");
    expect(html.match(/<rect class="held/g)?.length).toBe(3);
    expect(html).toContain('<polygon class="Deny"');
  });

  it('writes JSON, and fails if the logs are about other locks', async () => {
    expect(JSON.parse(await draw('json', lines))).toMatchObject({
      spans: [
        { holder: 'x' },
        { holder: 'a-0', from: at('03:00:00'), durationMs: 600_000 },
        { kind: 'free' },
      ],
      rejections: [{ reviewUid: 'review-03:05:00' }],
    });
    await expect(draw('json', [refusalLine('03:00:00', { name: 'x' })])).rejects.toThrow(
      'the logs do not mention `lease/orders`',
    );
  });
});
