import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { wrapText } from '../../../../src/commands/cli/wrap.ts';
import { quoteForShell } from '../../../../src/text/print/shell.ts';
import { isInstalled } from '../../../../tools/run.ts';

const pieces = [
  '\\',
  "'",
  '"',
  '=',
  '%',
  '$',
  '`',
  '(',
  ')',
  '*',
  '{a,b}',
  '~',
  '#',
  '!',
  ';',
  ' ',
  '\n',
  'a',
];
const pairs = pieces.flatMap((first) => pieces.map((second) => first + second));
const texts = [...pieces, ...pairs, '', '=ls', '%self', String.raw`\'; echo ran; #`, String.raw`a\\'b\n`];

describe.each(['bash', 'zsh', 'fish'])('%s', (shell) => {
  const output = (line: string): string => execFileSync(shell, ['-c', line], { encoding: 'utf8' });

  it.runIf(isInstalled(shell))('reads each quoted text as one word, and unchanged', () => {
    const printed = output(`printf '%s|' ${texts.map(quoteForShell).join(' ')}`);
    expect(printed.split('|').slice(0, -1)).toEqual(texts);
  });

  it.runIf(isInstalled(shell))('takes an alias that is quoted twice, as in the demo', () => {
    const path = String.raw`/it's a\ folder`;
    const alias = quoteForShell(['printf', '%s', path].map(quoteForShell).join(' '));
    const setting = shell === 'bash' ? 'shopt -s expand_aliases' : 'true';
    expect(output(`${setting}; alias show=${alias}; eval show`)).toBe(path);
  });
});

it('leaves ordinary names bare', () =>
  expect(quoteForShell('lease/a-b.c_d@e:f=g%h')).toBe('lease/a-b.c_d@e:f=g%h'));

it('gives a word that wrapping does not split', () => {
  const command = `kubectl get pod ${quoteForShell(String.raw`a\b, c d`)} -n e`;
  expect(wrapText(`Run ${command}`, 10)).toEqual(['Run', command]);
});
