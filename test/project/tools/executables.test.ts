import { mkdtempSync, readFileSync, realpathSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from '../../../tools/image/bundle.ts';
import { copyNode } from '../../../tools/release/executables.ts';

it('puts Node’s licence into an archive, with its binary', () => {
  const folder = mkdtempSync(join(tmpdir(), 'lockwarden-archive-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const executable = copyNode(dirname(dirname(realpathSync(join(root, 'node_modules/.bin/node')))), folder);
  expect(statSync(executable).mode & 0o100).toBe(0o100);
  expect(readFileSync(join(folder, 'NODE_LICENSE'), 'utf8')).toMatch(
    /^Node\.js is licensed[^]*- V8, located/,
  );
});
