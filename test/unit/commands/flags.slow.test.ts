/** Flags behave alike. These tests walk the tree of commands, so they also hold for a new flag. */
import type { Command } from 'commander';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { buildCommandTree } from '../../../src/commands/program.ts';
import { parseDurationFlagMs } from '../../../src/policy/duration.ts';
import { temporaryFiles } from '../../support/commands/files.ts';
import { main } from '../../support/commands/main.ts';

// A replica would end the process, so it only checks its flags here.
vi.mock('../../../src/commands/serve/serve.ts', async () => {
  const { parseServeConfig } = await import('../../../src/webhook/replica/config.ts');
  return { runServeCommand: (given: never) => Promise.resolve(parseServeConfig(given)).then(() => 1) };
});

function walk(command: Command, path: readonly string[]): { command: Command; path: readonly string[] }[] {
  return [{ command, path }, ...command.commands.flatMap((each) => walk(each, [...path, each.name()]))];
}

const commands = walk(buildCommandTree('1.2.3'), []);
const flags = commands.flatMap(({ command, path }) =>
  command.options.map((option) => ({ command, path, option, name: [...path, option.long].join(' ') })),
);
const missing = `${temporaryFiles().fileOf('', 'kubeconfig')}.missing`;

afterEach(() => vi.restoreAllMocks());

/** Runs a command with one flag. It stops at the missing kubeconfig or file, if not before. */
async function errorOf({ command, path, option }: (typeof flags)[number], value: string): Promise<string> {
  const error = vi
    .spyOn(console, 'error')
    .mockImplementation(() => undefined)
    .mockClear();
  // `main` adds listeners to them, and expects to run only once.
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, 'on').mockReturnThis();
  const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
  const needed = [
    ...command.registeredArguments
      .filter(({ required }) => required)
      .map((each) => (each.variadic ? missing : 'lease/abcdef12')),
    ...command.options.filter(({ mandatory }) => mandatory).map(({ long }) => `${long}=text`),
    ...(has('--kubeconfig') ? ['--kubeconfig', missing] : []),
    ...(has('--webhook-url') ? ['--webhook-url=https://127.0.0.1:1', '--leader-elect=true'] : []),
    ...(has('--cluster') ? ['--cluster'] : []),
  ];
  expect(await main([...path, ...needed, `${option.long}=${value}`])).not.toBe(0);
  return String(error.mock.lastCall?.[0]);
}

describe('a duration', () => {
  const aDay = ['86400000ms', '86400s', '1440m', '24h', '1d', '0.5d12h', '23h59m60s'];
  // A time may also be given as a duration, which means that long ago.
  const durations = flags.filter(({ option }) => /<(duration|time)>$/.test(option.flags));

  it.each(aDay)('%s is a day', (text) => expect(parseDurationFlagMs(text)).toBe(86_400_000));

  it.each(['', 'd', '1', '-1d', '1.d', '1..5d', '1.2.5d', '1dd', '1w', '1 d'])('is not %j', (text) =>
    expect(parseDurationFlagMs(text)).toBeNull(),
  );

  it('is called so in the help', () => {
    const timed = /^--(since|until|for)$|(timeout|duration|period|deadline|validity|after|interval)$/;
    const seeming = flags.filter(
      ({ option }) =>
        timed.test(option.long ?? '') || parseDurationFlagMs(String(option.defaultValue)) !== null,
    );
    expect(seeming.length).toBeGreaterThan(10);
    expect(seeming.filter((each) => !durations.includes(each)).map(({ name }) => name)).toEqual([]);
  });

  it.each(durations)('has all forms in $name', async (flag) => {
    expect(await errorOf(flag, 'soon')).toContain('give a duration');
    for (const text of aDay) expect(await errorOf(flag, text)).not.toContain('give a duration');
  });
});

it('-A goes with every -n that is a filter, and with `status`', () => {
  const filters = flags.filter(
    ({ option, name }) =>
      option.short === '-n' &&
      (name === 'status --namespace' || !/(lock’s|own) namespace/.test(option.description)),
  );
  const lacking = filters.filter(
    ({ command }) => !command.options.some((each) => each.flags === '-A, --all-namespaces'),
  );
  expect(filters.length).toBeGreaterThan(5);
  expect(lacking.map(({ name }) => name)).toEqual([]);
});

it.each(flags.filter(({ option }) => option.long === '--fail-on'))(
  '$name takes only what can be found',
  async (flag) => {
    expect(await errorOf(flag, 'anyy')).toContain('did you mean `any`?');
    expect(await errorOf(flag, '')).toContain('--fail-on does not take');
  },
);

it.each([
  ['unsuspend', false],
  ['supend', true],
  ['status --no-wait', false],
  ['status --wiat', true],
])('`%s` gets a suggestion: %s', async (line, isSuggested) => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(await main(line.split(' '))).toBe(2);
  expect(String(write.mock.lastCall?.[0]).includes('Did you mean')).toBe(isSuggested);
});
