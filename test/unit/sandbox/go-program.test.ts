import { dirname } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Machine } from '../../support/sandbox/machine.ts';
import { buildGoProgramIfNotCached } from '../../../tools/go-program.ts';

it('a Go program is built once for each version of its sources, and only the build needs Go', async () => {
  const machine = new Machine();
  const withoutGo = { env: { ...machine.env, PATH: machine.home } };
  const moduleDir = dirname(machine.write('module/go.mod', 'module example\n'));
  machine.write('module/elector/main.go', 'package main\n');
  const program = { name: 'elector', moduleDir, packagePath: './elector' };
  await expect(buildGoProgramIfNotCached(program, withoutGo)).rejects.toMatchObject({
    code: 'ToolMissing',
    message: 'Go was not found (spawn go ENOENT); install Go >= 1.27',
  });

  const first = await buildGoProgramIfNotCached(program, machine);
  machine.write('module/README', 'not a source\n');
  expect(await buildGoProgramIfNotCached(program, machine)).toBe(first);
  expect(await buildGoProgramIfNotCached(program, withoutGo)).toBe(first);
  expect(machine.builds).toBe(1);

  machine.write('module/elector/main.go', 'package main\nfunc main() {}\n');
  expect(await buildGoProgramIfNotCached(program, machine)).not.toBe(first);
  expect(machine.builds).toBe(2);
});

it.each([
  ['darwin', 2],
  ['linux', 1],
] as const)(
  'on %s, a program for this machine and one for Linux take %d builds',
  async (platform, builds) => {
    const mock = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
    onTestFinished(() => mock.mockRestore());
    const machine = new Machine();
    machine.env['GOOS'] = 'windows';
    const moduleDir = dirname(machine.write('module/go.mod', 'module example\n'));
    const program = { name: 'elector', moduleDir, packagePath: '.' };
    await buildGoProgramIfNotCached({ ...program, os: 'linux' }, machine);
    expect(machine.read('built-for')).toBe('linux');
    await buildGoProgramIfNotCached(program, machine);
    expect(machine.read('built-for')).toBe(builds === 1 ? 'linux' : '');
    expect(machine.builds).toBe(builds);
  },
);
