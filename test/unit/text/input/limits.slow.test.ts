/** Input above each limit is rejected by its name, before all of it is read. */
import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { afterEach, describe, expect, it } from 'vitest';
import { readPolicyFiles } from '../../../../src/commands/cli/policy-files.ts';
import { findSuites } from '../../../../src/commands/test/find.ts';
import { suiteStepsMax } from '../../../../src/commands/test/suite.ts';
import { wholeFileBytesMax } from '../../../../src/text/input/decode.ts';
import {
  recordlessBytesMax,
  recordlessLinesMax,
  recordBytesMin,
} from '../../../../src/text/input/recordless-input.ts';
import { streamLogAsUtf8 } from '../../../../src/text/input/files.ts';
import { pieceBytesMax, splitLog } from '../../../../src/text/input/log-pieces.ts';
import {
  LimitedYamlParser,
  yamlDepthMax,
  yamlDocumentsMax,
  yamlFaultsMax,
  yamlTokensMax,
} from '../../../../src/text/input/yaml-limits.ts';
import { aliasedMax } from '../../../../src/text/input/yaml-values.ts';
import { readYaml } from '../../../../src/text/input/yaml.ts';
import { read } from '../../../project/style/tree.ts';
import { faultsIn, folder, policy, put, removeSuiteFiles } from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const mebibyte = 2 ** 20;
const tests = 'tests: [{ name: t, steps: [{ actor: a, action: freeze }] }]';

function faultsOf(text: string): readonly string[] {
  const yaml = readYaml(text);
  return 'faults' in yaml ? yaml.faults.map(({ line, message }) => `${line}: ${message}`) : [];
}

describe('YAML', () => {
  const nested = (depth: number, inner = 'x'): string => '['.repeat(depth) + inner + ']'.repeat(depth);

  it.each([
    ['lists', nested(100_000), '200 levels'],
    ['block lists', `${'- '.repeat(100_000)}x`, '200 levels'],
    ['one level too many', nested(201), '200 levels'],
    ['aliases in lists', `- &a ${nested(100)}\n- ${nested(100, '*a')}`, '200 levels'],
    ['empty lines', '\n'.repeat(yamlTokensMax + 1), '3,000,000 tokens'],
    ['documents', '---\n'.repeat(yamlDocumentsMax + 1), '100,000 documents'],
  ])('is rejected for %s', (_, text, limit) =>
    expect(faultsOf(text)).toEqual([expect.stringContaining(`the file has more than ${limit}`)]),
  );

  it.each([
    ['200 levels', nested(200)],
    ['200 levels with an alias', `- &a ${nested(100)}\n- ${nested(99, '*a')}`],
    ['a long text', `a: ${'word '.repeat(yamlTokensMax / 4)}`],
  ])('may have %s', (_, text) => expect(faultsOf(text)).toEqual([]));

  it.each([`[${','.repeat(500)}]`, ']'.repeat(500), `"${'\\q'.repeat(500)}"`])(
    'keeps only its first errors: %#',
    (text) =>
      expect(new LimitedYamlParser().parse(text).flatMap(({ errors }) => errors)).toHaveLength(yamlFaultsMax),
  );

  it('names the marks of Markdown, but takes them within a text', () => {
    expect(faultsOf('# a test\n```yaml\na: 1\n```\n')).toEqual([
      expect.stringMatching(/^2: .*code block in Markdown/),
    ]);
    expect(faultsOf('a: |\n  ```\n  b\n  ```\n')).toEqual([]);
  });

  it('may not give a suite too many steps by aliases', () => {
    const steps = `&steps [&step { actor: a, action: freeze }${', *step'.repeat(999)}]`;
    expect(
      faultsIn(`tests: [{ name: t, steps: ${steps} }${', { name: u, steps: *steps }'.repeat(100)}]`),
    ).toEqual(['3: the suite has more than 100,000 steps; split it']);
  });
});

describe('a folder', () => {
  const stdin = () => Readable.from([]);
  const pipe = /pipe\.\S+` cannot be read: it is a pipe/;

  function putPipe(name: string): void {
    put('all/p.yaml', policy('{}'));
    execFileSync('mkfifo', [join(folder, name)]);
  }

  it.each(['a pipe', 'a link to a pipe'])('may not have %s among its policies', async (kind) => {
    putPipe(kind === 'a pipe' ? 'all/pipe.yaml' : 'elsewhere');
    if (kind !== 'a pipe') symlinkSync('../elsewhere', join(folder, 'all/pipe.yaml'));
    await expect(readPolicyFiles([join(folder, 'all')], stdin)).rejects.toThrow(pipe);
    expect(faultsIn(`policies: [all]\n${tests}`)).toEqual([expect.stringMatching(pipe)]);
  });

  it('may not have a pipe among its suites', () => {
    putPipe('all/pipe.locktest.yaml');
    expect(() => findSuites(folder, () => undefined)).toThrow(pipe);
  });

  it('may have a pipe of another name', async () => {
    putPipe('all/control');
    await expect(readPolicyFiles([join(folder, 'all')], stdin)).resolves.toHaveLength(1);
    expect(faultsIn(`policies: [all]\n${tests}`)).toEqual([]);
  });
});

it('a suite stops reading a file without an end', () =>
  expect(faultsIn(`policies: [/dev/zero]\n${tests}`)).toEqual([expect.stringContaining('16 MiB or more')]));

describe('a log', () => {
  async function piecesIn(chunks: Iterable<Buffer>): Promise<number> {
    let count = 0;
    for await (const pieces of splitLog(streamLogAsUtf8('x.log', Readable.from(chunks))))
      count += pieces.length;
    return count;
  }

  function* endless(
    start: string,
    filling: string,
    pack = (bytes: Buffer): Buffer => bytes,
  ): Generator<Buffer> {
    yield pack(Buffer.from(start.padEnd(8)));
    const chunk = pack(Buffer.alloc(mebibyte, filling));
    for (;;) yield chunk;
  }

  const long = /^`x\.log` cannot be read: .*longer than 20 MiB/;
  const short = /^`x\.log` cannot be read: .*2,000,000 lines in a row/;

  it.each([
    ['one line', endless('', 'a'), long],
    ['one line as gzip', endless('', 'a', gzipSync), long],
    ['empty lines as gzip', endless('', '\n', gzipSync), short],
    ['lines of one letter', endless('', 'a\n'), short],
    ['empty lines within JSON', endless('{"a":', '\n'), short],
  ])('without an end is rejected: %s', (_, chunks, message) =>
    expect(piecesIn(chunks)).rejects.toThrow(message),
  );

  it('is read on after each of many lines that are too long', async () => {
    const long = Array.from({ length: 30 }, () => Buffer.alloc(mebibyte, 'a'));
    const part = [...long, Buffer.from('\n{"msg":"a usual record"}\n')];
    expect(await piecesIn([...part, ...part, ...part, ...part])).toBe(8);
  });
});

it('the reference has each limit', () => {
  const sizes = [wholeFileBytesMax, pieceBytesMax, recordlessBytesMax].map(
    (bytes) => `${bytes / mebibyte} MiB`,
  );
  const counts = [
    yamlTokensMax,
    yamlDocumentsMax,
    yamlDepthMax,
    aliasedMax,
    suiteStepsMax,
    recordlessLinesMax,
    recordBytesMin,
  ];
  for (const limit of [...sizes, ...counts.map((count) => `${count.toLocaleString('en-US')} `)])
    expect(read('docs/reference/input-limits.md')).toContain(limit);
});
