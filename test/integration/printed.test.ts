/** What `install --print` prints, for tools that are stricter than kubectl. */
import { expect, it } from 'vitest';
import { runInstallCommand } from '../../src/commands/install/command.ts';
import { componentNames, foldersOf } from '../../src/commands/install/components.ts';
import { withRecord } from '../../src/commands/install/record.ts';
import { textAt, type JsonObject } from '../../src/general/json.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { objectsIn, objectsWith } from '../../tools/render.ts';
import { resultOf } from '../support/commands/io.ts';

function uneditable(objects: readonly JsonObject[]): readonly JsonObject[] {
  return objects.filter((each) => !['Deployment', 'NetworkPolicy'].includes(textAt(each, 'kind')));
}

// Without `namespace:`, kustomize leaves the objects as they are in the manifests, where only namespaced ones have a namespace.
it('gives no namespace to a cluster-scoped object, and takes no other away', async () => {
  const component = componentNames.filter((name) => !/gke|autopilot|no-flow-control/.test(name));
  const options = { print: true, namespace: 'guard', image: 'registry.example/lockwarden:1', component };
  const { text } = await resultOf((io) => runInstallCommand(options, io));
  const source = { kind: 'image', image: options.image } as const;
  const record = { version: ownVersion(), declined: [], apiServerPorts: [], source, pullSecrets: [] };
  const written = JSON.stringify(withRecord(uneditable(await objectsWith(foldersOf(component))), record));
  expect(uneditable(objectsIn(text))).toEqual(JSON.parse(written.replaceAll('lockwarden-system', 'guard')));
});
