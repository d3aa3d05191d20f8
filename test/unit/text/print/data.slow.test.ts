/** kubectl reads what lockwarden prints, and lockwarden reads what kubectl reads. */
import { spawnSync } from 'node:child_process';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readYaml } from '../../../../src/text/input/yaml.ts';
import { formatAsYaml } from '../../../../src/text/print/data.ts';
import { files, read } from '../../../project/style/tree.ts';

const words = ['yes', 'No', 'on', 'OFF', 'y', 'n', '~', 'null', '1e3', '012', '089', '0o17', '0X1f', '0b11'];
const others = ['1_000', '+.inf', '.5', '5.', '1:30', 'e2', '.', '<<', '=', '2026-03-01', '15s', '1.2.3'];
const parts = [...'0189_.eExob+-:#"\'\\ \t\n'.split(''), '---', 'word', '\u0085', '\u2028', '\ufeff', 'é'];
const text = fc.oneof(
  fc.constantFrom(...words, ...others),
  fc.string({ unit: fc.constantFrom(...parts), maxLength: 5 }),
  fc.string({ unit: fc.constantFrom(...parts, 'a long run of words '), maxLength: 40, size: 'max' }),
  fc.string({ unit: 'binary' }),
);
const samples = await fc.sample(fc.tuple(text, text), { numRuns: 3_000 });
const object = {
  apiVersion: 'example.com/v1',
  kind: 'Sample',
  metadata: { name: 'no' },
  spec: samples.map(([key, value]) => ({ [key]: value, list: [value] })),
};

function readByLockwarden(source: string): unknown {
  const result = readYaml(source, 'kubectl');
  return 'faults' in result ? result.faults : result.documents[0]?.value;
}

const kubectl = (input: string): ReturnType<typeof spawnSync> =>
  spawnSync('kubectl', ['patch', '--local', '--type=merge', '--patch={}', '--filename=-', '--output=json'], {
    input,
    env: { ...process.env, KUBECONFIG: '/dev/null' },
    maxBuffer: 2 ** 26,
  });
const hasKubectl = kubectl('').error === undefined;

function readByKubectl(source: string): unknown {
  const { status, stdout, stderr } = kubectl(source);
  return status === 0 ? JSON.parse(String(stdout)) : String(stderr);
}

describe.each([0, 110])('YAML that is printed with a width of %d', (lineWidth) => {
  const printed = formatAsYaml(object, { lineWidth });

  it('is read back by lockwarden and by a parser of YAML 1.2', () => {
    expect(readByLockwarden(printed)).toEqual(object);
    expect(parse(printed)).toEqual(object);
  });

  it.skipIf(!hasKubectl)('is read back by kubectl', () => expect(readByKubectl(printed)).toEqual(object));
});

it('a long quoted text keeps a line of one space', () => {
  const note = `\t${'word '.repeat(10)}\n \nend`;
  expect(parse(formatAsYaml({ note }))).toEqual({ note });
});

it('words and numbers of YAML 1.1 are quoted, and ordinary text is not', () => {
  for (const word of words) expect(formatAsYaml({ [word]: word })).toBe(`"${word}": "${word}"\n`);
  expect(formatAsYaml(['15s', 'orders-0'])).toBe('- 15s\n- orders-0\n');
});

it('no other file prints YAML', () => {
  const printers = files('src/**/*.ts').filter((path) =>
    /^import \{.*\b(?:stringify|Document)\b.*'yaml'/m.test(read(path)),
  );
  // stored-login.ts edits a user's kubeconfig, whose comments and spelling must stay. It quotes the two values that it sets.
  // yaml-limits.ts only parses documents.
  expect(printers.toSorted()).toEqual([
    'src/kube-client/login/stored-login.ts',
    'src/text/input/yaml-limits.ts',
    'src/text/print/data.ts',
  ]);
});

it.skipIf(!hasKubectl)('scalars without quotes and merged maps are read as kubectl reads them', async () => {
  const numeric = fc.stringMatching(/^[-+]?[0189_.eExob]{1,5}$/);
  const plain = [
    ...words,
    ...others.filter((each) => each !== '+.inf'),
    ...['.8_0', '.8__0', '._0', '.801_', '.1_e1', '.1e_1', '.1e1_0', '-._1', '+.1_'],
    ...(await fc.sample(numeric, { numRuns: 1_000 })),
  ];
  const source = `apiVersion: example.com/v1
kind: Sample
metadata: { name: x }
first: &first { a: 1, b: 1, c: 1 }
merged: { a: 0, <<: [*first, { c: 2, d: 2 }], b: 0 }
spec:\n${plain.map((each) => `- ${each}\n`).join('')}`;
  // JSON has no negative zero.
  const [ours, theirs] = [readByLockwarden, readByKubectl].map(
    (reader) => JSON.parse(JSON.stringify(reader(source))) as unknown,
  );
  expect(ours).toEqual(theirs);
});
