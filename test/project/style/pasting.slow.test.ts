/** Whatever the pages and the outputs offer for pasting works in bash, zsh and fish. */
import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { findHome } from '../../../tools/home.ts';
import { instructions } from '../../../tools/release/instructions.ts';
import { isInstalled } from '../../../tools/run.ts';
import { pages } from './pages.ts';
import { files, read } from './tree.ts';

const program = '(?:kubectl|lockwarden|helm|npm|npx)';

/** What at least one of the shells does not take, outside of quotes. */
const faults: Readonly<Record<string, RegExp>> = {
  'a comment, which zsh takes for arguments': /(?:^|\s)#/,
  'a remark after the command': /\S {2,}\S/,
  'a here-document': /<</,
  'a variable without `export`': /^ *\w+=\S*$|^ *\w+=\(/m,
  'a loop or a condition': /(?:^|[;|&]) *(?:for|while|if|case) /m,
  'a question mark or brackets, which zsh takes for a pattern': /[?[]/,
  'a substitution that fish lacks': /[$]\{|<\(|`/,
};

function faultsOf(commands: string): readonly string[] {
  const unquoted = commands.replaceAll(/'[^']*'|"[^"]*"/g, 'TEXT');
  return Object.keys(faults).filter((name) => faults[name]?.test(unquoted));
}

/** The shell blocks of a page. Those that load completions are for one shell each. */
function blocksIn(text: string): readonly string[] {
  return [...text.matchAll(/^ *```(?:sh|bash|shell|console)\n(.*?)^ *```/gms)]
    .map(([, block = '']) => block)
    .filter((block) => !block.includes('lockwarden completion '));
}

/** The examples of `--help` are among these, because docs/reference/commands.md is generated from them. */
const blocks = [
  ...pages.flatMap((page) => blocksIn(read(page))),
  ...blocksIn(instructions(findHome({ GITHUB_REPOSITORY: 'a/b', RELEASE_NPM: 'false' })!)),
];

describe('the shell blocks of the pages', () => {
  it('include the examples of --help', () => expect(blocks).toContain('lockwarden start --once\n'));

  it('have nothing that only some shells take', () =>
    expect(blocks.flatMap((block) => faultsOf(block).map((fault) => `${fault}:\n${block}`))).toEqual([]));

  for (const shell of ['bash', 'zsh', 'fish'])
    it.runIf(isInstalled(shell))(`are valid in ${shell}`, () => {
      const { status, stderr } = spawnSync(shell, ['-n', '-c', blocks.join('\n')], { encoding: 'utf8' });
      expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    });
});

it.each([
  'npm start # a demo',
  'lockwarden start   run a demo',
  'cat <<END',
  'VERSION=1',
  'kubectl get pods | while read -r pod',
  'helm install --set a[0].name=b',
  'diff <(kubectl get pods) pods',
])('finds the fault of `%s`', (line) => expect(faultsOf(line)).not.toEqual([]));

it.each([
  ['a comment', String.raw`\b${program} [^\n]* #(?: |$)`],
  ['a loop', String.raw`\bfor \w+ in .*; do\b`],
  ['a here-document', String.raw`\b${program} .*<<`],
  ['an `echo` of data, whose backslashes zsh would read', String.raw`\becho \$\{`],
])('no printed suggestion has %s', (_, source) => {
  const printing = [...files('{src,tools,bench}/**/*.ts'), ...files('charts/*/templates/*.{txt,tpl}')];
  const suggesting = printing.filter((path) => path !== 'src/commands/completion/scripts.ts');
  expect(suggesting.filter((path) => new RegExp(source, 'm').test(read(path)))).toEqual([]);
});
