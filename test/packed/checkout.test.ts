/** A copy of the checkout, which runs its bundle only while that is made of the files as they are. */
import {
  appendFileSync,
  cpSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';

import { root } from '../project/style/tree.ts';
import { run } from './support.ts';

let folder: string;
const inCopy = (path: string): string => join(folder, path);

/** The bundle's entry point is marked, so the output tells which of the two has run. */
async function whatRuns(): Promise<'bundle' | 'sources'> {
  const { code, stdout } = await run(process.execPath, ['bin/lockwarden.js', '--version'], folder);
  expect(code).toBe(0);
  return stdout.includes('bundle') ? 'bundle' : 'sources';
}

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'lockwarden checkout-'));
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
    cpSync(join(root, name), inCopy(name), { recursive: true });
  symlinkSync(join(root, 'node_modules'), inCopy('node_modules'));
});

beforeEach(async () => {
  expect(await run(process.execPath, ['tools/package/checkout.ts'], folder)).toMatchObject({ code: 0 });
  appendFileSync(inCopy('.bundle-checkout/lockwarden.js'), `\nconsole.log('bundle');`);
  expect(await whatRuns()).toBe('bundle');
});

afterAll(() => rmSync(folder, { recursive: true }));

it('an edit ends the bundle, even if the file keeps its size and its time of modification', async () => {
  const file = inCopy('src/core/lock.ts');
  const { atime, mtime } = statSync(file);
  writeFileSync(file, readFileSync(file));
  utimesSync(file, atime, mtime);
  expect(await whatRuns()).toBe('sources');
});

it('the bundle depends on libraries and tools too, and installs the same program as the sources', async () => {
  const digest = async () => {
    const { stdout } = await run(process.execPath, ['bin/lockwarden.js', 'install', '--print'], folder);
    return [...new Set(stdout.match(/lockwarden-program-\w+/g))];
  };
  const compared = readFileSync(inCopy('.bundle-checkout/sources.json'), 'utf8');
  for (const path of [
    'node_modules/commander/',
    'browser/refresh.js',
    'tools/image/replacements.ts',
    '"Dockerfile"',
  ])
    expect(compared).toContain(path);
  const ofBundle = await digest();
  rmSync(inCopy('.bundle-checkout'), { recursive: true });
  expect(ofBundle).toHaveLength(1);
  expect(await digest()).toEqual(ofBundle);
});

it('a build that fails leaves no bundle that would run', async () => {
  const file = inCopy('src/commands/certs/report.ts');
  const text = readFileSync(file, 'utf8');
  writeFileSync(file, `${text}\nconst`);
  expect(await run(process.execPath, ['tools/package/checkout.ts'], folder)).toMatchObject({ code: 1 });
  writeFileSync(file, text);
  expect(await whatRuns()).toBe('sources');
});
