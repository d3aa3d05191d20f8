/** Runs the programs of the image and of the Secrets with the image's entry point, but outside a container. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

import { afterAll, beforeAll, describe, expect, inject, it, onTestFinished } from 'vitest';

import type { Program } from '../../src/commands/install/program.ts';
import { shippedProgram } from '../../src/commands/install/shipped.ts';
import { createKubeClient } from '../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { startControlPlane, type ControlPlane } from '../../src/sandbox/control-plane.ts';
import { killProcessOnExit } from '../../src/sandbox/parent-watch.ts';
import { entrypointOf, ownDockerfile } from '../../tools/image/dockerfile.ts';
import { buildProgram } from '../../tools/image/program.ts';
import { createOwnNamespace } from '../integration/support/replica-set.ts';
import { onAnyPort } from '../integration/support/serve-process.ts';
import { read, root } from '../project/style/tree.ts';
import { mountProgram } from '../support/commands/program-volume.ts';
import { run, type ExitResult } from './support.ts';

let folder: string;
let volume: string;
let program: Program;
/** The arguments of `node` in a pod that gets the program from Secrets. */
let fromSecrets: readonly string[];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-program-'));
  await buildProgram(folder);
  volume = await mkdtemp(join(tmpdir(), 'lockwarden-pod-'));
  program = shippedProgram();
  fromSecrets = mountProgram(program, volume);
});

afterAll(() => Promise.all([folder, volume].map((each) => rm(each, { recursive: true }))));

/** The arguments of `node` in the image's entry point, with `/app` replaced by the local folder. */
function nodeArgs(): string[] {
  return entrypointOf(ownDockerfile())
    .slice(1)
    .map((word) => word.replace(/^\/app\b/, folder));
}

function lockwarden(...args: string[]): Promise<ExitResult> {
  return run(process.execPath, [...nodeArgs(), ...args], folder);
}

async function json(name: string): Promise<Record<string, unknown>> {
  return JSON.parse(await readFile(join(folder, name), 'utf8')) as Record<string, unknown>;
}

describe('the program of the image', () => {
  it('does not start on a base with an older Node', async () => {
    const pretend = `--import=data:text/javascript,Object.defineProperty(process.versions,'node',{value:'24.24.0'})`;
    const { code, stderr } = await run(process.execPath, [pretend, ...nodeArgs(), '--version'], folder);
    expect(code).toBe(2);
    expect(stderr).toContain('Node 24.24.0 is too old');
  });

  it('prints its version', async () => {
    const { version } = JSON.parse(read('package.json')) as { version: string };
    expect(await lockwarden('--version')).toMatchObject({ code: 0, stdout: `${version}\n` });
  });

  it('lints the bundled policies', async () => {
    expect(await lockwarden('lint', join(root, 'policies'))).toMatchObject({ code: 0, stderr: '' });
    expect(await lockwarden('lint', join(root, 'nothing'))).toMatchObject({ code: 2 });
  });

  it('keeps its compiled code in the cache', async () => {
    const cache = await mkdtemp(join(tmpdir(), 'lockwarden-cache-'));
    onTestFinished(() => rm(cache, { recursive: true }));
    const env = ['-i', `LOCKWARDEN_CACHE=${cache}`, process.execPath];
    expect(await run('env', [...env, ...nodeArgs(), '--version'], folder)).toMatchObject({
      code: 0,
      stderr: '',
    });
    expect(globSync('lockwarden/compiled/*/*/*', { cwd: cache }).length).toBeGreaterThan(5);
  });

  it('tests policies offline', async () => {
    const { code, stdout } = await lockwarden('test', join(root, 'policies'));
    expect(stdout).toMatch(/^[1-9]\d* passed in/m);
    expect(code).toBe(0);
  });

  it('says in one sentence that the embedded control plane is not part of it', async () => {
    const { code, stderr } = await lockwarden('start');
    expect(stderr).toMatch(/^lockwarden: the embedded control plane is not part of an image: [^\n]+\n$/);
    expect(code).toBe(1);
  });

  it('is a few megabytes, and can be read by everybody', async () => {
    const paths = globSync('**/*', { cwd: folder });
    const stats = await Promise.all(paths.map((path) => stat(join(folder, path))));
    // LIMIT: 13 MiB as measured, with two bundles and their maps to the sources; the generated models of client-node alone would be 5.
    expect(stats.reduce((sum, { size }) => sum + size, 0)).toBeLessThan(15 * 1024 * 1024);
    for (const each of stats) expect(each.mode & 0o777).toBe(each.isDirectory() ? 0o755 : 0o644);
  });

  it('does not bundle the unused undici', () => {
    const maps = globSync('bin/*.map', { cwd: folder });
    expect(maps.length).toBeGreaterThan(5);
    return Promise.all(
      maps.map(async (map) => {
        const { sources } = (await json(map)) as { sources: string[] };
        expect(sources.filter((source) => source.includes('node_modules/undici/'))).toEqual([]);
      }),
    );
  });

  it('includes an SBOM and the licences', async () => {
    const { components, metadata } = (await json('sbom.cdx.json')) as {
      components: { name: string }[];
      metadata: { component: { name: string } };
    };
    const names = components.map(({ name }) => name);
    expect(metadata.component.name).toBe('lockwarden');
    expect(names).toEqual(expect.arrayContaining(['@kubernetes/client-node', 'router', 'pino', 'zod']));
    for (const name of ['esbuild', 'typescript', 'vitest', 'undici']) expect(names).not.toContain(name);
    expect(names.filter((name) => /^node-|^@lockwarden/.test(name))).toEqual([]);
    const licences = await readFile(join(folder, 'THIRD_PARTY_LICENSES'), 'utf8');
    for (const name of ['@kubernetes/client-node', 'router', 'pino', 'zod']) {
      expect(licences).toMatch(new RegExp(`^${name} \\d\\S+ \\(.+\\)$`, 'm'));
    }
    expect(licences).toContain('Permission is hereby granted');
  });
});

