/** Runs the completion scripts in the shells that are installed. */
import { execFile, spawnSync } from 'node:child_process';
import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { root } from '../../../project/style/tree.ts';

const shells = ['bash', 'zsh', 'fish'] as const;

const run = promisify(execFile);
const program = join(root, 'bin/lockwarden.js');

let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-completion-'));
  const command = join(folder, 'lockwarden');
  await writeFile(command, `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`);
  await chmod(command, 0o755);
  for (const shell of shells) {
    const { stdout, stderr } = await run(command, ['completion', shell]);
    expect(stderr).toBe('');
    await writeFile(join(folder, `script.${shell}`), stdout);
  }
});

afterAll(() => rm(folder, { recursive: true }));

function node(args: readonly string[], env: NodeJS.ProcessEnv = process.env): ReturnType<typeof run> {
  return run(process.execPath, args, { env });
}

describe('lockwarden completion', () => {
  it.each(shells)('prints a script for %s that calls lockwarden', async (shell) => {
    const script = await readFile(join(folder, `script.${shell}`), 'utf8');
    expect(script).toContain(`# ${shell} completion for lockwarden`);
    expect(script).toContain('lockwarden complete -- ');
    expect(script).not.toMatch(/\beval\b/);
  });

  it.each([[[]], [['tcsh']]])('%j is wrong usage', async (args) => {
    await expect(node([program, 'completion', ...args])).rejects.toMatchObject({ code: 2, stdout: '' });
  });

  it('has an example for each shell', async () => {
    const { stdout } = await node([program, 'completion', '--help']);
    for (const shell of shells) expect(stdout).toContain(`lockwarden completion ${shell}`);
  });
});

