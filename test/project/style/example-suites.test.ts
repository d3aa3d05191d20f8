/** Each example of a suite tests its policies: it passes, and fails once one of them does nothing. */
import { dirname, join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { runSuiteOffline } from '../../../src/commands/test/offline/run.ts';
import type { TestResult } from '../../../src/commands/test/result.ts';
import { listAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { clock, removeSuiteFiles, suitePath, readSuite } from '../../support/commands/suites.ts';
import { files, read } from './tree.ts';

afterEach(removeSuiteFiles);

interface Example {
  readonly path: string;
  readonly text: string;
  readonly readFile: (name: string) => string;
}

/** A page names a file in the first line of a YAML block, or writes it with `echo`. */
function examplesIn(path: string): readonly Example[] {
  const page = read(path);
  const blocks = [
    ...page.matchAll(/^```yaml(?:\n# (?<name>\S+))?\n(?<text>.*?)^```$/gmsu),
    ...page.matchAll(/^echo '(?<text>[^']*)' > (?<name>\S+)$/gmu),
  ].map(({ groups }) => ({ name: groups?.['name'], text: groups?.['text'] ?? '' }));
  const textOf = (name: string): string => blocks.find((block) => block.name === name)?.text ?? '';
  return blocks
    .filter(({ text }) => text.includes('kind: LockTest'))
    .map(({ name = '', text }) => ({ path, text, readFile: (other) => textOf(join(dirname(name), other)) }));
}

const pages = ['README.md', ...files('{docs,policies}/**/*.md')];
const inPages = pages.flatMap(examplesIn);
const inFiles = files('{policies/*/tests,test/kind}/*.locktest.yaml').map((path): Example => ({
  path,
  text: read(path),
  readFile: (name) => read(join(dirname(path), name)),
}));

/** Only the steps count: an empty policy covers other locks, and `coveredBy` alone would notice that. */
async function passes(file: JsonObject, policies: readonly unknown[]): Promise<boolean> {
  const { suite, faults } = readSuite(suitePath, JSON.stringify({ ...file, policies }));
  expect(faults).toEqual([]);
  return (await runSuiteOffline(suite!, clock)).tests.every(hasPassingSteps);
}

function hasPassingSteps({ test, steps }: TestResult): boolean {
  return steps.filter(({ passed }) => passed).length === test.steps.length;
}

it('finds every suite in the pages', () => {
  expect(inPages.length).toBeGreaterThanOrEqual(3);
  expect(inPages).toHaveLength(pages.flatMap((page) => read(page).match(/kind: LockTest/g) ?? []).length);
});

it.each([...inPages, ...inFiles])(
  'the suite in $path fails if its policy is emptied',
  async ({ text, readFile }) => {
    const file = parse(text) as JsonObject;
    const entries = listAt(file, 'policies');
    const inline = entries.filter((entry) => typeof entry !== 'string') as JsonObject[];
    const named = entries
      .filter((entry) => typeof entry === 'string')
      .flatMap((name) => parseAllDocuments(readFile(name)).map((document) => document.toJS() as JsonObject));
    const all = [...named, ...inline];
    expect(all).not.toEqual([]);
    expect(await passes(file, all)).toBe(true);
    // Beside a policy file, an inline policy only plays the part of a team.
    for (const policy of named.length > 0 ? named : inline) {
      const policies = all.map((each) => (each === policy ? { ...each, spec: {} } : each));
      expect(await passes(file, policies), textAt(policy, 'metadata', 'name')).toBe(false);
    }
  },
);
