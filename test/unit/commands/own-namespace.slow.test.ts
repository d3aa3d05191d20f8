/** The first request of a command looks for lockwarden's namespace, and comes after the check of its arguments. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { objectPath } from '../../../src/kube-client/paths.ts';
import * as own from '../../../src/inspect/cluster/reading/own-namespace.ts';
import type { CliCommand } from '../../../src/commands/cli/command.ts';
import { ownNamespaceOf, type OwnNamespaceFlags } from '../../../src/commands/cli/own-namespace.ts';
import { buildCommandTree } from '../../../src/commands/program.ts';
import { clusterPerTest, type Cluster } from '../../support/inspect/cluster.ts';
import { main } from '../../support/commands/main.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  const subjects = [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: 'platform' }];
  cluster.objects.set(objectPath(own.ownBindingLocation), { subjects });
});

let printed: string;

beforeEach(() => {
  printed = '';
  const print = (text: unknown): true => {
    printed += String(text);
    return true;
  };
  vi.stubEnv('KUBECONFIG', kubeconfig);
  vi.spyOn(console, 'error').mockImplementation(print);
  for (const stream of [process.stdout, process.stderr]) {
    vi.spyOn(stream, 'write').mockImplementation(print);
    vi.spyOn(stream, 'on').mockReturnThis();
  }
});

afterEach(() => void vi.unstubAllEnvs().restoreAllMocks());

function withSubcommands(command: CliCommand): readonly CliCommand[] {
  return [command, ...command.commands.flatMap((each) => withSubcommands(each as CliCommand))];
}

/** The namespace that the command's options lead to. */
async function namespaceOf(line: string): Promise<string> {
  let namespace = '';
  const record = async (given: OwnNamespaceFlags & { namespace: string; lockwardenNamespace?: string }) => {
    namespace = await ownNamespaceOf(given, given.lockwardenNamespace ?? given.namespace);
    return 0;
  };
  const program = buildCommandTree('1.2.3');
  for (const command of withSubcommands(program)) command.runs(() => Promise.resolve(record));
  await program.parseAsync(line.split(' '), { from: 'user' });
  return namespace;
}

describe('a command', () => {
  it.each([
    'status',
    'certs status',
    'certs rotate',
    'render',
    'locks',
    'ui',
    'preflight',
    'explain lease/a',
    'release lease/a --reason test',
    'review --cluster',
    'review show UID --live --token-file token',
  ])('`%s` finds the installation', async (line) => expect(await namespaceOf(line)).toBe('platform'));

  it.each([
    'status',
    'certs status',
    'certs rotate',
    'render',
    'locks',
    'ui --port=0',
    'preflight --for=1ms',
    'diagnose',
    'explain lease/a',
    'release lease/a --reason=test',
    'suspend --reason=test',
    'resume --timeout=1ms',
    'review --cluster',
    'review --cluster --follow',
    'review --may-enforce',
    'review show 12345678 --cluster',
    'review timeline lease/a --cluster',
  ])('`%s` looks for it with its first request', async (line) => {
    const find = vi.spyOn(own, 'tryOwnNamespace').mockRejectedValue(new Error('ends here'));
    await main(line.split(' '));
    expect(find, printed).toHaveBeenCalledOnce();
    expect(cluster.asked).toEqual([]);
  });

  it.each([
    'serve',
    'start',
    'lint a.yaml',
    'replay a.log',
    'render a.yaml',
    'review a.log',
    'preflight --audit-log a.log',
    'status -n lockwarden-system',
  ])('`%s` does not ask the cluster for it', async (line) => {
    expect(await namespaceOf(line)).toBe('lockwarden-system');
    expect(cluster.asked).toEqual([]);
  });

  it('prefers the variable', async () => {
    vi.stubEnv('LOCKWARDEN_NAMESPACE', 'named');
    expect(await namespaceOf('locks')).toBe('named');
  });
});

describe('wrong usage', () => {
  /** Mistakes that pass the parser of flags. */
  const mistakes: Readonly<Record<string, readonly string[]>> = {
    'certs rotate': ['--timeout=soon', '-n X'],
    'certs status': ['-n X'],
    diagnose: ['pod/a', '--since=ever', '-n a -A', '-n X', '--log - --audit-log -'],
    explain: ['nonsense', 'lease/a -n X', 'lease/a --lockwarden-namespace=X'],
    fence: ['package.json'],
    'fence prove': ['package.json', 'a.yaml --server=nowhere'],
    'fence suggest': ['nonsense'],
    install: ['-n X'],
    locks: ['--fail-on=nonsense', '-n X'],
    preflight: ['--for=ever', '-n X'],
    release: ['nonsense --reason=a', 'lease/a --reason=', 'lease/a --reason=a --lockwarden-namespace=X'],
    render: ['-n X'],
    resume: ['--timeout=soon'],
    review: [
      ...[
        '--limit=0',
        '--since=ever',
        '--fail-on=x',
        '--holder=',
        '--lock=pod/a',
        '-o policies',
        'a.log',
      ].map((flag) => `--cluster ${flag}`),
      '--cluster --may-enforce -o csv',
      '--cluster --live',
      '--live',
      '--live --follow --token-file=a --server=nowhere',
      '--live --token-file=a --read-port=0',
    ],
    'review show': ['1 --cluster', '12345678 --cluster --since=ever'],
    'review timeline': ['pod/a --cluster', 'lease/a --cluster --since=ever'],
    serve: ['--port=x'],
    start: [`--kubeconfig=${kubeconfig} --port=x`],
    status: ['--timeout=soon'],
    suspend: ['--reason=', '--reason=a --for=ever'],
    test: [
      'policies --cluster --scale=2',
      'missing --cluster',
      'policies/audit-only --cluster --run=nothing',
    ],
    ui: ['--port=x', '-n X'],
    uninstall: ['--yes -n X'],
  };

  it('is tried for every command that can reach a cluster', () => {
    const reaching = withSubcommands(buildCommandTree(''))
      .filter(({ options }) => options.some(({ long }) => long === '--kubeconfig'))
      .map(({ fullName }) => fullName.replace('lockwarden ', ''));
    expect(reaching.sort()).toEqual(Object.keys(mistakes));
  });

  it.each(Object.entries(mistakes).flatMap(([name, all]) => all.map((args) => `${name} ${args}`)))(
    'as in `%s` is reported before any request',
    async (line) => {
      expect(await main(line.split(' ')), printed).toBe(2);
      expect(printed).toMatch(/^lockwarden: /);
      expect(cluster.asked).toEqual([]);
    },
  );
});
