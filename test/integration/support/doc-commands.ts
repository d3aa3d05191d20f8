/** Runs the commands of a documentation page. */
import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { read } from '../../project/style/tree.ts';
import { ownProgram } from './serve-process.ts';

/**
 * Runs each block of commands with bash and expects the output shown in the next block, in which `…` matches any text. A command
 * may fail only if the page shows an error.
 */
export async function runPageCommands(path: string, kubeconfig: string): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-page-'));
  try {
    const command = `#!/bin/sh\nexec '${process.execPath}' '${ownProgram}' "$@"\n`;
    await writeFile(join(folder, 'lockwarden'), command, { mode: 0o755 });
    const env = { ...process.env, KUBECONFIG: kubeconfig, PATH: `${folder}:${process.env['PATH'] ?? ''}` };
    const blocks = [...read(path).matchAll(/^```sh\n(.*?)^```\n(?:\n^```\n(.*?)^```\n)?/gms)];
    expect(blocks.length).toBeGreaterThan(0);
    for (const [, commands = '', shown = ''] of blocks) {
      const bash = spawn('bash', ['-ec', `exec 2>&1\n${commands}`], { cwd: folder, env });
      const ended = new Promise((resolveCode) => bash.once('close', resolveCode));
      const output = oneLine(await text(bash.stdout));
      for (const part of shown.split('…')) expect(output, commands).toContain(oneLine(part));
      expect(await ended, `${commands}${output}`).toBe(shown.startsWith('Error') ? 1 : 0);
    }
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** Normalizes whitespace, because line breaks and column widths differ from those on the page. */
function oneLine(output: string): string {
  return output.replaceAll(/\s+/g, ' ').trim();
}
