/** The text of `lint` and `test`, which need no cluster. A change of wording shows in the snapshot files. */
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { runLintCommand } from '../../../src/commands/lint/lint.ts';
import { runTestCommand as runTests } from '../../../src/commands/test/test.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';
import { resultOf, type Result } from '../../support/commands/io.ts';

const head = 'apiVersion: lockwarden.dev/v1alpha1\nkind: ';

function transcriptOf(results: readonly Result[]): string {
  return results.map(({ text, errors, exitCode }) => `${text}${errors}[exit code ${exitCode}]\n`).join('\n');
}

it('lint has a text for a good policy, a doubtful one and a wrong one', async () => {
  const specs = [
    '{ enforcement: Warn }',
    '{ failurePolicy: Fail, match: { names: [orders] } }',
    '{ enforcment: Warn }',
  ];
  const options = { files: ['-'], output: 'text' as const, lockwardenNamespace: 'lockwarden-system' };
  const results = specs.map((spec) =>
    resultOf((io) => runLintCommand(options, io), {
      input: `${head}LockPolicy\nmetadata: { name: orders, namespace: team }\nspec: ${spec}\n`,
    }),
  );
  await expect(transcriptOf(await Promise.all(results))).toMatchFileSnapshot('./snapshots/lint.txt');
});

it('test has a text for a suite that passes, one that fails and a wrong one', async () => {
  const options = { paths: ['-'], output: 'tree', watch: false, cluster: false, scale: '1' } as const;
  const fixed = { clock: { monotonicMs: () => monotonicMs(0) }, signal: new AbortController().signal };
  const results = ['{ deny: PrematureTakeover }', 'allow', 'alow'].map((expected) => {
    const step = `{ at: 2s, actor: b, action: takeOver, expect: ${expected} }`;
    const suite = `${head}LockTest\nlock: { start: { holder: a } }\ntests: [{ name: early, steps: [${step}] }]\n`;
    return resultOf((io) =>
      runTests(options, { ...io, ...fixed, stdin: Readable.from([Buffer.from(suite)]) }),
    );
  });
  await expect(transcriptOf(await Promise.all(results))).toMatchFileSnapshot('./snapshots/test.txt');
});
