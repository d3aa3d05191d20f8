/** A copy of the checkout that has an empty list of extras, and none of their folders. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { root } from '../project/style/tree.ts';
import { testFourUses } from '../smoke/four-uses.ts';
import { run } from './support.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockwarden-without-extras-'));
const inCopy = (path: string): string => join(folder, path);
const program = inCopy('dist/lockwarden.js');
const emptyList = `import type { Extra } from '../commands/extra.ts';
export const extras: readonly Extra[] = [];`;

beforeAll(async () => {
  const filter = (path: string): boolean => path !== join(root, 'src/extras');
  for (const name of [
    'bin',
    'src',
    'tools',
    'manifests',
    'Dockerfile',
    'LICENSE',
    'package.json',
    'tsconfig.json',
  ])
    cpSync(join(root, name), inCopy(name), { recursive: true, filter });
  symlinkSync(join(root, 'node_modules'), inCopy('node_modules'));
  mkdirSync(inCopy('src/extras'));
  writeFileSync(inCopy('src/extras/list.ts'), emptyList);
  // The command, and the program for Secrets.
  expect(await run(process.execPath, ['tools/package/command.ts', 'dist'], folder)).toMatchObject({
    code: 0,
    stderr: '',
  });
});

afterAll(() => rmSync(folder, { recursive: true }));

it('passes the type check', async () => {
  writeFileSync(
    inCopy('tsconfig.src.json'),
    JSON.stringify({ extends: './tsconfig.json', include: ['src'] }),
  );
  expect(await run(inCopy('node_modules/.bin/tsc'), ['-p', 'tsconfig.src.json'], folder)).toMatchObject({
    code: 0,
    stdout: '',
  });
});

it('has the commands of the product, and no others', async () => {
  const { stdout } = await run(process.execPath, [program, '--help'], folder);
  const listed = stdout.match(/(?<=^ {2})[a-z]+(?= {2})/gm);
  expect(listed?.join(' ')).toBe(
    'install lint review test status locks explain suspend resume release certs uninstall render serve completion version help',
  );
});

describe('does the four uses', () => testFourUses(program));