describe('lockwarden complete', () => {
  it.each([
    [['--', 'lint', '--output', 'j'], 'json\n:4\n'],
    [['--', 'lint', '--', '-'], ':0\n'],
    [['lint', '--output', ''], 'text\njson\n:4\n'],
    [['lint', '--', '-'], ':0\n'],
    [['--help'], '--help\tdisplay help for command\n:4\n'],
    [['--', '--version', '--nonsense', 'nonsense', 'x'], ':4\n'],
  ])('%j is answered', async (words, expected) =>
    expect(await node([program, 'complete', ...words])).toEqual({ stdout: expected, stderr: '' }),
  );

  it('is hidden in help', async () =>
    expect((await node([program, '--help'])).stdout).not.toMatch(/^ {2}complete /m));

  it('ignores the environment, and loads no package but commander', async () => {
    const hook = `
      import { registerHooks } from 'node:module';
      registerHooks({ resolve: (name, context, next) => (console.error(name), next(name, context)) });`;
    const env = {
      ...process.env,
      KUBECONFIG: '/nothing/SECRET',
      LOCKWARDEN_CONTEXT: 'SECRET',
      LOCKWARDEN_STAND_IN: 'SECRET',
    };
    const importing = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`];
    const loaded: string[] = [];
    // The sources run too, because the launcher may run the bundle, which imports no package by its name.
    for (const entry of [program, join(root, 'src/main.ts')]) {
      const { stdout, stderr } = await node([...importing, entry, 'complete', '--', 'serve', '--'], env);
      expect(stdout).toMatch(/^--kubeconfig\t/);
      expect(stdout).not.toContain('SECRET');
      loaded.push(...String(stderr).trim().split('\n'));
    }
    expect(loaded).toContain('commander');
    const packages = loaded.filter((name) => !/^(?:\.|node:|data:|file:)/.test(name));
    expect(packages.filter((name) => name !== 'commander')).toEqual([]);
  });
});

/** Runs a shell in a folder that has only the program and the scripts, and checks that it creates no file. */
async function linesOf(shell: string, args: readonly string[]): Promise<readonly string[]> {
  const env = { ...process.env, PATH: `${folder}${delimiter}${process.env['PATH'] ?? ''}` };
  const { stdout, stderr } = await run(shell, args, { cwd: folder, env });
  expect(stderr).toBe('');
  expect((await readdir(folder)).sort()).toEqual(['lockwarden', 'script.bash', 'script.fish', 'script.zsh']);
  return stdout.split('\n').filter((each) => each !== '');
}

const isInstalled = (shell: string): boolean => spawnSync(shell, ['-c', 'exit 0']).status === 0;

describe('the script for bash', () => {
  const noFiles = 'compopt +o default';
  const bash = (...args: string[]) => linesOf('bash', ['--noprofile', '--norc', '-c', ...args]);

  /** In `typed`, `|` marks where bash splits a word although there is no space, and `^` marks a cursor that is not at the end. */
  function complete(typed: string): Promise<readonly string[]> {
    const script = `
      set -eu
      compopt() { echo "compopt $*"; }
      source ./script.bash
      COMP_LINE=$1 COMP_POINT=$2 COMP_CWORD=$3 COMP_WORDS=("\${@:5}")
      __lockwarden_complete lockwarden "$4" ''
      (( \${#COMPREPLY[@]} == 0 )) || printf '%s\\n' "\${COMPREPLY[@]}"`;
    const [before = '', after = ''] = `lockwarden ${typed}`.split('^');
    const textOf = (marked: string) => marked.replaceAll('|', '');
    const wordsOf = (marked: string) => marked.split(/[ |]+/);
    const cursor = [textOf(before).length, wordsOf(before).length - 1].map(String);
    const current = wordsOf(before).at(-1)!.replace(/^=$/, '');
    return bash(script, 'bash', textOf(before + after), ...cursor, current, ...wordsOf(before + after));
  }

  it('registers itself once, with files as the fallback', async () =>
    expect(await bash('source ./script.bash; source ./script.bash; complete -p lockwarden')).toEqual([
      'complete -o default -F __lockwarden_complete lockwarden',
    ]));

  it.each([
    ['l', [noFiles, 'locks', 'lint']],
    ['certs ', [noFiles, 'status', 'rotate', 'help']],
    ['lint -o ', [noFiles, 'text', 'json']],
    ['lint pol', []],
    ['review ', ['show', 'timeline']],
    [' certs st^atus more', [noFiles, 'status']],
    // Words that bash may split
    ['lint --output|=', [noFiles, 'text', 'json']],
    ['lint --output|=|j', [noFiles, 'json']],
    ['lint --output=j', [noFiles, '--output=json']],
    ['lint --output = ', []],
    ['serve --kubeconfig|=|a', []],
    ['review timeline a|:|b ', []],
    // Redirections and substitutions, which must not be executed
    ['locks > ou', []],
    ['locks 2>> ', []],
    ['locks >|ou', []],
    ['locks > out --all', [noFiles, '--all-namespaces']],
    ['certs < in st', [noFiles, 'status']],
    ['certs status x>y --wa', [noFiles]],
    ['lint $(touch\thit) > out --ou', [noFiles, '--output']],
  ])('completes `%s` with %j', async (typed, expected) => expect(await complete(typed)).toEqual(expected));

  it('falls back to files if lockwarden cannot be run', async ({ onTestFinished }) => {
    await chmod(join(folder, 'lockwarden'), 0o644);
    onTestFinished(() => chmod(join(folder, 'lockwarden'), 0o755));
    expect(await complete('certs s')).toEqual([]);
  });
});

describe.skipIf(!isInstalled('zsh'))('the script for zsh', () => {
  const script = `
    compdef() { : }
    _describe() { print -rl -- "\${(@P)argv[-1]}" }
    _files() { print -r -- "files for $PREFIX" }
    source ./script.zsh
    words=(lockwarden "$@")
    PREFIX=$argv[-1] IPREFIX= CURRENT=$#words
    _lockwarden`;
  const complete = (...words: string[]) => linesOf('zsh', ['-f', '-c', script, 'zsh', ...words]);

  it('completes commands, flags, values and files', async () => {
    expect(await complete('certs', 'h')).toEqual(['help:display help for command']);
    expect(await complete('lint', '--output=')).toEqual(['text', 'json']);
    expect(await complete('lint', '-o', '')).toEqual(['text', 'json']);
    expect(await complete('lint', 'pol')).toEqual(['files for pol']);
    expect(await complete('serve', '--kubeconfig=a')).toEqual(['files for a']);
    expect(await complete('review', 'timeline', "'a b'", 'x')).toEqual(['files for x']);
  });

  const commands = ['$(touch hit)', '`touch hit`', '--x=$(touch hit)=', "'--x=;touch hit;='"];
  it.each(commands)('does not run %s', async (word) => {
    await complete('lint', word, '--ou');
    await complete('lint', word);
  });
});

describe.skipIf(!isInstalled('fish'))('the script for fish', () => {
  async function complete(typed: string): Promise<readonly string[]> {
    const script = 'source ./script.fish; complete -C $argv[1]';
    const lines = await linesOf('fish', ['--no-config', '-c', script, `lockwarden ${typed}`]);
    return lines.map((line) => line.replace(/\t.*/, ''));
  }

  it.each([
    ['certs s', ['status']],
    ['lint --output=', ['--output=json', '--output=text']],
    ['lint -o ', ['json', 'text']],
    ['lint scr', ['script.bash', 'script.fish', 'script.zsh']],
    ['serve --kubeconfig=script.b', ['--kubeconfig=script.bash']],
    ["review timeline 'a b' lock", ['lockwarden']],
    ['certs status ', []],
  ])('completes `%s` with %j', async (typed, expected) => expect(await complete(typed)).toEqual(expected));

  it.each(['(touch hit)', '--x=(touch hit)=', "'--x=;touch hit;='"])('does not run %s', async (word) => {
    await complete(`lint ${word} --ou`);
    await complete(`lint ${word}`);
  });
});
