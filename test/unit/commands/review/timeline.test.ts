import { describe, expect, it } from 'vitest';
import { runReviewTimelineCommand, type TimelineOptions } from '../../../../src/commands/review/timeline.ts';
import { textWidth } from '../../../../src/text/print/width.ts';
import { at, changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { fakeIo, sources } from '../../../support/commands/review.ts';

async function draw(output: TimelineOptions['output'], lines: readonly string[], env = {}): Promise<string> {
  const { io, written } = fakeIo(lines, { columns: 60, env });
  expect(
    await runReviewTimelineCommand({ ...sources, lock: 'lease/orders', namespace: 'team', output }, io),
  ).toBe(0);
  return written.out;
}

describe('lockwarden review timeline', () => {
  const taken = changeLine('03:00:00', 'x', 'a-0');
  const lines = [taken, rejectionLine('03:05:00'), changeLine('03:10:00', 'a-0', null)];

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

  it('fits the terminal with a holder of wide characters', async () => {
    const drawn = await draw(
      'text',
      [...lines, changeLine('03:12:00', null, '订单-0'), rejectionLine('03:20:00', { holder: '订单-0' })],
      { LANG: 'C.UTF-8' },
    );
    const lanes = drawn.split('\n').filter((each) => each.includes('█'));
    const widths = lanes.map((each) => textWidth(each));
    expect(lanes.some((each) => each.startsWith('订单-0'))).toBe(true);
    expect(Math.max(...widths)).toBeLessThanOrEqual(60);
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
    await expect(draw('json', [rejectionLine('03:00:00', { name: 'x' })])).rejects.toThrow(
      'the logs do not mention `lease/orders`',
    );
  });
});
