import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';

const module = new URL('../../../tools/image/compile-cache.ts', import.meta.url).href;
let home: string;
let compiled: string;

beforeEach(() => {
  home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'home-')));
  compiled = join(home, '.cache/lockwarden/compiled');
  fs.writeFileSync(
    join(home, 'program.mjs'),
    `import { getCompileCacheDir } from 'node:module';
import { useCompileCache } from '${module}';
useCompileCache(new URL(import.meta.url));
process.stdout.write(getCompileCacheDir() ?? '');`,
  );
});

afterEach(() => fs.rmSync(home, { recursive: true }));

/** The folder that the program has given to Node, or null. */
function cacheOf(env: NodeJS.ProcessEnv = {}, program = 'program.mjs'): string | null {
  const options = { env: { HOME: home, ...env }, encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(home, program)], options);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return stdout === '' ? null : dirname(stdout);
}

it('an installation keeps one folder, which is closed to others', () => {
  const folder = cacheOf() ?? '';
  expect(dirname(folder)).toBe(compiled);
  expect(fs.statSync(folder).mode & 0o777).toBe(0o700);
  expect(cacheOf()).toBe(folder);
});

it.each(['LOCKWARDEN_CACHE', 'XDG_CACHE_HOME'])('%s moves the cache', (name) => {
  expect(dirname(cacheOf({ [name]: join(home, 'other') }) ?? '')).toBe(
    join(home, 'other/lockwarden/compiled'),
  );
});

it('leaves the choice to the variables of Node', () => {
  expect(cacheOf({ NODE_DISABLE_COMPILE_CACHE: '1' })).toBeNull();
  expect(cacheOf({ NODE_COMPILE_CACHE: join(home, 'chosen') })).toBe(join(home, 'chosen'));
  expect(fs.readdirSync(home)).not.toContain('.cache');
});

it.each(['missing', 'program.mjs'])('does without a cache if the home is `%s`', (name) => {
  expect(cacheOf({ HOME: join(home, name) })).toBeNull();
  expect(fs.readdirSync(home)).toEqual(['program.mjs']);
});

it.each([{ HOME: '' }, { XDG_CACHE_HOME: 'relative' }])(
  'puts no cache into the working folder with %j',
  (env) => {
    expect(cacheOf(env)).toBeNull();
  },
);

it.each([
  ['.', 0o1777],
  ['.', 0o770],
  ['..', 0o707],
  ['../..', 0o777],
  ['../../../..', 0o777],
])('does without a cache if others can write to `%s` from its folder', (path, mode) => {
  fs.chmodSync(join(cacheOf() ?? compiled, path), mode);
  expect(cacheOf()).toBeNull();
});

it('does not follow a link into a folder that others can write to', () => {
  fs.mkdirSync(join(home, 'open/cache'), { recursive: true, mode: 0o700 });
  fs.symlinkSync(join(home, 'open/cache'), join(home, '.cache'));
  expect(cacheOf()).toContain(join(home, 'open/cache'));
  fs.chmodSync(join(home, 'open'), 0o777);
  expect(cacheOf()).toBeNull();
});

// Only root can give a folder away.
it.runIf(process.geteuid?.() === 0)('leaves the home of another user alone, as under sudo', () => {
  fs.chownSync(home, 65_532, 65_532);
  expect(cacheOf()).toBeNull();
  expect(fs.readdirSync(home)).toEqual(['program.mjs']);
});

it('keeps the four newest installations, and deletes nothing else', () => {
  fs.mkdirSync(join(compiled, 'notes'), { recursive: true, mode: 0o700 });
  const folders = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => {
    fs.copyFileSync(join(home, 'program.mjs'), join(home, `${name}.mjs`));
    return basename(cacheOf({}, `${name}.mjs`) ?? '');
  });
  expect(fs.readdirSync(compiled).sort()).toEqual(['notes', ...folders.slice(2)].sort());
});
