/** No test reaches the contributor's cluster, or depends on the contributor's settings. */
import { execFile, execFileSync, execSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';

import type { Command } from 'commander';
import { describe, expect, it, onTestFinished } from 'vitest';

import { buildCommandTree } from '../../../src/commands/program.ts';
import { formatKubeconfig } from '../../../src/sandbox/kubeconfig.ts';
import { loadKubeconfig } from '../../../src/kube-client/login/kubeconfig.ts';
import { isInstalled } from '../../../tools/run.ts';
import { isolate, noKubeconfig, noServer } from '../../support/environment.ts';
import { files, imports, read, root } from '../style/tree.ts';

function variablesOf({ options, commands }: Command): string[] {
  return [...options.flatMap(({ envVar }) => envVar ?? []), ...commands.flatMap(variablesOf)];
}

const allSet = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, 'set']));

it.each(files('vitest*.config.ts'))('%s removes the cluster and the settings, and keeps the rest', (path) => {
  const settings = variablesOf(buildCommandTree(''));
  const guides = ['CONTRIBUTING.md', ...files('test/{README.md,search/README.md,simulation/README.md}')];
  const documented = guides.flatMap((page) => read(page).match(/\bLOCKWARDEN_[A-Z_]+/g) ?? []);
  expect(settings).toContain('LOCKWARDEN_KUBECONFIG');
  expect(documented).toEqual(expect.arrayContaining(['LOCKWARDEN_CACHE', 'LOCKWARDEN_STORY']));
  const removed = allSet([...settings, 'KUBERNETES_SERVICE_HOST', 'KUBERNETES_MASTER', 'HELM_KUBEAPISERVER']);
  const own = documented.filter((name) => !settings.includes(name));
  const kept = allSet([...own, 'HOME', 'XDG_CACHE_HOME', 'GOCACHE', 'KUBEBUILDER_ASSETS']);
  const script = `await import('./${path}'); console.log(JSON.stringify(process.env));`;
  const options = { cwd: root, env: { ...removed, ...kept, KUBECONFIG: 'set' }, encoding: 'utf8' } as const;
  const env = JSON.parse(
    execFileSync(process.execPath, ['--input-type=module', '-e', script], options),
  ) as object;
  expect(env).toMatchObject({ ...kept, KUBECONFIG: noKubeconfig, KUBERNETES_MASTER: noServer });
  expect(Object.keys(env).filter((name) => name in removed)).toEqual(['KUBERNETES_MASTER']);
});

it('the processes that a test starts are cut off too', () =>
  expect(execFileSync('printenv', ['KUBECONFIG'], { encoding: 'utf8' }).trim()).toBe(noKubeconfig));

it('so are those that get variables of their own', async () => {
  const options = { env: { PATH: process.env['PATH'] }, encoding: 'utf8' } as const;
  const names = ['HOME', 'KUBERNETES_MASTER'];
  const outputs = [
    spawnSync('printenv', names, options).stdout,
    execFileSync('printenv', names, options),
    execSync(`printenv ${names.join(' ')}`, options),
    (await promisify(execFile)('printenv', names, options)).stdout,
    await text(spawn('printenv', names, options).stdout),
  ];
  expect(new Set(outputs)).toEqual(new Set([`${homedir()}\n${noServer}\n`]));
});

it('the kubeconfig in the home folder is not read', () => {
  const home = mkdtempSync(join(tmpdir(), 'home-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  mkdirSync(join(home, '.kube'));
  const theirs = { name: 'theirs', server: 'https://127.0.0.1:1', authority: '', user: { token: 'none' } };
  writeFileSync(join(home, '.kube/config'), formatKubeconfig(theirs));
  expect(loadKubeconfig({ home, environment: {} }).getCurrentContext()).toBe('theirs');
  expect(() => loadKubeconfig({ home, environment: isolate({}) })).toThrow('no file of KUBECONFIG');
});

it('each benchmark and recorder is cut off', () => {
  const scripts = [...files('bench/*.ts'), ...files('test/**/record{,-locks}.ts')];
  const open = scripts.filter((path) => !imports(path).includes('test/support/cut-off.ts'));
  expect(open).toEqual(['bench/run.ts']);
});

/** A contributor whose `~/.kube/config` names a server that counts its requests. */
async function contributor() {
  const requests: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    requests.push(url);
    response.writeHead(404).end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const home = mkdtempSync(join(tmpdir(), 'home-'));
  onTestFinished(() => {
    server.close();
    rmSync(home, { recursive: true });
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  mkdirSync(join(home, '.kube'));
  writeFileSync(join(home, '.npmrc'), 'a setting');
  writeFileSync(
    join(home, '.kube/config'),
    formatKubeconfig({ name: 'theirs', server: url, authority: '', user: { token: 'none' } }),
  );
  /** Runs the commands from a process that has imported `module`, as a test does. */
  const run = async (module: string, commands: string) => {
    const script = `await import('${module}');
      process.exitCode = child_process.spawnSync('sh', ['-c', process.argv[1]], { stdio: [0, 1, 1] }).status;`;
    const env = { PATH: process.env['PATH'], HOME: home, KUBERNETES_MASTER: url };
    const child = spawn(process.execPath, ['--input-type=module', '-e', script, commands], {
      cwd: root,
      env,
    });
    const [output, [code]] = await Promise.all([
      text(child.stdout),
      once(child, 'close') as Promise<[number]>,
    ]);
    return { output, code };
  };
  return { home, requests, run };
}

describe.each([
  {
    name: 'lockwarden',
    command: `'${process.execPath}' bin/lockwarden.js locks`,
    failure: 'give --kubeconfig',
  },
  { name: 'kubectl', command: 'kubectl get namespaces', failure: '127.0.0.1:0' },
  { name: 'helm', command: 'helm list', failure: '127.0.0.1:0' },
])('$name', ({ name, command, failure }) => {
  const itIfInstalled = it.runIf(name === 'lockwarden' || isInstalled(name));

  itIfInstalled('reaches the contributor’s cluster if it is not cut off', async () => {
    const { requests, run } = await contributor();
    await run('node:os', `KUBECONFIG= ${command}`);
    expect(requests).not.toEqual([]);
  });

  itIfInstalled.each(['', 'KUBECONFIG=', 'KUBECONFIG=wrong', 'unset KUBECONFIG;'])(
    'fails, and reaches no cluster, after `%s`',
    async (mistake) => {
      const { requests, run } = await contributor();
      const { code, output } = await run('./test/support/cut-off.ts', `${mistake} ${command}`);
      expect(output).toContain(failure);
      expect(code).not.toBe(0);
      expect(requests).toEqual([]);
    },
  );
});

it('the rest of the home folder is still found, and is left as it was', async () => {
  const { home, run } = await contributor();
  const { output } = await run('./test/support/cut-off.ts', 'cat ~/.npmrc; echo " $XDG_CACHE_HOME"');
  expect(output).toBe(`a setting ${home}/.cache\n`);
  expect(readdirSync(home, { recursive: true, encoding: 'utf8' }).sort()).toEqual([
    '.kube',
    '.kube/config',
    '.npmrc',
  ]);
});
