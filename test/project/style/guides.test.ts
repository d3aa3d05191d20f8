/** The outputs in the guides are whole, and are what lockwarden prints. */
import { execFileSync, spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { renderExplanation } from '../../../src/commands/explain/render.ts';
import { runLintCommand } from '../../../src/commands/lint/lint.ts';
import { allViolationReasons, compatibleProfile, strictProfile } from '../../../src/core/reasons.ts';
import type { LockPolicySpec } from '../../../src/policy/api.ts';
import { rejectionRecordSchema } from '../../../src/webhook/log/record-schema.ts';
import { violationLogMessages } from '../../../src/webhook/log/record.ts';
import { record, stored, t0 } from '../../support/locks.ts';
import { resultOf } from '../../support/commands/io.ts';
import { explained } from '../../support/inspect/explanations.ts';
import { lock, ownNamespace, team } from '../../support/policy/policies.ts';
import { files, read } from './tree.ts';

/** The code blocks of a page in one language. Outputs have no language. */
function blocksOf(page: string, language = ''): string[] {
  return [...read(`docs/${page}`).matchAll(/^```(\w*)\n(.*?)^```$/gmsu)]
    .filter(([, name]) => name === language)
    .map((match) => match[2] ?? '');
}

const heldFor = (durationS: number) => stored(record({ holder: 'orders-0', durationS }), t0, 'orders');

it.each(['review.md', 'enforce.md', 'emergency.md'])('each output in %s is one of a snapshot', (page) => {
  const paths = files('test/unit/commands/{review/texts/,status/texts/,snapshots/locks-}*.txt');
  const snapshots = paths.map(read).join('');
  const printed = snapshots.split(/^(?:\$ lockwarden .*|\[exit code \d\])\n/mu);
  const shown = blocksOf(page);
  expect(shown).not.toEqual([]);
  expect(shown.filter((output) => !printed.includes(output))).toEqual([]);
});

it('the README enforces by deleting the line that the component audit-only adds', () => {
  const [, line] = /Delete the line `(.+?)` from the Namespace/u.exec(read('README.md')) ?? [];
  expect(read('manifests/components/audit-only/namespace.yaml')).toContain(`  ${line}\n`);
});

describe('policies.md', () => {
  const recipes = blocksOf('policies.md', 'yaml').filter((text) => text.startsWith('apiVersion'));
  const [linted, mistaken, explanation] = blocksOf('policies.md');
  const options = { files: ['-'], output: 'text' as const, lockwardenNamespace: ownNamespace };

  it('shows what `lint` says of each recipe', async () => {
    expect(recipes.length).toBeGreaterThan(3);
    for (const input of recipes)
      expect((await resultOf((io) => runLintCommand(options, io), { input })).text, input).toBe(linted);
  });

  it('shows what `lint` says of a misspelt field in the first policy', async () => {
    const input = recipes[0]?.replace('max:', 'maximum:') ?? '';
    const { text } = await resultOf((io) => runLintCommand(options, io), { input });
    expect(text.replace(/^.+?(?=:\d+:\d+: )/mu, 'short-leases.yaml')).toBe(mistaken);
  });

  it('shows what `explain` says under the first policy', () => {
    const { metadata, spec } = parse(recipes[0] ?? '') as {
      metadata: { name: string };
      spec: LockPolicySpec;
    };
    const situation = {
      lock,
      checksReleases: true,
      state: heldFor(15),
      protection: { state: 'Enforcing', gaps: [] },
    } as const;
    const text = renderExplanation(explained([team(spec, metadata.name)], situation), 'table');
    expect(explanation?.trimEnd()).toBe(text.trimEnd());
  });
});

it('policy-tests.md has the commands of the workflow', () => {
  const commands = blocksOf('policy-tests.md', 'sh').at(-1)?.trimEnd().split('\n') ?? [];
  const steps = [...read('docs/examples/policy-tests.yaml').matchAll(/- run: ((?:kind|lockwarden) .*)/gu)];
  expect(commands).toEqual(steps.map(([, command]) => command));
});

it.each(allViolationReasons.filter((reason) => compatibleProfile[reason] === 'Warn'))(
  'reference/policies.md says what `Strict` makes of %s',
  (reason) =>
    expect(read('docs/reference/policies.md')).toContain(
      `| \`${reason}\` | Warn | ${strictProfile[reason]} |`,
    ),
);

it('policies/README.md links to every bundled policy', () => {
  const linked = [...read('policies/README.md').matchAll(/\]\(([\w-]+)\)/gu)];
  const paths = linked.map(([, folder]) => `policies/${folder}/policy.yaml`);
  expect(paths.toSorted()).toEqual(files('policies/*/policy.yaml').toSorted());
});

describe('the log line of reference/logs.md', () => {
  const [line = ''] = blocksOf('reference/logs.md', 'json');
  const [filtered] = blocksOf('review.md', 'json');

  it('has the keys of a record, and the words of a rejection', () => {
    const { level, time, msg, ...fields } = JSON.parse(line) as Record<string, unknown>;
    const { enforcement, detail, lastSeen } = rejectionRecordSchema.parse(fields);
    expect([level, msg, String(time) >= lastSeen]).toEqual(['warn', violationLogMessages[enforcement], true]);
    expect(explained([], { lock, state: heldFor(600) }).takeover?.messages).toEqual([detail]);
  });

  it.skipIf(spawnSync('jq', ['--help']).error !== undefined)('is filtered as review.md shows', () => {
    const [, filter = ''] = /jq -c '(.*)'/u.exec(read('docs/review.md')) ?? [];
    expect(execFileSync('jq', ['-c', filter], { input: line, encoding: 'utf8' })).toBe(filtered);
  });
});
