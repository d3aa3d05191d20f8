import { describe, expect, it } from 'vitest';
import { readManifests, type Manifest } from '../../../../src/text/input/manifests.ts';

function manifests(text: string): readonly Manifest[] {
  const read = readManifests({ name: 'a.yaml', text });
  if ('faults' in read) throw new Error(read.faults.map(({ message }) => message).join('; '));
  return read.manifests;
}

function valueOf(text: string): unknown {
  return manifests(`a: ${text}\n`)[0]?.value['a'];
}

describe('readManifests', () => {
  // SOURCE: https://github.com/kubernetes-sigs/yaml/blob/master/goyaml.v2/resolve.go
  it.each([
    ['yes', true],
    ['On', true],
    ['y', true],
    ['no', false],
    ['OFF', false],
    ['"yes"', 'yes'],
    ['yEs', 'yEs'],
    ['010', 8],
    ['1_000', 1_000],
    ['0b11', 3],
    ['1:30', '1:30'],
    ['2001-12-14', '2001-12-14'],
    ['1h30m', '1h30m'],
    ['~', null],
  ])('parses `%s` as kubectl does', (text, value) => expect(valueOf(text)).toEqual(value));

  it('reads the items of nested Lists, with their positions', () => {
    const text = [
      'kind: List',
      'items:',
      '- kind: A',
      '- kind: BList',
      '  apiVersion: b/v1',
      '  items:',
      '  - metadata: { name: b }',
    ].join('\n');
    const found = manifests(text);
    expect(found.map(({ value }) => value)).toEqual([
      { kind: 'A' },
      { apiVersion: 'b/v1', kind: 'B', metadata: { name: 'b' } },
    ]);
    expect(found[1]?.placeOf(['metadata', 'name'])).toEqual({ line: 7, column: 17 });
  });

  it.each([
    ['lines', '{"a": "}{"}\n{"a": "\\"} {"}\n'],
    ['nothing between them', '{"a": "}{"}{"a": "\\"} {"}'],
  ])('reads JSON documents with %s', (_, text) =>
    expect(manifests(text).map(({ value }) => value)).toEqual([{ a: '}{' }, { a: '"} {' }]),
  );

  it('locates a key in the second of two JSON documents', () =>
    expect(manifests('{"a": 1}\n{\n  "b": 1}')[1]?.placeOf(['b'])).toEqual({ line: 3, column: 3 }));
});
