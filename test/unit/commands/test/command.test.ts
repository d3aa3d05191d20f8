/** `lockwarden test` as a function: paths in, text and exit codes out. */
import { rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Readable } from 'node:stream';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { runTestCommand, type TestCommandOptions } from '../../../../src/commands/test/test.ts';
import { LiveSuiteRunner } from '../../../../src/commands/test/live/run.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { configFor } from '../../../support/kube-client/fake-api-server.ts';
import { saveFilesOnPage, read, root } from '../../../project/style/tree.ts';
import {
  clock,
  folder,
  header,
  policy,
  put,
  timeline,
  removeSuiteFiles,
} from '../../../support/commands/suites.ts';
import { patience } from '../../../support/patience.ts';

afterEach(removeSuiteFiles);

const good = `apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
tests:
  - name: an early takeover is rejected
    lock: { start: { holder: a } }
    steps: [{ at: 5s, actor: b, action: takeOver, expect: { deny: PrematureTakeover } }]
  - name: a late one is not
    lock: { start: { holder: a } }
    steps: [{ at: 15s, actor: b, action: takeOver, expect: allow }]
`;
const failing = good.replace('{ deny: PrematureTakeover }', 'allow');

const plain: TestCommandOptions = { paths: [], output: 'tree', watch: false, cluster: false, scale: '1' };

interface Output {
  code?: number;
  stdout: string;
  stderr: string;
}

/** The output of the latest run so far. */
let output: Output;

async function run(
  options: Partial<TestCommandOptions>,
  { stdin = '', isTTY = false, env = {}, signal = new AbortController().signal } = {},
): Promise<Output> {
  output = { stdout: '', stderr: '' };
  const stdout = { isTTY, write: (text: string) => (output.stdout += text) };
  const stderr = { write: (text: string) => (output.stderr += text) };
  const io = { stdin: Readable.from([stdin]), stdout, stderr, env, clock, signal };
  output.code = await runTestCommand({ ...plain, paths: [folder], ...options }, io);
  return output;
}

