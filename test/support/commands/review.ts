/** Runs the `review` commands in this process, and captures their output. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, onTestFinished } from 'vitest';
import type { ReviewCommandOptions } from '../../../src/commands/review/options.ts';
import { runReviewCommand } from '../../../src/commands/review/review.ts';
import type { RejectionRecord } from '../../../src/webhook/log/record-schema.ts';
import { patience } from '../patience.ts';
import { processIo, type CommandIo } from '../../../src/commands/cli/io.ts';

type Output = Record<'out' | 'err', string>;

interface Listed {
  readonly rejections: readonly RejectionRecord[];
  readonly leftOut: number;
  readonly uids: readonly string[];
  readonly err: string;
}

export const sources = {
  files: [],
  cluster: false,
  lockwardenNamespace: 'lockwarden-system',
};
const defaults: ReviewCommandOptions = { ...sources, output: 'json', follow: false };

/** A file that is removed after the test. */
export function tempFile(...lines: readonly string[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'lockwarden-review-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'file'), `${lines.join('\n')}\n`);
  return join(folder, 'file');
}

/** `stdin` has the lines that are piped in. Sleeps take a fiftieth of their time. */
export function fakeIo(
  stdin?: readonly string[],
  { isTTY = false, columns = 100, env = {} } = {},
): { io: CommandIo; written: Output } {
  const real = processIo();
  const written = { out: '', err: '' };
  const io: CommandIo = {
    ...real,
    stdout: { isTTY, columns, write: (text) => (written.out += text) },
    stderr: { write: (text) => (written.err += text) },
    stdin: () => Readable.from(stdin ?? []).map((line: string) => Buffer.from(`${line}\n`)),
    stdinIsTerminal: stdin === undefined,
    env,
    sleep: (ms, signal) => real.sleep(ms / 50, signal),
    interrupted: () => new Promise(() => undefined),
  };
  return { io, written };
}

export async function run(
  options: Partial<ReviewCommandOptions>,
  ...terminal: Parameters<typeof fakeIo>
): Promise<Output> {
  const { io, written } = fakeIo(...terminal);
  expect(await runReviewCommand({ ...defaults, ...options }, io)).toBe(0);
  return written;
}

/** The output of `-o json`. */
export async function list(...args: Parameters<typeof run>): Promise<Listed> {
  const { out, err } = await run(...args);
  const { rejections, leftOut } = JSON.parse(out) as Listed;
  return { rejections, leftOut, uids: rejections.map(({ reviewUid }) => reviewUid), err };
}

/** Starts `review -f`, and interrupts it after the test. The result waits until exactly these `UID xCOUNT` have been printed. */
export function follow(
  options: Partial<ReviewCommandOptions>,
  overrides: Partial<CommandIo> = {},
): (...expected: string[]) => Promise<void> {
  const { io, written } = fakeIo();
  const interrupt = Promise.withResolvers<null>();
  const done = runReviewCommand(
    { ...defaults, ...options, follow: true },
    { ...io, ...overrides, interrupted: () => interrupt.promise },
  );
  const printed = () =>
    (written.out.match(/.+/g) ?? [])
      .map((line) => JSON.parse(line) as RejectionRecord)
      .map(({ reviewUid, count }) => `${reviewUid} x${count}`);
  onTestFinished(async () => {
    const before = written.out;
    interrupt.resolve(null);
    expect([await done, written.out]).toEqual([0, before]);
  });
  return async (...expected) => {
    await expect.poll(printed, patience).toEqual(expected);
  };
}
