/** What all commands have in common. The tests walk over the program, so they also hold for a command that is added later. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';

import { CliCommand } from '../../../src/commands/cli/command.ts';
import { buildCommandTree } from '../../../src/commands/program.ts';
import { clusterPerTest, type Cluster } from '../../support/inspect/cluster.ts';
import { main } from '../../support/commands/main.ts';

function commandsOf(command: CliCommand): readonly CliCommand[] {
  return [command, ...command.commands.filter((each) => each instanceof CliCommand).flatMap(commandsOf)];
}

const commands = commandsOf(buildCommandTree('1.2.3')).map((each) => [each.fullName, each] as const);

describe('help fits 100 columns', () =>
  it.each(commands)('%s', (_name, command) => {
    // A pipe counts as 100 columns.
    for (const width of [80, 100, 200]) {
      let text = '';
      command.configureOutput({ writeOut: (part) => (text += part), getOutHelpWidth: () => width });
      command.outputHelp();
      expect(text).toContain('Usage:');
      expect(text.split('\n').filter((line) => line.length > 100)).toEqual([]);
    }
  }));

describe('-o text and -o table give the usual output', () =>
  it.each(commands.filter(([, { options }]) => options.some(({ short }) => short === '-o')))(
    '%s',
    (_name, command) => {
      const usual: unknown = command.getOptionValue('output');
      const outputOf = (word: string): unknown => {
        command.parseOptions(['-o', word]);
        return command.getOptionValue('output');
      };
      expect(['json', 'text', 'json', 'table'].map(outputOf)).toEqual(['json', usual, 'json', usual]);
      command.configureOutput({ writeErr: () => undefined });
      expect(() => outputOf('tabel')).toThrow(/Allowed choices are .*json/);
    },
  ));

describe('a command that takes a lock', () => {
  let cluster: Cluster;
  const { kubeconfig } = clusterPerTest((started) => {
    cluster = started;
    cluster.leases('shop', { orders: { holder: 'orders-0' } });
  });
  const taking = commands.filter(([, command]) =>
    [...command.registeredArguments, ...command.options].some((each) => each.name() === 'lock'),
  );
  let printed: string;

  beforeEach(() => {
    const write = (text: unknown): boolean => {
      printed += String(text);
      return true;
    };
    vi.spyOn(console, 'error').mockImplementation(write);
    for (const stream of [process.stdout, process.stderr]) {
      vi.spyOn(stream, 'write').mockImplementation(write);
      // Each call of `main` adds a listener.
      vi.spyOn(stream, 'on').mockReturnThis();
    }
  });

  afterEach(() => {
    vi.restoreAllMocks();
  });

  /** The exit code, the output and the paths that were asked for, without the user's own words and the time. */
  async function run(command: CliCommand, lock: string, ...flags: string[]): Promise<string> {
    const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
    printed = '';
    const askedBefore = cluster.asked.length;
    const code = await main([
      ...command.fullName.split(' ').slice(1),
      ...(has('--lock') ? ['--lock', lock] : [lock]),
      ...(has('--cluster') ? ['--cluster'] : []),
      ...command.options.flatMap(({ mandatory, long = '' }) => (mandatory ? [long, 'test'] : [])),
      ...['--kubeconfig', kubeconfig, ...flags],
    ]);
    const text = printed.replaceAll(/lease\/(?:shop\/)?orders(?: in shop)*/gi, 'LOCK');
    const paths = new Set(cluster.asked.slice(askedBefore));
    return [`${code} ${text.replaceAll(/\d+/g, '0')}`, ...[...paths].sort()].join('\n');
  }

  it('is found by this test', () =>
    expect(taking.map(([name]) => name)).toEqual(
      expect.arrayContaining(['lockwarden explain', 'lockwarden review']),
    ));

  it.each(taking)('`%s` takes every form that lockwarden prints', async (_name, command) => {
    const expected = await run(command, 'lease/orders', '-n', 'shop');
    for (const lock of ['lease/shop/orders', 'Lease/shop/orders', 'lease/orders in shop'])
      expect(await run(command, lock), lock).toBe(expected);
    expect(await run(command, 'lease/shop/orders', '-n', 'shop')).toBe(expected);
  });

  it.each(taking)('`%s` rejects a -n that contradicts the lock', async (_name, command) =>
    expect(await run(command, 'lease/shop/orders', '-n', 'default')).toMatch(
      /^2 lockwarden: `LOCK` is not in namespace `default`/,
    ),
  );
});
