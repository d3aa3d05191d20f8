/** Checks that the documents match the code. */
import { describe, expect, it } from 'vitest';
import { clauseIds } from '../../../src/core/clauses.ts';
import { compatibleProfile, reasonDescriptions, type ViolationReason } from '../../../src/core/reasons.ts';
import { pages } from './pages.ts';
import { files, read } from './tree.ts';
import { fenceRejectionSuffix } from '../../../src/webhook/registration/fence-names.ts';

const semantics = read('docs/reference/rules.md');
const clausePages = semantics + read('docs/development/evidence.md');
const specified = new Set(
  [...clausePages.matchAll(/\*\*([CUDESWP]\d+)(?:\*\*|[:.])/g)].map(([, clause]) => clause ?? ''),
);
const tested = files('test/unit/core/semantics/*.test.ts').map(read).join('\n');

describe('docs/reference/rules.md', () => {
  it('has clauses', () => expect(specified.size).toBeGreaterThan(35));

  it('has those of the evidence on their own page', () => expect([...specified]).toContain('E12'));

  it.each([...specified])('%s has a test named after it', (clause) =>
    expect(tested).toMatch(new RegExp(`it(?:\\.each[^\\n]*)?\\(\\s*[\`']${clause}:`)),
  );

  it('specifies every clause that the code can name', () => {
    expect(clauseIds.filter((clause) => !specified.has(clause))).toEqual([]);
  });

  it('has the clause that a fence names', () => {
    const [, clause, reason] = /(\w+) (\w+)\]/u.exec(fenceRejectionSuffix) ?? [];
    expect(semantics).toContain(`**${clause}.** \`${reason}\``);
  });

  it.each(Object.keys(reasonDescriptions))('%s is explained', (reason) =>
    expect(semantics).toContain(`\`${reason}\``),
  );
});

it.each(Object.keys(reasonDescriptions))('docs/reference/policies.md has a row for %s', (reason) =>
  expect(read('docs/reference/policies.md')).toContain(
    `\n| \`${reason}\` | ${compatibleProfile[reason as ViolationReason]}`,
  ),
);

describe('docs/development/dependencies.md', () =>
  it('gives a reason for each dependency', () => {
    const { dependencies, devDependencies } = JSON.parse(read('package.json')) as Record<
      string,
      Record<string, string>
    >;
    const documented = read('docs/development/dependencies.md');
    const names = [...Object.keys(dependencies ?? {}), ...Object.keys(devDependencies ?? {})];
    expect(names.length).toBeGreaterThan(10);
    expect(names.filter((name) => !documented.includes(`\`${name}\``))).toEqual([]);
  }));

it('the documents name only source files that exist', () => {
  const sources = files('{src,test,tools,bench,docs}/**/*.ts');
  const text = pages.map(read).join('\n');
  const named = text.match(/(?<=`)[\w/.-]+\.ts(?=`)/g) ?? [];
  expect(named.length).toBeGreaterThan(20);
  expect(named.filter((name) => !sources.some((path) => `/${path}`.endsWith(`/${name}`)))).toEqual([]);
});

it('docs/development/ARCHITECTURE.md names every file that writes to a cluster', () => {
  const [, listed = ''] =
    /## What writes to the cluster([^#]*)/.exec(read('docs/development/ARCHITECTURE.md')) ?? [];
  const writes = [
    /method(?::| =) [^,\n]*'(?:POST|PUT|PATCH|DELETE)'/,
    /import \{[^}]*\b(?:create|update|patch|remove)\b[^}]*\} from '[^']*\/requests\.ts'/,
    /patchConfigMap\(|new ObjectReconciler/,
  ];
  // The client only declares the methods, and a login posts to its provider.
  const exempt = files('src/kube-client/{client,requests,login/oidc}.ts');
  const writers = files('src/**/*.ts').filter(
    (path) => !exempt.includes(path) && writes.some((pattern) => pattern.test(read(path))),
  );
  const named = [...listed.matchAll(/`([^`]+)`/g)].flatMap(([, name = '']) =>
    files(name.endsWith('.ts') ? `src/${name}` : `src/${name}/**/*.ts`),
  );
  expect(writers.length).toBeGreaterThan(20);
  expect(writers.filter((path) => !named.includes(path))).toEqual([]);
});

it('no message names a folder of manifests, which only a checkout has, as something to apply or install', () =>
  expect(
    files('src/**/*.ts').filter((path) => /apply -[kf] manifests|manifests\/overlays/u.test(read(path))),
  ).toEqual([]));

it.each([
  ['applies an exemption unread', /-o policies.*\|\s*kubectl/u],
  ['reads the log of only one replica', /kubectl .*logs .*deploy(?:ment)?\/lockwarden(?!.*--all-pods)/u],
  [
    'backs up without the cluster-wide objects',
    /velero (?:backup|schedule) create(?!.*--include-cluster-).*--(?:in|ex)clude-namespaces/u,
  ],
  ['drops the values of a Helm release', /helm upgrade (?![^`\n]*reuse-values)[^`\n]*--set/u],
  ['repeats flags that may include --audit-only', /again with the same flags|in the way that you installed/u],
])('no example %s', (_, pattern) => expect(pages.filter((page) => pattern.test(read(page)))).toEqual([]));

it('docs/reference/logs.md explains the keys of `diagnose` and `review --may-enforce`', () => {
  const listed = /(?<=^(?:diagnose: (?:\.incidents\[\])?|review --may-enforce: )\.)\w+$/gmu;
  const keys = read('test/compatibility/output-keys.txt').match(listed) ?? [];
  expect(keys.length).toBeGreaterThan(30);
  expect(keys.filter((key) => !read('docs/reference/logs.md').includes(`\`${key}\``))).toEqual([]);
});
