import { describe, expect, it } from 'vitest';
import { yamlFaultsMax } from '../../../../src/text/input/yaml-limits.ts';
import { readYaml, type YamlFault, type YamlDocument } from '../../../../src/text/input/yaml.ts';
import { cases } from '../../../support/effort.ts';

function documents(text: string): readonly YamlDocument[] {
  const yaml = readYaml(text);
  if ('faults' in yaml) throw new Error(yaml.faults.map(({ message }) => message).join('; '));
  return yaml.documents;
}

function faults(text: string): readonly YamlFault[] {
  const yaml = readYaml(text);
  return 'faults' in yaml ? yaml.faults : [];
}

describe('readYaml', () => {
  const text = 'a:\n  b: [1, 2]\n  "c.d": x\n';
  const [document] = documents(text);

  it.each([
    ['the root', [], 1, 1],
    ['a key', ['a', 'b'], 2, 3],
    ['an item', ['a', 'b', 1], 2, 10],
    ['a key with a dot', ['a', 'c.d'], 3, 3],
    ['a missing key at its parent', ['a', 'x', 'y'], 1, 1],
    ['a missing item at its list', ['a', 'b', 5], 2, 3],
  ])('locates %s', (_, path, line, column) => expect(document?.placeOf(path)).toEqual({ line, column }));

  it('locates aliased content at its anchor', () => {
    const [aliased] = documents('a: &x { b: 1 }\nc: *x\n');
    expect(aliased?.value).toEqual({ a: { b: 1 }, c: { b: 1 } });
    expect(aliased?.placeOf(['c', 'b'])).toEqual({ line: 1, column: 9 });
  });

  it('merges maps, as kubectl does', () =>
    expect(documents('a: &x { b: 1 }\nc: { <<: *x, d: 2 }\n')[0]?.value).toEqual({
      a: { b: 1 },
      c: { b: 1, d: 2 },
    }));

  it('counts lines over documents, and leaves empty ones out', () => {
    const found = documents('---\n# nothing\n---\na: 1\n---\nb: 1\n');
    expect(found.map(({ value }) => value)).toEqual([{ a: 1 }, { b: 1 }]);
    expect(found[1]?.placeOf(['b'])).toEqual({ line: 6, column: 1 });
  });

  it.each([
    ['a duplicate key', 'a: 1\nb: { c: 1, c: 2 }\n', 2, 12, 'the key `c` stands twice'],
    ['an alias without an anchor', 'a: 1\nb: *c\n', 2, 4, 'there is no anchor `&c` before it'],
    ['an alias before its anchor', 'b: *c\na: &c 1\n', 1, 4, 'there is no anchor `&c` before it'],
    ['a bracket that does not end', 'a: [1\n', 2, 1, 'flow sequence'],
  ])('reports %s', (_, wrong, line, column, message) => {
    const [first] = faults(wrong);
    expect(first).toMatchObject({ line, column });
    expect(first?.message).toContain(message);
  });

  it('limits the number of errors', () => expect(faults('a: 1\n'.repeat(100))).toHaveLength(yamlFaultsMax));

  it('parses a megabyte of keys', () => {
    const keys = Array.from({ length: cases(100_000) }, (_, index) => `k${index}: 1`).join('\n');
    expect(Object.keys(documents(keys)[0]?.value as object)).toHaveLength(cases(100_000));
  });
});

describe('aliases', () => {
  it('may share one anchor a thousand times', () => {
    const [document] = documents(`- &x { a: 1 }\n${'- *x\n'.repeat(1_000)}`);
    expect(document?.value).toEqual(Array(1_001).fill({ a: 1 }));
  });

  it('refer to the last anchor of their name', () =>
    expect(documents('[&x 1, *x, &x 2, *x]')[0]?.value).toEqual([1, 1, 2, 2]));

  it('take linear time: 20,000 would take hours otherwise', () => {
    const text = Array.from({ length: cases(20_000) }, (_, index) => `- [&a${index} x, *a${index}]\n`).join(
      '',
    );
    expect(documents(text)[0]?.value).toHaveLength(cases(20_000));
  });

  const doubling = Array.from({ length: 40 }, (_, n) => `- &a${n + 1} [*a${n}, *a${n}]\n`).join('');

  it.each([
    ['more than 1,200,000 values that come from aliases', `- &a0 x\n${doubling}`],
    [
      'more than 1,200,000 values that come from aliases',
      `- &a ${'x'.repeat(100_000)}\n${'- *a\n'.repeat(1_000)}`,
    ],
    ['the anchor `&a` contains itself', '&a [*a]'],
    ['there is no anchor `&a`', '&a x\n---\n*a'],
    ['`<<` takes a map', '<<: 1'],
  ])('are rejected with "%s"', (message, text) => expect(faults(text)[0]?.message).toContain(message));
});

describe('a character that looks like a space', () => {
  const noBreak = 'this is a no-break space (U+00A0); replace it with an ordinary space';
  const tab = 'this line is indented with a tab; YAML needs spaces';

  it.each([
    ['a:\n~~b: 1', 2, 1, noBreak],
    ['a:\n  b:~1', 2, 5, noBreak],
    ['a:~1\nb: 2', 1, 3, noBreak],
    ['a:\n  -~b', 2, 4, noBreak],
    ['a: { b: 1,~c: 2 }', 1, 11, noBreak],
    ['a: { b:~1 }', 1, 8, noBreak],
    ['a: [b,~c]', 1, 7, noBreak],
    ['a:\n\tb: 1', 2, 1, tab],
    ['a:\n  b: 1\n  \tc: 2', 3, 3, tab],
  ])('is named as the only cause in %j', (text, line, column, message) => {
    expect(faults(text.replaceAll('~', '\u00a0'))).toEqual([{ line, column, message }]);
  });

  it.each(['a: call~us', 'a: "~b"', 'a: |\n  ~b:~c\n  \td', 'a: 1 #~b', '#~a:~b', '{\n\t"a": 1\n}'])(
    'may stand in %j',
    (text) => expect(faults(text.replaceAll('~', '\u00a0'))).toEqual([]),
  );
});
