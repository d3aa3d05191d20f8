/** The manual's installation from a git address, with the real npm. It installs every dependency twice, so package.test.ts only imitates it. */
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';

import { expect, it, onTestFinished } from 'vitest';

import { ownVersion } from '../../src/runtime/version.ts';
import { root } from '../project/style/tree.ts';
import { run, systemPath } from './support.ts';

it('npm builds and installs a command that works', { tags: 'trial', timeout: 900_000 }, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-git-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const variables = [`PATH=${systemPath}`, `LOCKWARDEN_CACHE=${folder}`];
  const succeed = async (cwd: string, command: string, ...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run('env', [...variables, command, ...args], cwd);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  // A repository of its own also has the changes that are not committed yet.
  const repository = join(folder, 'repository');
  const isLeftOut = /^(?:\.(?!npmrc|gitignore)|(?:node_modules|dist|build|reports)$)/;
  await cp(root, repository, { recursive: true, filter: (path) => !isLeftOut.test(relative(root, path)) });
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false'];
  for (const command of ['init', 'add .', 'commit --quiet --message=all'])
    await succeed(repository, 'git', ...settings.flatMap((each) => ['-c', each]), ...command.split(' '));

  const flags = ['--global', '--install-links', '--allow-git=all', `--prefix=${folder}`, '--prefer-offline'];
  await succeed(folder, 'npm', 'install', ...flags, `git+file://${repository}`);
  const command = join(folder, 'bin/lockwarden');
  expect(await succeed(folder, command, '--version')).toBe(`${ownVersion()}\n`);
  await succeed(folder, command, 'test', 'lib/node_modules/lockwarden/policies/audit-only');
});
