/** Runs the commands of a documentation page. */
import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { quoteForShell } from '../../../src/text/print/shell.ts';
import { isInstalled } from '../../../tools/run.ts';
import { saveFilesOnPage, read } from '../../project/style/tree.ts';
import { ownProgram } from './serve-process.ts';

/**
 * Runs each block of commands in `shell` and expects the whole output that the next block shows. A command may fail only if the page shows
 * an error. A YAML block is saved under the name in its first line. `beforehand` and `afterwards` run more commands in the same folder.
 * The output of commands that match `differing` is not compared, and those that match `skipped` are not run.
 */
export async function runPageCommands(
  path: string,
  kubeconfig: string,
  { beforehand, afterwards, differing, skipped, shell = 'bash' }: PageOptions,
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-page-'));
  try {
    const command = `#!/bin/sh\nexec '${process.execPath}' '${ownProgram}' "$@"\n`;
    await writeFile(join(folder, 'lockwarden'), command, { mode: 0o755 });
    const env = { ...process.env, KUBECONFIG: kubeconfig, PATH: `${folder}:${process.env['PATH'] ?? ''}` };
    const run = async (commands: string): Promise<Ran> => {
      const bash = spawn('bash', ['-eo', 'pipefail', '-c', `exec 2>&1\n${commands}`], { cwd: folder, env });
      const ended = new Promise<number | null>((resolveCode) => bash.once('close', resolveCode));
      return { output: await text(bash.stdout), code: await ended };
    };
    const options = shell === 'fish' ? '--no-config' : '-f -e -o pipefail';
    const paste = (commands: string): Promise<Ran> =>
      run(
        shell === 'bash' || !isInstalled(shell)
          ? commands
          : `${shell} ${options} -c ${quoteForShell(commands)}`,
      );
    saveFilesOnPage(path, folder);
    const blocks = [...read(path).matchAll(/^```sh\n(.*?)^```\n(?:\n^```\n(.*?)^```\n)?/gms)].filter(
      ([, commands = '']) => skipped?.test(commands) !== true,
    );
    expect(blocks.length).toBeGreaterThan(0);
    await beforehand?.(run);
    for (const [, commands = '', shown] of blocks) {
      const { output, code } = await paste(commands);
      if (shown !== undefined && differing?.test(commands) !== true)
        expect(comparable(output), `${commands}${output}`).toBe(comparable(shown));
      expect(code, `${commands}${output}`).toBe(shown?.startsWith('Error') ? 1 : 0);
    }
    await afterwards?.(run);
  } finally {
    await rm(folder, { recursive: true });
  }
}

interface PageOptions {
  readonly beforehand?: (run: (commands: string) => Promise<Ran>) => Promise<void>;
  readonly afterwards?: (run: (commands: string) => Promise<Ran>) => Promise<void>;
  readonly differing?: RegExp;
  readonly skipped?: RegExp;
  /** bash takes the place of a shell that is not installed. */
  readonly shell?: 'bash' | 'zsh' | 'fish';
}

interface Ran {
  readonly output: string;
  readonly code: number | null;
}

/** Masks what differs between runs: times, durations, UIDs, the version, the width of columns, and which of two webhooks answered first. */
function comparable(output: string): string {
  return output
    .replaceAll(/ +/g, ' ')
    .replaceAll('"not-expired.leases.', '"leases.')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    .replaceAll(/\b[\da-f]{8}(-[\da-f]{4,12})+/g, 'UID')
    .replaceAll(/\(\d+\.\d+\.\d[\w.-]*,/g, '(VERSION,')
    .replaceAll(/\b[\d.]+ ?(ms|s|m)\b(( to)? [\d.]+ ?s\b)?/g, 'SPAN')
    .trim();
}
