/** How command lines are parsed. test/compatibility checks which flags exist. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';

import { CliCommand } from '../../../src/commands/cli/command.ts';
import { buildCommandTree } from '../../../src/commands/program.ts';
import { findingCodes } from '../../../src/inspect/locks/finding-codes.ts';
import { main } from '../../support/commands/main.ts';

/** `given` is what the command's action would receive, or null if none would run. */
async function parse(...args: string[]): Promise<{ given: object | null; text: string; error: unknown }> {
  const program = buildCommandTree('1.2.3');
  let given: object | null = null;
  let text = '';
  const write = (part: string): void => {
    text += part;
  };
  const prepare = (command: CliCommand): void => {
    command.configureOutput({ writeOut: write, writeErr: write });
    if (command.registeredArguments.length > 0 || command.commands.length === 0)
      command.action(() => {
        given = command.given();
      });
    for (const each of command.commands) if (each instanceof CliCommand) prepare(each);
  };
  prepare(program);
  const error: unknown = await program.parseAsync(args, { from: 'user' }).then(
    () => null,
    (thrown: unknown) => thrown,
  );
  return { given, text, error };
}

afterEach(() => {
  vi.unstubAllEnvs();
});

describe('a flag', () => {
  it('can be given as a variable, and wins over it', async () => {
    vi.stubEnv('LOCKWARDEN_HEALTH_PORT', '1');
    vi.stubEnv('LOCKWARDEN_PORT', '2');
    const { given } = await parse('serve', '--port', '3');
    expect(given).toMatchObject({ healthPort: '1', port: '3' });
  });

  it('for the address includes IPv6 only by default', async () => {
    expect((await parse('serve')).given).toMatchObject({ bindAddress: '::' });
    vi.stubEnv('LOCKWARDEN_BIND_ADDRESS', '0.0.0.0');
    expect((await parse('serve')).given).toMatchObject({ bindAddress: '0.0.0.0' });
  });

  it.each(['true', 'false'])('without a value takes %s from its variable', async (value) => {
    vi.stubEnv('LOCKWARDEN_INSPECT_RENEWALS', value);
    vi.stubEnv('LOCKWARDEN_STAND_IN', value);
    const isOn = value === 'true';
    expect((await parse('serve')).given).toMatchObject({ inspectRenewals: isOn, standIn: isOn });
    expect((await parse('serve', '--inspect-renewals')).given).toMatchObject({ inspectRenewals: true });
  });
});

const lockwardenNamespace = 'lockwarden-system';
const reviewDefaults = { live: false, cluster: false, lockwardenNamespace };

describe('a command is given its flags and arguments', () =>
  it.each<[string, object]>([
    [
      'explain lease/orders -n team --context C -o json',
      { lock: 'lease/orders', namespace: 'team', context: 'C', output: 'json', lockwardenNamespace },
    ],
    [
      'explain lease/orders -n=team --context -o=C -o=json',
      { lock: 'lease/orders', namespace: 'team', context: '-o=C', output: 'json', lockwardenNamespace },
    ],
    ['fence -f=a.yaml -- -o=b', { files: ['-o=b', 'a.yaml'], filename: ['a.yaml'], output: 'yaml' }],
    [
      'replay -f a.yaml audit.log -f policies/ audit.log.gz',
      {
        files: ['audit.log', 'audit.log.gz'],
        policies: ['a.yaml', 'policies/'],
        output: 'table',
        records: false,
        lockwardenNamespace,
      },
    ],
    [
      'test policies --run x --cluster --kubeconfig F --scale 0.5',
      {
        paths: ['policies'],
        run: 'x',
        cluster: true,
        kubeconfig: 'F',
        scale: '0.5',
        output: 'tree',
        watch: false,
      },
    ],
    [
      'lint -f a.yaml policies/ --filename b.yaml',
      {
        files: ['policies/', 'a.yaml', 'b.yaml'],
        filename: ['a.yaml', 'b.yaml'],
        output: 'text',
        lockwardenNamespace,
      },
    ],
    [
      'render policies/ - -n own',
      { files: ['policies/', '-'], output: 'yaml', namespace: 'own', serviceAccount: 'lockwarden' },
    ],
    ['fence -f a.yaml', { files: ['a.yaml'], filename: ['a.yaml'], output: 'yaml' }],
    ['fence prove a.yaml --server A --server B', { files: ['a.yaml'], server: ['A', 'B'] }],
    ['certs rotate', { what: 'authority', namespace: lockwardenNamespace, wait: false, timeout: '5m' }],
    [
      'review a.log - -n N',
      {
        dryRuns: true,
        ...reviewDefaults,
        files: ['a.log', '-'],
        namespace: 'N',
        output: 'table',
        follow: false,
      },
    ],
    [
      'review show UID --cluster --since 1h -o json',
      { dryRuns: true, ...reviewDefaults, uid: 'UID', files: [], since: '1h', output: 'json', cluster: true },
    ],
  ])('%s', async (line, expected) => {
    const { given, error } = await parse(...line.split(' '));
    expect(error).toBeNull();
    expect(given).toEqual(expected);
  }));

