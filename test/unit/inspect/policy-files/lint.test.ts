import { basename, dirname } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { lintRules, type LintFinding } from '../../../../src/features/lint/finding.ts';
import { lint } from '../../../../src/inspect/policy-files/lint.ts';
import { files, read } from '../../../project/style/tree.ts';
import { clusterPolicy, find, many, ownNamespace, policy } from '../../../support/features/lint.ts';

/** The findings that a file expects: `# ! Rule part of the message` at the end of a line, as often as needed. */
function expectedIn(text: string) {
  return text.split('\n').flatMap((line, index) =>
    line
      .split(' # ! ')
      .slice(1)
      .map((mark) => {
        const [rule = '', ...excerpt] = mark.split(' ');
        return { line: index + 1, rule, excerpt: excerpt.join(' ') };
      }),
  );
}

function nameOf(path: string): string {
  return `${basename(dirname(path))}/${basename(path)}`;
}

function findingsIn(path: string): readonly LintFinding[] {
  return lint([{ name: nameOf(path), text: read(path) }], ownNamespace).findings;
}

const bad = files('test/unit/inspect/policy-files/files/bad/*.yaml');
const good = files('test/unit/inspect/policy-files/files/good/*.yaml');

describe('a good file', () => {
  it('is there', () => expect(good.length).toBeGreaterThan(3));

  it.each(good)('%s: nothing is found', (path) => expect(findingsIn(path)).toEqual([]));
});

