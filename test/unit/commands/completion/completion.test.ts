import type { Command } from 'commander';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { completeCommandLine } from '../../../../src/commands/completion/completion.ts';
import { buildCommandTree } from '../../../../src/commands/program.ts';

const program = buildCommandTree('1.2.3');

/** The candidates for the last word, followed by `files` if the shell should complete file names. */
function candidates(line: string): readonly string[] {
  const output = completeCommandLine(program, line.split(' ')).replace(/^:0$/m, 'files');
  return output.match(/^[^:\s]+/gm) ?? [];
}

describe('completion', () => {
  it('offers the commands that the help shows', () =>
    expect(candidates('').join(' ')).toBe(
      'serve install uninstall status suspend resume locks explain release lint test render review certs fence diagnose preflight replay ui start completion version help',
    ));

  it.each([
    // Commands
    ['l', ['locks', 'lint']],
    ['comp', ['completion']],
    ['nonsense', []],
    ['nonsense ', []],
    ['certs ', ['status', 'rotate', 'help']],
    ['certs st', ['status']],
    ['certs status ', []],
    ['certs rotate ', ['authority', 'leaf']],
    ['certs rotate le', ['leaf']],
    ['certs rotate leaf ', []],
    ['completion ', ['bash', 'zsh', 'fish']],
    ['help re', ['resume', 'release', 'render', 'review', 'replay']],
    ['help help', []],
    ['help -', []],
    ['help lint ', []],
    ['certs help ', ['status', 'rotate']],
    ['review ', ['show', 'timeline', 'files']],
    ['review sh', ['show', 'files']],
    ['review --cluster sh', ['show', 'files']],
    ['review a.log sh', ['files']],
    // Arguments
    ['lint ', ['files']],
    ['lint a.yaml ', ['files']],
    ['test ', ['files']],
    ['replay a.log b.log c', ['files']],
    ['explain ', []],
    ['explain lease/x ', []],
    ['review show ', []],
    ['review show UID ', ['files']],
    ['review timeline lease/x a.log b', ['files']],
    ['serve ', []],
    ['lint -- -', ['files']],
    ['-- li', ['lint']],
    ['-- lint -', ['files']],
    ['completion -- ba', ['bash']],
    // Flags
    ['lint -', ['--filename', '-f', '--output', '-o', '--lockwarden-namespace', '--help', '-h']],
    ['-', ['--version', '-V', '--help', '-h']],
    ['certs rotate --w', ['--wait']],
    ['lint -o', ['-o']],
    ['certs --', ['--help']],
    ['-n team --context=C lo', ['locks']],
    ['explain ', []],
    ['explain lease/x --ou', ['--output']],
    ['lint --output json --o', []],
    ['lint --output=json --o', []],
    ['lint -o json --o', []],
    ['lint -ojson --o', []],
    ['locks -Ao wide --ou', []],
    ['locks -wAowide --ou', []],
    ['lint --help --he', []],
    ['replay a.log -f p --policies q --pol', ['--policies']],
    ['lint -f a.yaml --file', ['--filename']],
    ['fence prove --server A --ser', ['--server']],
    ['certs status --wa', []],
    ['review --limit 3 timeline --lim', []],
    ['review -n team show -n', ['-n']],
    // The values of flags
    ['lint --output ', ['text', 'json']],
    ['lint --output j', ['json']],
    ['lint -o j', ['json']],
    ['lint --output=', ['text', 'json']],
    ['lint --output=j', ['json']],
    ['locks -Awo n', ['name']],
    ['lint -o=j', []],
    ['lint --help=', []],
    ['lint --nonsense=', []],
    ['lint --nonsense ', ['files']],
    ['lint --output --', []],
    ['lint --output json ', ['files']],
    ['lint --output=json ', ['files']],
    ['serve --kubeconfig ', ['files']],
    ['serve --kubeconfig=a', ['files']],
    ['serve --tls-dir ', ['files']],
    ['replay -f ', ['files']],
    ['review --live --token-file ', ['files']],
    ['serve --context ', []],
    ['serve --port=', []],
    ['serve --log-level ', ['error', 'warn', 'info', 'debug']],
    ['replay --fail-on ', ['Deny', 'Warn', 'Audit', 'any']],
    ['locks --fail-on ex', ['expired']],
    ['serve --stand-in ', ['true', 'false']],
    ['serve --stand-in=f', ['false']],
    ['serve --stand-in --gen', ['--generate-policies']],
    ['serve --stand-in false --stand', []],
  ])('of `%s` offers %j', (line, expected) => expect(candidates(line)).toEqual(expected));

  it('prints a description on the line of its value', () => {
    const extended = buildCommandTree('').option('--two', 'two\n  lines');
    expect(completeCommandLine(extended, ['--t'])).toBe('--two\ttwo lines\n:4\n');
    expect(completeCommandLine(program, ['certs', 'r'])).toMatch(/^rotate\tAsk the leader .*\n:4\n$/);
  });

  it('treats no words as one empty word', () =>
    expect(completeCommandLine(program, [])).toBe(completeCommandLine(program, [''])));

  it('keeps its format for any input', async () => {
    const known = 'lint review show help serve -- - --output --stand-in -Aw '.split(' ');
    const lines = fc.array(fc.oneof(fc.constantFrom(...known), fc.string()));
    const format = /^(?:[^\s:]+(?:\t[^\t\n]+)?\n)*:[04]\n$/;
    await fc.assert(fc.property(lines, (words) => format.test(completeCommandLine(program, words))));
  });

  it('offer files for each value of a flag that takes several, and then flags again', () => {
    expect(completeCommandLine(program, ['diagnose', '--log', 'a.log', 'b.log', ''])).toBe(':0\n');
    expect(completeCommandLine(program, ['diagnose', '--log', 'a.log', '--sin'])).toMatch(/^--since\t/);
  });

  it('need not know aliases or hidden flags', () => {
    const check = (command: Command): void => {
      expect(command.aliases()).toEqual([]);
      expect(command.options.filter(({ hidden }) => hidden)).toEqual([]);
      command.commands.forEach(check);
    };
    check(program);
  });
});