describe('flags for the cluster may come before the command', () => {
  it.each([
    ['-n team --context C locks', 'locks -n team --context C'],
    ['-n=team --kubeconfig=F explain lease/a -o json', 'explain lease/a -n team --kubeconfig F -o json'],
    ['-A --context C locks', 'locks -A --context C'],
    ['-nteam diagnose', 'diagnose -n team'],
    ['--namespace own certs status', 'certs status -n own'],
    ['certs --context C rotate leaf', 'certs rotate leaf --context C'],
    ['--context C review -n team show UID', 'review show UID --context C -n team'],
    ['-n status locks', 'locks -n status'],
    ['-n a locks -n b', 'locks -n b'],
  ])('`%s` is `%s`', async (before, after) => {
    const expected = await parse(...after.split(' '));
    expect(expected.given).not.toBeNull();
    expect(await parse(...before.split(' '))).toEqual(expected);
  });

  it('but a command that has no use for one says so', async () =>
    expect((await parse('--context', 'C', 'lint', 'a.yaml')).text).toContain("unknown option '--context'"));
});

describe('flags that contradict each other', () => {
  it.each([
    ['install', '--audit-only', '--no-audit-only'],
    ['review', '--may-enforce', '--until=1h'],
    ['release lease/a --reason R', '--dry-run', '--dry-run=none'],
    ['release lease/a --reason R', '--dry-run=server', '--dry-run=none'],
  ])('are refused in either order: %s %s %s', async (command, one, other) => {
    const parseWith = (...flags: string[]) => parse(...command.split(' '), ...flags);
    for (const { given, text } of [await parseWith(one, other), await parseWith(other, one)]) {
      expect(given).toBeNull();
      expect(text).toContain('cannot be used with');
    }
    for (const flag of [one, other]) expect((await parseWith(flag, flag)).given).not.toBeNull();
  });
});

describe('wrong usage', () =>
  it.each([
    ['nonsense', '`lockwarden --help`'],
    ['serve --nonsense', '`lockwarden serve --help`'],
    ['serve --port', '`lockwarden serve --help`'],
    ['serve --inspect-renewals perhaps', '`lockwarden serve --help`'],
    ['release lease/a', '`lockwarden release --help`'],
    ['replay', '`lockwarden replay --help`'],
    ['certs rotate nonsense', '`lockwarden certs rotate --help`'],
    ['review timeline lease/x --live', '`lockwarden review timeline --help`'],
  ])('%s: the error says where the help is', async (line, help) => {
    const { given, text, error } = await parse(...line.split(' '));
    expect(error).toMatchObject({ name: 'CommanderError' });
    expect(given).toBeNull();
    expect(text).toMatch(/^error: /);
    expect(text).toContain(`see ${help}`);
  }));

describe('help', () => {
  it('of `serve` removes the stand-in of a killed process too', async () => {
    const { text } = await parse('serve', '--help');
    expect(text).toMatch(/kubectl delete validatingadmissionpolicybindings \\\n +-l \S+component=switch/);
  });

  it('groups all commands by task', async () => {
    const { text } = await parse('--help');
    expect(text).not.toContain('Commands:');
    await expect(text).toMatchFileSnapshot('snapshots/help.txt');
  });

  it('has examples for every command', async () => {
    const names = buildCommandTree('').commands.map((command) => command.name());
    for (const name of names.filter((each) => !['complete', 'demo-candidate', 'version'].includes(each)))
      expect((await parse(name, '--help')).text, name).toContain('Examples:');
  });

  it('of locks names every finding', async () => {
    const { text } = await parse('locks', '--help');
    for (const code of findingCodes) expect(text).toMatch(new RegExp(`^  ${code} `, 'm'));
  });
});

describe('the exit code', () => {
  let errors: string;

  beforeEach(() => {
    errors = '';
    vi.spyOn(console, 'error').mockImplementation((text: string) => {
      errors += text;
    });
    vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  });

  afterEach(() => {
    vi.restoreAllMocks();
  });

  it('is 0 for help, 2 for wrong usage, and otherwise that of the command', async () => {
    expect(await main(['--help'])).toBe(0);
    expect(await main(['nonsense'])).toBe(2);
    expect(await main(['completion', 'bash'])).toBe(0);
    expect(await main(['version'])).toBe(0);
    expect(await main(['lint', 'test/unit/inspect/policy-files/files/bad'])).toBe(1);
  });

  it('is 2 for a value that the command rejects, and the error says where the help is', async () => {
    expect(await main(['explain', 'nonsense'])).toBe(2);
    expect(errors).toMatch(/^lockwarden: `nonsense` .*; see `lockwarden explain --help`$/);
  });

  it.each([
    ['explain leese/a', /mean `lease`\? See `lockwarden explain --help`$/],
    ['fence suggest orders', /give lease\/NAME, because only Leases can be fenced; see /],
  ])('is 2 for %s, with one hint', async (words, hint) => {
    expect(await main(words.split(' '))).toBe(2);
    expect(errors).toMatch(hint);
  });
});