describe('lockwarden test', () => {
  it('passes the example of the README', async () => {
    saveFilesOnPage('README.md', folder);
    const { code, stdout } = await run({});
    expect([code, stdout.split('\n')[0]]).toEqual([0, '1 passed in 0 ms']);
  });

  it.each([
    { result: 'passed', max: '60s', code: 0 },
    { result: 'failed', max: '2m', code: 1 },
  ])('prints what docs/policy-tests.md shows for a test that has $result', async ({ result, max, code }) => {
    const page = read('docs/policy-tests.md');
    expect(page).toContain(`\`max: ${max}\``);
    saveFilesOnPage('docs/policy-tests.md', folder, (text) => text.replace('max: 60s', `max: ${max}`));
    const ran = await run({});
    const [, shown] = new RegExp(`^\`{3}\\n(1 ${result}.*?)^\`{3}`, 'ms').exec(page) ?? [];
    expect(ran.stdout.replaceAll(`${folder}/`, '')).toBe(shown?.replace(/\d+ ms/, '0 ms'));
    expect(ran.code).toBe(code);
  });

  it('says so if it gets a policy instead of its test', async () => {
    const { code, stderr } = await run({ paths: ['-'] }, { stdin: 'kind: LockPolicy\nspec: {}\n' });
    expect([code, stderr.match(/:\d+:\d+/g)?.length]).toEqual([2, 1]);
    expect(stderr).toContain('this is a policy and not a LockTest');
  });

  it('runs a suite once, however often and in whichever way it is named', async () => {
    const file = put('orders.locktest.yaml', good);
    const { stdout } = await run({ paths: [file, `${folder}/./orders.locktest.yaml`, folder] });
    expect(stdout).toMatch(/^2 passed/);
  });

  it('runs every suite below a folder, and succeeds if all pass', async () => {
    put('b/deep/orders.locktest.yml', good);
    put('a/suite.locktest.yaml', good);
    put('a/values.yaml', 'nothing: of interest');
    put('node_modules/x/suite.locktest.yaml', failing);
    put('.cache/suite.locktest.yaml', failing);
    const { code, stdout } = await run({});
    expect(code).toBe(0);
    expect(stdout).toBe('4 passed in 0 ms\n\nAll passed.\n');
    expect(JSON.parse((await run({ output: 'json' })).stdout)).toMatchObject({
      suites: [
        { name: 'a', path: `${folder}/a/suite.locktest.yaml` },
        { name: 'orders', path: `${folder}/b/deep/orders.locktest.yml` },
      ],
    });
  });

  it('shows only the suites with a failure, or the steps of a single test', async () => {
    put('a.locktest.yaml', good);
    put('b.locktest.yaml', failing);
    expect((await run({})).stdout.match(/^\w+(?= \S+locktest)/gm)).toEqual(['b']);
    expect((await run({ run: '^a/an early' })).stdout).toContain('5s  b takeOver  deny PrematureTakeover');
  });

  it('passes the suites of the shipped policies', async () => {
    const { code, stdout } = await run({ paths: [join(root, 'policies')] });
    expect(code, stdout).toBe(0);
  });

  it('fails if a test fails', async () => {
    const file = put('orders.locktest.yaml', failing);
    const { code, stdout } = await run({ paths: [file] });
    expect(code).toBe(1);
    expect(stdout).toContain('1 failed, 1 passed');
  });

  it('reports errors in suites and policies with their positions, and runs nothing', async () => {
    put('good.locktest.yaml', good);
    const bad = put(
      'bad.locktest.yaml',
      good.replace('action', 'acton').replace('kind', 'policies: [p.yaml]\nkind'),
    );
    const file = put('p.yaml', 'kind: LockPolicy\n');
    expect(await run({})).toEqual({
      code: 2,
      stdout: '',
      stderr: `${bad}:7:13: \`action\` is missing\n${bad}:7:33: the field \`acton\` is not known; did you mean \`action\`?\n`,
    });
    put('bad.locktest.yaml', good.replace('kind', 'policies: [p.yaml]\nkind'));
    expect(await run({})).toEqual({
      code: 2,
      stdout: '',
      stderr: `${file}:1:1: the \`apiVersion\` of a LockPolicy is missing; it is \`lockwarden.dev/v1alpha1\`\n`,
    });
  });

  it('reads a suite from standard input', async () => {
    expect(await run({ paths: ['-'] }, { stdin: good })).toMatchObject({ code: 0 });
    expect(await run({ paths: ['-'] }, { stdin: 'tests: 1' })).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('-:1:1: `tests` does not take `1`: give a list') as string,
    });
  });

  it('runs only the selected tests', async () => {
    put('orders.locktest.yaml', failing);
    expect(await run({ run: 'late' })).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('1 passed') as string,
    });
    expect(await run({ run: '^orders/an ' })).toMatchObject({ code: 1 });
  });

  it.each(['json', 'junit'] as const)('writes %s', async (output) => {
    put('orders.locktest.yaml', good);
    const { stdout } = await run({ output });
    expect(stdout).toMatch(output === 'json' ? /^{\n {2}"apiVersion"/ : /^<\?xml/);
  });

  it.each<[boolean, Record<string, string>, boolean]>([
    [true, {}, true],
    [true, { NO_COLOR: '' }, true],
    [true, { NO_COLOR: '1' }, false],
    [true, { TERM: 'dumb' }, false],
    [false, {}, false],
  ])('on a terminal (%s) with %j is coloured: %s', async (isTTY, env, isColoured) => {
    put('orders.locktest.yaml', good);
    const { stdout } = await run({}, { isTTY, env });
    expect(stdout.includes('\u001b[')).toBe(isColoured);
  });

  it.each<[Partial<TestCommandOptions>, RegExp]>([
    [{ paths: ['/nowhere/x'] }, /^`\/nowhere\/x` does not exist/],
    [{ paths: [join(folder, 'other')] }, /^there is no suite in `/],
    [{ run: '(' }, /^--run does not take `\(`: /],
    [{ run: 'never' }, /^--run cannot be used like this: `never` matches no test name$/],
    [{ cluster: true, watch: true }, /^--watch cannot be used like this/],
    [{ paths: ['-'], watch: true }, /^--watch cannot be used like this/],
    [{ scale: '0' }, /^--scale does not take `0`: give a number above 0/],
    [{ scale: '1.5' }, /^--scale does not take `1.5`/],
    [{ scale: '0.5' }, /^--scale cannot be used like this: it needs --cluster/],
    [{ kubeconfig: 'x' }, /^--kubeconfig cannot be used like this/],
    [{ context: 'x' }, /^--context cannot be used like this/],
  ])('rejects %j', async (options, message) => {
    put('orders.locktest.yaml', good);
    put('other/values.yaml', '');
    await expect(run(options)).rejects.toMatchObject({
      name: 'LockwardenError',
      code: 'UsageInvalid',
      message: expect.stringMatching(message) as string,
    });
  });
});

describe('a LockTest in a file with another name', () => {
  it.each([
    ['sa-locktest.yaml', 1, 'and is run'],
    ['deep/tests.YML', 1, 'and is run'],
    ['sa.locktest.yaml.orig', 0, 'but is NOT run'],
    ['sa.locktest', 0, 'but is NOT run'],
  ])('is reported: %s', async (name, code, fate) => {
    put('a.locktest.yaml', good);
    put('README.md', good);
    put('notes.yaml', '# kind: LockTest');
    const stderr = `lockwarden: \`${put(name, failing)}\` has a LockTest, ${fate}; name it \`*.locktest.yaml\`\n`;
    expect(await run({})).toMatchObject({ code, stderr });
  });

  it('is reported although it is broken', async () => {
    put('a.locktest.yaml', good);
    put('b.yaml', `${good}[`);
    expect(await run({})).toMatchObject({ code: 2 });
  });

  it('is found once through links', async () => {
    await symlink(put('.data/suite', failing), join(folder, 'a.locktest.yaml'));
    await symlink(folder, join(folder, 'loop'));
    expect((await run({})).stdout).toMatch(/^1 failed, 1 passed/);
  });
});

describe('a folder under `policies`', () => {
  const suite = `${good.replace('{ deny: PrematureTakeover }', 'warn')}policies: [.]`;

  it('gives the policies below it, and no other files', async () => {
    put('a.locktest.yaml', suite);
    put('deep/p.yml', policy('{ match: { namespaces: ["*"] }, enforcement: Warn }'));
    put('kustomization.yaml', 'resources: [deep/p.yml]');
    put('template.yaml', 'a: {{ b');
    expect(await run({})).toMatchObject({ code: 0, stderr: '' });
    put('broken.yaml', 'kind: LockPolicy\nspec: [');
    expect((await run({})).stderr).toContain('broken.yaml:2:');
  });

  it('must have a policy', async () => {
    put('a.locktest.yaml', suite);
    expect((await run({})).stderr).toContain('there is no policy in the folder `.`');
  });
});

it.each([
  ['Deny', 'deny', 0],
  ['Warn', 'deny', 1],
  ['Deny', '{ deny: PrematureTakeover, message: ask us }', 0],
  ['Deny', '{ deny: ForeignRelease, message: ask us }', 1],
  ['Deny', '{ deny: any, message: ask us }', 0],
  ['Deny', '{ deny: any, message: ask them }', 1],
  ['Warn', '{ warn: any, message: lease/locktest/lock }', 0],
  ['Warn', '{ warn: any, message: ask them }', 1],
  ['Audit', '{ audit: any, message: ask us }', 2],
  ['Deny', '{ deny: any, warn: any }', 2],
])('a theft under %s with `expect: %s` ends with %i', async (enforcement, expected, code) => {
  const spec = `{ enforcement: ${enforcement}, message: ask us }`;
  const stdin = header + timeline([`2s b takeOver ${expected}`], { spec });
  expect(await run({ paths: ['-'] }, { stdin })).toMatchObject({ code });
  expect(output.stderr !== '').toBe(code === 2);
});

describe('lockwarden test --watch', () => {
  const summaries = (): readonly string[] => output.stdout.match(/^.*(passed|failed) in .*$/gm) ?? [];
  const untilRuns = (count: number): Promise<void> =>
    vi.waitFor(() => expect(summaries()).toHaveLength(count), patience);
  const withPolicy = `${good}policies: [../policies/p.yaml]`;

  it('runs again if a suite, its policy or the folder changes, until it is stopped', async () => {
    put('policies/p.yaml', policy('{}'));
    const file = put('suites/a.locktest.yaml', withPolicy);
    const stop = new AbortController();
    const running = run({ paths: [join(folder, 'suites')], watch: true }, stop);
    await untilRuns(1);
    put('policies/p.yaml', policy('{ enforcement: Audit }'));
    await untilRuns(2);
    put('suites/b.locktest.yaml', good);
    await untilRuns(3);
    put('suites/b.locktest.yaml', 'kind: LockTest\n');
    await vi.waitFor(
      () => expect(output.stderr).toContain('b.locktest.yaml:1:1: `tests` is missing'),
      patience,
    );
    await rm(file);
    put('suites/b.locktest.yaml', good);
    await untilRuns(4);
    stop.abort();
    expect(await running).toMatchObject({ code: 0 });
    expect(summaries()).toEqual([
      '2 passed in 0 ms',
      '1 failed, 1 passed in 0 ms',
      '1 failed, 3 passed in 0 ms',
      '2 passed in 0 ms',
    ]);
  });

  it('waits for a missing policy folder instead of running in a loop', async () => {
    const stop = new AbortController();
    const running = run({ paths: [put('suites/a.locktest.yaml', withPolicy)], watch: true }, stop);
    await vi.waitFor(() => expect(output.stderr).toContain('watching'), patience);
    await sleep(500);
    expect(output.stderr.match(/cannot be read/g)).toHaveLength(1);
    put('policies/p.yaml', policy('{}'));
    await untilRuns(1);
    stop.abort();
    expect(await running).toMatchObject({ code: 0 });
  });
});

it('on a cluster, a file that cannot be read does not keep the other suites from running', async () => {
  put('orders.locktest.yaml', good);
  await symlink('missing', join(folder, 'broken.locktest.yaml'));
  const kubeconfig = put('kubeconfig', configFor('https://127.0.0.1:1').exportConfig());
  const runner = vi.spyOn(LiveSuiteRunner.prototype, 'run').mockResolvedValue([]);
  onTestFinished(() => runner.mockRestore());
  const { code, stdout } = await run({ cluster: true, kubeconfig, output: 'junit' });
  expect([code, runner.mock.calls[0]?.[0].length]).toEqual([2, 1]);
  expect(stdout).toContain('broken.locktest.yaml');
});

it.each([false, true])('Ctrl-C ends an offline run, with watch: %s', async (watch) => {
  put('orders.locktest.yaml', good);
  const stop = new AbortController();
  const ticks = vi.spyOn(clock, 'monotonicMs').mockImplementation(() => {
    // Like a signal, this arrives only if the run yields to the event loop.
    setImmediate(() => stop.abort());
    return monotonicMs(0);
  });
  onTestFinished(() => ticks.mockRestore());
  const stderr = 'lockwarden: interrupted before all tests had run\n';
  expect(await run({ watch }, stop)).toEqual({ code: 1, stdout: '', stderr });
});

it('takes no longer for a step in a hundred years', async () => {
  put('orders.locktest.yaml', good.replace('at: 15s', 'at: 876000h'));
  expect((await run({})).code).toBe(0);
});