describe('a bad file', () => {
  it.each(bad)('%s: has exactly the findings in its comments', (path) => {
    const expected = expectedIn(read(path));
    expect(expected.length).toBeGreaterThan(0);
    const findings = findingsIn(path);
    const byLine = (list: readonly { line: number; rule: string }[]): readonly string[] =>
      list.map(({ line, rule }) => `${line} ${rule}`).sort();
    expect(byLine(findings)).toEqual(byLine(expected));
    for (const { line, rule, excerpt } of expected) {
      const found = findings.filter((each) => each.line === line && each.rule === rule);
      const texts = found.map(({ message, suggestion }) => `${message}\n${suggestion}`);
      expect(
        texts.some((text) => text.replace(/and \d\d+ more/, 'and N more').includes(excerpt)),
        `${line}: ${excerpt}\n${texts.join('\n')}`,
      ).toBe(true);
    }
  });

  it('is there for each rule', () => {
    const seen = new Set(bad.flatMap((path) => expectedIn(read(path)).map(({ rule }) => rule)));
    const elsewhere = [
      'InvalidYaml',
      'NoPolicy',
      'InvalidFence',
      'RivalFences',
      'UnknownResource',
      'FenceGap',
      'OverLimit',
      'CostlyFences',
    ];
    expect([...seen, ...elsewhere].sort()).toEqual(Object.keys(lintRules).sort());
  });

  it('gets lower-case messages with suggestions', () => {
    for (const { message, suggestion } of bad.flatMap(findingsIn)) {
      expect(message).toMatch(/^[a-z`]/u);
      expect(message).not.toMatch(/[.\n]$/u);
      expect(suggestion).not.toBe('');
    }
  });
});

describe('invalid YAML', () => {
  it.each([
    ['a quote that does not end', 'a: "b', 1, 6],
    ['a duplicate key', 'a: 1\nb: 2\na: 3\n', 3, 1],
    ['an alias of nothing', 'a: 1\nb: *c\n', 2, 4],
    ['a tab', 'a:\n\tb: 1\n', 2, 1],
  ])('%s', (_, text, line, column) => {
    const [first] = find(text);
    expect(first).toMatchObject({ rule: 'InvalidYaml', severity: 'error', line, column });
  });

  it('does not hide the findings of other files', () =>
    expect(find('[', policy('enforcment: Deny'))).toMatchObject([
      { file: '0', rule: 'InvalidYaml' },
      { file: '1', rule: 'UnknownField' },
    ]));
});

describe('lint', () => {
  it.each(['', '# nothing\n', '---\n---\n', 'a: 1', 'just text', '[1, 2]', 'kind: List\nitems: 5', 'null'])(
    'warns of a file without a policy: %j',
    (text) =>
      expect(find(text)).toMatchObject([{ rule: 'NoPolicy', severity: 'warning', line: 1, column: 1 }]),
  );

  it('gives the column of the field', () =>
    expect(find(policy('match: { names: [a], nmes: [b] }'))).toMatchObject([
      { rule: 'UnknownField', line: 5, column: 24 },
    ]));

  it.each([
    ['2d', '2d', 'a policy has no unit for days, so write `48h`'],
    ['1d12h30m', '1d12h30m', 'a policy has no unit for days, so write `36h30m`'],
    ['60', '60', 'add a unit, as in `15s`'],
    ['"60"', '60', 'add a unit, as in `15s`'],
    ['true', 'true', 'give numbers with the units ms, s, m or h, such as `500ms`, `15s` or `1m30s`'],
  ])('says how to correct the duration %s', (given, shown, suggestion) =>
    expect(find(policy(`leaseDuration: { max: ${given} }`))).toMatchObject([
      { message: `\`spec.leaseDuration.max\` does not take \`${shown}\``, suggestion },
    ]),
  );

  it('finds a wrong value under a key with dots', () => {
    const spec = 'match: { namespaceSelector: { matchLabels: { example.com/on: true } } }';
    const [finding] = find(clusterPolicy(spec));
    expect(finding?.message).toContain('expected string');
    expect(finding?.column).toBe(48);
  });

  it('gives the place within a List', () => {
    const item = policy('enforcment: Deny').trimEnd().replaceAll('\n', '\n  ');
    expect(find(`kind: List\nitems:\n- ${item}\n`)).toMatchObject([
      { rule: 'UnknownField', line: 7, column: 5 },
    ]);
  });

  it('reads JSON', () => {
    const text = JSON.stringify(parse(policy('enforcement: x', 'name: p')), null, 2);
    expect(find(text)).toMatchObject([{ rule: 'InvalidValue', line: 8 }]);
  });

  it('checks the policies of several files together', () => {
    const floor = clusterPolicy('match: { namespaces: [team] }\nfloor: { enforcement: Deny }');
    const rival = policy('enforcement: Deny', 'name: q, namespace: team');
    expect(find(floor, policy('enforcement: Warn'), rival)).toMatchObject([
      { file: '1', line: 5, rule: 'ConflictingPolicies' },
      { file: '1', line: 5, rule: 'BelowFloor' },
    ]);
  });

  it('takes a policy without a namespace for one of `default`, as kubectl does', () => {
    const nameless = policy('enforcement: Warn', 'name: a');
    const named = policy('enforcement: Deny', 'name: b, namespace: default');
    expect(find(`${nameless}---\n${named}`)).toMatchObject([{ rule: 'ConflictingPolicies', line: 5 }]);
  });

  it('takes lockwarden’s own namespace as a parameter', () => {
    const text = policy('enforcement: Warn', 'name: p, namespace: guards');
    const rules = (own: string): readonly string[] =>
      lint([{ name: 'x', text }], own).findings.map(({ rule }) => rule);
    expect(rules('guards')).toEqual(['NeverCovered']);
    expect(rules('lockwarden-system')).toEqual([]);
  });
});

describe('the findings are limited for', () => {
  it('100 policies that all conflict', () => {
    const findings = find(many(100, (i) => clusterPolicy(`message: m${i}`, `p${i}`)));
    expect(findings.length).toBeGreaterThan(99);
    expect(findings.length).toBeLessThan(2_000);
  });
});

describe('the quotas of a namespace', () => {
  const names = (index: number): string =>
    `match: { names: [${Array.from({ length: 64 }, (_, each) => `p${index}-${each}`).join()}] }`;
  const inNamespaces = (length: number, count: number): string =>
    many(length, (index) => policy(names(index), `name: p${index}, namespace: team-${index % count}`));

  it('are reported once, at the policy that exceeds one', () =>
    expect(find(inNamespaces(10, 1))).toMatchObject([
      {
        rule: 'OverLimit',
        line: 8 * 6 + 4,
        message: expect.stringContaining('512 name patterns') as unknown,
      },
    ]));

  it('count neither other namespaces nor ClusterLockPolicies', () => {
    const ofCluster = many(9, (index) =>
      clusterPolicy(names(index).replace('{', '{ namespaces: [team],'), `c${index}`),
    );
    expect(find(inNamespaces(16, 2), ofCluster)).toEqual([]);
  });
});
