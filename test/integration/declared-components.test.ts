/** The components that the shipped manifests declare. chart.test.ts checks that the chart declares the same. */
import { expect, it } from 'vitest';
import {
  componentNames,
  describeUnremovable,
  folderOfComponent,
} from '../../src/commands/install/components.ts';
import { textAt } from '../../src/general/json.ts';
import { declaredComponentsIn } from '../../src/inspect/cluster/snapshot/declared-components.ts';
import { objectsWith } from '../../tools/render.ts';

async function declaredWith(names: readonly string[]): Promise<readonly string[] | null> {
  const objects = await objectsWith(names.map(folderOfComponent));
  const binding = objects.find(
    (each) => each['kind'] === 'ClusterRoleBinding' && textAt(each, 'metadata', 'name') === 'lockwarden',
  );
  return declaredComponentsIn(binding, 'lockwarden-system');
}

const exceptions: Readonly<Record<string, readonly string[]>> = {
  'audit-only': [],
  autopilot: ['autopilot', 'gke', 'no-flow-control'],
  gke: ['gke', 'no-flow-control'],
};

it('the base declares that it has no component', async () => expect(await declaredWith([])).toEqual([]));

it.each(componentNames)('%s declares what it installs', async (name) =>
  expect(await declaredWith([name])).toEqual(exceptions[name] ?? [name]),
);

it('components keep each other’s declarations', async () => {
  const names = componentNames.filter((name) => !(name in exceptions));
  expect(await declaredWith(names)).toEqual(names);
});

it.each([
  ['gke', 'no-flow-control', 1],
  ['autopilot', 'no-flow-control', 1],
  ['autopilot', 'gke', 1],
  ['ha', 'no-flow-control', 0],
])('beside %s, removing %s gives %i warnings', (kept, removed, count) =>
  expect(describeUnremovable([kept], [removed])).toHaveLength(count),
);
