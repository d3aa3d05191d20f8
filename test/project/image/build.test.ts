/** What `npm run image` asks of Docker. test/packed/dockerfile.test.ts runs the builder's steps. */
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';

import { runCommand } from '../../../src/sandbox/run-command.ts';
import { ownVersion } from '../../../src/runtime/version.ts';
import { pinnedBase } from '../../../tools/image/dockerfile.ts';
import { Machine } from '../../support/sandbox/machine.ts';
import { root } from '../style/tree.ts';

const script = join(root, 'tools/image/build.ts');

it('without variables, Docker builds the program itself, on the pinned base', async () => {
  const machine = new Machine();
  machine.script('bin/docker', String.raw`printf '%s\n' "$@"`);
  const { exitCode, stdout } = await runCommand(process.execPath, [script], { env: machine.env });
  const settings = [`BASE=${pinnedBase()}`, `BUILDER=${pinnedBase()}`, `VERSION=${ownVersion()}`];
  expect(stdout.trim().split('\n')).toEqual([
    ...['build', '--tag', `lockwarden:${ownVersion()}`],
    ...settings.flatMap((each) => ['--build-arg', each]),
    root,
  ]);
  expect(exitCode).toBe(0);
});

/** Runs the script with a Docker that notes its arguments, and ends a push with this exit code. */
async function pushTo(registry: string, pushExitCode = 0) {
  const machine = new Machine();
  machine.write('calls', '');
  machine.script(
    'bin/docker',
    `echo "$*" >> "$HOME/calls"
case "$*" in *.Id*) echo sha256:0123456789abcdef ;; push*) exit ${pushExitCode} ;; esac`,
  );
  const options = { env: machine.env, extendEnv: false, reject: false };
  const { exitCode, stdout, stderr } = await execa(
    process.execPath,
    [script, '--registry', registry],
    options,
  );
  return { exitCode, stdout, stderr, calls: machine.read('calls') };
}

it('with --registry, it pushes the image, and prints the name and the values for Helm', async () => {
  const { exitCode, stdout, calls } = await pushTo('registry.example/team');
  const repository = 'registry.example/team/lockwarden';
  const tag = `${ownVersion()}-0123456789ab`;
  expect(calls).toContain(`\npush ${repository}:${tag}\n`);
  expect(stdout.trim().split('\n')).toEqual([
    `Pushed ${repository}:${tag}`,
    `For Helm: --set image.repository=${repository},image.tag=${tag}`,
  ]);
  expect(exitCode).toBe(0);
});

it('a failed push names no image', async () => {
  const { exitCode, stdout, stderr } = await pushTo('registry.example/team', 1);
  expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: '' });
  expect(stderr).toContain('the image was not pushed');
});

it('a registry with a tag is rejected before anything is built', async () => {
  const { exitCode, stderr, calls } = await pushTo('registry.example/lockwarden:1');
  expect({ exitCode, calls }).toEqual({ exitCode: 1, calls: '' });
  expect(stderr).toContain('without a tag');
});
