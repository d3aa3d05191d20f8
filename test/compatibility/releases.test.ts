/** The public interface of each earlier release still exists. Additions are allowed. See docs/compatibility.md. */
import { basename } from 'node:path';

import { describe, expect, it } from 'vitest';

import { publicInterface, type PublicInterface } from '../../tools/interface/list.ts';
import { files, read } from '../style/tree.ts';

const present = await publicInterface();
const lists = files('test/compatibility/releases/*.json').map(
  (path) => [basename(path, '.json'), JSON.parse(read(path)) as PublicInterface] as const,
);

it('at least one release has an interface list', () => expect(lists.length).toBeGreaterThan(0));

describe.each(lists)('the interface of %s', (_, list) =>
  it.each(Object.entries(list))('still has all its %s', (name, lines) => {
    const now = new Set(present[name]);
    expect(lines.length).toBeGreaterThan(0);
    expect(lines.filter((line) => !now.has(line))).toEqual([]);
  }),
);
