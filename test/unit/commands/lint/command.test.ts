import { mkdir, mkdtemp, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runLintCommand } from '../../../../src/commands/lint/lint.ts';
import { testIo } from '../../../support/commands/io.ts';

const clean = `apiVersion: lockwarden.dev/v1alpha1
kind: LockPolicy
metadata: { name: clean, namespace: team }
spec: { match: { names: [orders] } }
`;
const faulty = clean.replace('clean', 'faulty').replace('names: [orders]', 'nmes: [orders]');
const doubtful = clean.replace('clean', 'doubtful').replace('spec: {', 'spec: { failurePolicy: Fail,');

let folder: string;

async function put(name: string, text: string): Promise<string> {
  const path = join(folder, name);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, text);
  return path;
}

interface Ran {
  readonly exitCode: number;
  readonly text: string;
}

async function run(
  files: readonly string[],
  output: 'text' | 'json' = 'text',
  standardInput = '',
): Promise<Ran> {
  const io = testIo({ input: standardInput });
  const exitCode = await runLintCommand({ files, output, lockwardenNamespace: 'lockwarden-system' }, io);
  return { exitCode, text: io.text };
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-lint-'));
});

afterAll(() => rm(folder, { recursive: true }));

describe('lockwarden lint', () => {
  it('accepts a clean file', async () => {
    const path = await put('clean.yaml', clean);
    expect(await run([path])).toEqual({ exitCode: 0, text: '1 policy in 1 file: 0 errors, 0 warnings\n' });
  });

  it('checks fences, too', async () => {
    const spec =
      'spec: { lock: orders, candidates: { serviceAccount: orders }, writes: [{ resources: [pods] }] }';
    const path = await put(
      'fence.yaml',
      clean.replace('LockPolicy', 'LockFence').replace(/spec: .*/, () => spec),
    );
    expect((await run([path])).text).toBe('0 policies and 1 fence in 1 file: 0 errors, 0 warnings\n');
  });

  it('prints the place, the message and a suggestion, and fails', async () => {
    const path = await put('faulty.yaml', faulty);
    expect(await run([path])).toEqual({
      exitCode: 1,
      text: [
        '1 policy in 1 file: 1 error, 0 warnings',
        `${path}:4:18: error: \`spec.match\` has no field \`nmes\` [UnknownField]`,
        '  did you mean `names`?',
        '',
      ].join('\n'),
    });
  });

  it('does not fail for a warning', async () => {
    const path = await put('doubtful.yaml', doubtful);
    const { exitCode, text } = await run([path]);
    expect(exitCode).toBe(0);
    expect(text).toContain(`${path}:4:9: warning: `);
    expect(text).toContain('0 errors, 1 warning\n');
  });

  it('reads standard input', async () => {
    const { exitCode, text } = await run(['-'], 'text', faulty);
    expect(exitCode).toBe(1);
    expect(text).toContain('<standard input>:4:18: error: ');
  });

  it('accepts a cluster without policies', async () => {
    const { exitCode, text } = await run(['-'], 'text', 'apiVersion: v1\nitems: []\nkind: List\n');
    expect(exitCode).toBe(0);
    expect(text).toContain('there is no policy');
  });

  it('writes JSON', async () => {
    const path = await put('faulty.yaml', faulty);
    const { exitCode, text } = await run([path], 'json');
    expect(exitCode).toBe(1);
    expect(JSON.parse(text)).toEqual({
      findings: [
        {
          file: path,
          line: 4,
          column: 18,
          severity: 'error',
          rule: 'UnknownField',
          message: '`spec.match` has no field `nmes`',
          suggestion: 'did you mean `names`?',
        },
      ],
      files: 1,
      policies: 1,
      fences: 0,
      errors: 1,
      warnings: 0,
    });
  });

  it('reads the policies of a folder, and nothing else in it', async () => {
    await put('tree/a/policy.yaml', clean);
    await put('tree/b/policy.yml', faulty);
    await put(
      'tree/b/policy.json',
      JSON.stringify({ apiVersion: 'lockwarden.dev/v1alpha1', kind: 'LockPolcy' }),
    );
    await put('tree/c/policy.yaml', clean.replace('lockwarden.dev', 'lockwarden.io'));
    await put('tree/b/suite.locktest.yaml', faulty);
    await put('tree/b/chart.yaml', '{{ if .Values.x }}');
    await put('tree/b/crd.yaml', '{{ if .Values.x }}\nspec:\n  names:\n    kind: LockPolicy\n');
    await put('tree/node_modules/x/policy.yaml', faulty);
    await put('tree/README.md', faulty);
    const { text } = await run([join(folder, 'tree')], 'json');
    const { files, findings } = JSON.parse(text) as { files: number; findings: { file: string }[] };
    expect(files).toBe(4);
    expect(findings.map(({ file }) => file)).toEqual([
      join(folder, 'tree/b/policy.json'),
      join(folder, 'tree/b/policy.yml'),
      join(folder, 'tree/c/policy.yaml'),
    ]);
  });

  it('reads a file once, however often it is named', async () => {
    const path = await put('clean.yaml', clean);
    expect((await run([path, path])).text).toBe('1 policy in 1 file: 0 errors, 0 warnings\n');
  });

  it.each<[string, () => Promise<Ran>, string]>([
    ['nothing', () => run([]), 'name files or folders'],
    ['a file that is not there', () => run([join(folder, 'none.yaml')]), 'there is no such file or folder'],
    [
      'a folder without policies',
      async () => run([dirname(await put('empty/README.md', ''))]),
      'holds no policies',
    ],
    [
      'a file without a policy',
      async () => run([await put('service.yaml', 'apiVersion: v1\nkind: Service\n')]),
      'give files with a LockPolicy or ClusterLockPolicy',
    ],
    [
      'a log',
      () => run(['-'], 'text', '{"msg":"lockwarden is ready"}'),
      'it looks like a log of lockwarden; `lockwarden review` reads it',
    ],
    [
      'a huge file',
      async () => {
        const path = await put('large.yaml', '');
        await truncate(path, 2 ** 25);
        return run([path]);
      },
      '16 MiB or more',
    ],
  ])('cannot be used on %s', async (_, running, message) => {
    await expect(running()).rejects.toMatchObject({
      code: 'UsageInvalid',
      message: expect.stringContaining(message) as string,
    });
  });
});
