import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const signals = fileURLToPath(new URL('../../../../src/commands/cli/signals.ts', import.meta.url));
const script = `
  const { listenForShutdown } = await import(${JSON.stringify(signals)});
  const { first } = listenForShutdown();
  console.log('listening');
  setInterval(() => undefined, 1_000);
  console.log(await first);
  process.exit();
`;

test('a command that npm runs ends with npm, though nobody signals it', async () => {
  // As npm does it. With a second command, the shell does not become the first.
  const shell = spawn('/bin/sh', ['-c', '"$0" --input-type=module -e "$1"; :', process.execPath, script], {
    env: { ...process.env, npm_lifecycle_event: 'lockwarden' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const output = shell.stdout.setEncoding('utf8');
  expect(await once(output, 'data')).toEqual(['listening\n']);
  shell.kill('SIGKILL');
  expect(await once(output, 'data')).toEqual(['SIGTERM\n']);
});
