/** The public interface of each earlier release still exists. Additions are allowed. See docs/compatibility.md. */
import { basename } from 'node:path';

import { describe, expect, it } from 'vitest';

import { publicInterface, type PublicInterface } from '../../tools/interface/list.ts';
import { files, read } from '../project/style/tree.ts';

const present = await publicInterface();
const lists = files('test/compatibility/releases/*.json').map(
  (path) => [basename(path, '.json'), JSON.parse(read(path)) as PublicInterface] as const,
);

/** Programs that read these still compile, as test/packed/last-release.test.ts shows. */
const madeOptional = present['election']?.includes('Term.token?') === true ? ['Term.token'] : [];

it('at least one release has an interface list', () => expect(lists.length).toBeGreaterThan(0));

describe.each(lists)('the interface of %s', (_, list) =>
  it.each(Object.entries(list))('still has all its %s', (name, lines) => {
    const now = new Set([...(present[name] ?? []), ...madeOptional]);
    expect(lines.length).toBeGreaterThan(0);
    expect(lines.filter((line) => !now.has(line))).toEqual([]);
  }),
);
