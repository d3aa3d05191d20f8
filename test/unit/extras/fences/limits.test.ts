import { expect, it } from 'vitest';
import type { FenceEntry } from '../../../../src/extras/fences/api.ts';
import { FenceQuota } from '../../../../src/extras/fences/limits.ts';
import { builtInResources } from '../../../../src/extras/fences/resources.ts';
import { fence } from '../../../support/extras/fences/fence.ts';

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** How many of a hundred fences of one namespace are accepted. */
function accepted(writesOf: (index: number) => FenceEntry[]): number {
  const allowance = new FenceQuota(builtInResources);
  return range(100).filter((index) => allowance.add({ ...fence, writes: writesOf(index) }) === null).length;
}

it.each<[string, number, (index: number) => FenceEntry[]]>([
  ['stay in their namespace', 64, () => [{ resources: ['configmaps'], namespaces: ['team'] }]],
  ['each name another namespace', 64, (index) => [{ resources: ['configmaps'], namespaces: [`n${index}`] }]],
  ['each have their own API group', 64, (index) => [{ apiGroups: [`g${index}.io`], resources: ['*'] }]],
  ['name the same other namespace', 5, () => [{ resources: ['configmaps'], namespaces: ['team', 'other'] }]],
  ['name no namespace', 5, (index) => [{ resources: [index % 2 === 0 ? 'configmaps' : '*'] }]],
  ['select by labels in all namespaces', 5, () => [{ resources: ['pods'], objects: { app: 'a' } }]],
  ['cover a cluster-scoped resource', 5, () => [{ resources: ['nodes'], namespaces: ['team'] }]],
  [
    'repeat an entry for another namespace',
    0,
    () => range(32).map(() => ({ resources: ['pods'], namespaces: ['other'] })),
  ],
  ['have 32 entries', 2, () => range(32).map(() => ({ resources: ['pods'], namespaces: ['team'] }))],
  [
    'have 255 labels',
    1,
    () => [
      {
        resources: ['pods'],
        namespaces: ['team'],
        objects: Object.fromEntries(range(255).map((key) => [key, 'v'])),
      },
    ],
  ],
])('of fences that %s, a namespace may have %i', (_, count, writesOf) =>
  expect(accepted(writesOf)).toBe(count),
);