describe('the program in the Secrets', () => {
  it('knows its version, and says where the other commands are', async () => {
    const inPod = (...args: string[]) => run(process.execPath, [...fromSecrets, ...args], volume);
    expect(await inPod('--version')).toMatchObject(await lockwarden('--version'));
    const { code, stderr } = await inPod('status');
    expect(stderr).toContain('Run the other commands outside the pod.');
    expect(code).toBe(2);
  });

  it('has the licences of its libraries, and neither the demo nor the installer', () => {
    const code = Buffer.concat(program.parts.map(({ content }) => content)).toString();
    const words = ['PrematureTakeover', 'micromamba', 'lockwarden-program-'];
    expect(words.filter((word) => code.includes(word))).toEqual(['PrematureTakeover']);
    expect((JSON.parse(code) as Record<string, string>)['THIRD_PARTY_LICENSES']).toMatch(/^router \d/m);
  });
});

describe('each of the two programs', () => {
  it('protects a cluster until SIGTERM, and ends with 0', async () => {
    const plane = await startControlPlane({ binaries: inject('binaries') });
    try {
      const client = createKubeClient(loadKubeconfig({ file: plane.kubeconfig }));
      await createOwnNamespace(client);
      client.close();
      for (const start of [nodeArgs(), fromSecrets]) {
        const args = [...start, 'serve', `--kubeconfig=${plane.kubeconfig}`, ...onAnyPort];
        const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
        if (child.pid !== undefined) killProcessOnExit(child.pid);
        const ended = once(child, 'exit');
        const messages: string[] = [];
        for await (const line of createInterface({ input: child.stdout })) {
          const { msg } = JSON.parse(line) as { msg: string };
          messages.push(msg);
          if (msg === 'canary proven') child.kill('SIGTERM');
        }
        expect(messages).toContain('canary proven');
        expect(messages.at(-1)).toBe('stopped');
        expect(await ended).toEqual([0, null]);
      }
    } finally {
      await plane.stop();
    }
  });
});

/** The flags with which `unshare` runs a command as the first process of a namespace, as a container does. */
const asFirstProcess = ['--map-root-user', '--pid', '--fork', '--kill-child'];
const canUnshare = spawnSync('unshare', [...asFirstProcess, 'true']).status === 0;

describe.runIf(canUnshare)('each of the two programs, as the first process of a container', () => {
  let plane: ControlPlane;

  beforeAll(async () => {
    plane = await startControlPlane({ binaries: inject('binaries') });
    const client = createKubeClient(loadKubeconfig({ file: plane.kubeconfig }));
    await createOwnNamespace(client);
    client.close();
  });

  afterAll(() => plane.stop());

  /** Runs a replica after the script `preload`. Resolves to its exit code, or to `joined` as soon as it joins the election. */
  async function outcomeAfter(preload: string, start: readonly string[]): Promise<unknown> {
    const node = [process.execPath, `--import=data:text/javascript,${encodeURIComponent(preload)}`];
    const flags = [`--kubeconfig=${plane.kubeconfig}`, '--leader-elect', '--shutdown-grace-period=200ms'];
    const command = [...node, ...start, 'serve', ...flags, ...onAnyPort];
    const child = spawn('unshare', [...asFirstProcess, ...command], { stdio: ['ignore', 'pipe', 'ignore'] });
    onTestFinished(() => void child.kill('SIGKILL'));
    const ended = once(child, 'exit');
    for await (const line of createInterface({ input: child.stdout }))
      if (line.includes('standing for election')) return 'joined';
    await ended;
    return child.exitCode;
  }

  const terminate = "process.kill(process.pid, 'SIGTERM')";
  // Only the replica's code imports TLS. The loader of the Secrets answers for the program's own files before this hook is asked.
  const whileLoadingServe = `import { registerHooks } from 'node:module';
    let isSent = false;
    registerHooks({ resolve(name, context, next) { if (name === 'node:tls' && !isSent) isSent = ${terminate}; return next(name, context); } });`;
  // The signal waits in a queue until the replica has begun to start.
  const onceListening = `process.on('newListener', (name) => name === 'SIGTERM' && queueMicrotask(() => ${terminate}));`;

  it.each([
    ['ends at a SIGTERM before its first line', terminate, 0],
    ['ends at a SIGTERM while it loads', whileLoadingServe, 0],
    ['ends at a SIGTERM that is queued when it starts', onceListening, 0],
    ['joins the election without a signal', '', 'joined'],
  ])('%s', async (_, preload, expected) => {
    for (const start of [nodeArgs(), fromSecrets])
      expect(await outcomeAfter(preload, start), start.at(-1)).toBe(expected);
  });
});
