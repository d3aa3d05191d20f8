import { build, type Plugin } from 'esbuild';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { wrapText } from '../../../../src/commands/cli/wrap.ts';
import { Table } from '../../../../src/text/print/table.ts';
import { textWidth, truncateEnd, truncateMiddle } from '../../../../src/text/print/width.ts';
import { root } from '../../../project/style/tree.ts';

const engineer = '👩\u200d💻';
const accented = 'e\u0301';
const columns = [
  ['HOLDER', (holder: string) => holder],
  ['AGE', () => '1s'],
] as const;

describe('a table', () => {
  it('stays straight with wide characters, emoji and accents', () =>
    expect(new Table(columns).print(['订单服务', `${engineer}-0`, `caf${accented}`])).toBe(
      ['HOLDER    AGE', '订单服务  1s', `${engineer}-0      1s`, `caf${accented}      1s`, ''].join('\n'),
    ));

  it('cuts a cell by its columns', () =>
    expect(new Table(columns, { textMax: 6 }).print(['订单服务', engineer.repeat(3)])).toBe(
      ['HOLDER  AGE', '订单…   1s', `${engineer.repeat(3)}  1s`, ''].join('\n'),
    ));

  it('fits wide characters into the terminal', () =>
    expect(
      new Table(columns, { fit: { width: 20, shorten: ['HOLDER'] } }).print(['订单服务'.repeat(3)]),
    ).toBe('HOLDER           AGE\n订单服务…单服务  1s\n'));
});

describe('a shortened text', () => {
  const characters = fc.array(fc.constantFrom('a', '订', engineer, accented, '🇩🇪', '👍🏽'));

  it.each([truncateEnd, truncateMiddle])('fills its width with whole characters (%o)', (truncate) =>
    fc.assert(
      fc.property(characters, fc.integer({ min: 1, max: 12 }), (parts, width) => {
        const text = parts.join('');
        const shown = truncate(text, width);
        expect(textWidth(shown)).toBeLessThanOrEqual(width);
        expect(textWidth(shown)).toBeGreaterThanOrEqual(Math.min(textWidth(text), width - 1));
        expect(parts.reduce((rest, part) => rest.replaceAll(part, ''), shown)).toMatch(/^…?$/);
      }),
    ),
  );
});

it('wraps a text by its columns', () =>
  expect(wrapText(`订单 服务 ${engineer} ${engineer} x`, 8)).toEqual([
    '订单',
    `服务 ${engineer}`,
    `${engineer} x`,
  ]));

const withoutDynamicImports: Plugin = {
  name: 'without dynamic imports',
  setup: (builder) =>
    builder.onResolve({ filter: /./ }, ({ kind }) =>
      kind === 'dynamic-import' ? { external: true } : undefined,
    ),
};

it.each([
  ['src/commands/program.ts', false],
  ['src/commands/serve/serve.ts', false],
  ['src/commands/status/status.ts', true],
])('%s loads string-width before it runs: %s', async (entry, expected) => {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    plugins: [withoutDynamicImports],
    metafile: true,
    write: false,
  });
  expect('src/text/print/width.ts' in metafile.inputs).toBe(expected);
});
