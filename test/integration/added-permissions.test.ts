/** Which permissions `install` says that it adds, for the manifests as they are shipped. */
import { expect, it } from 'vitest';
import { describeAddedPermissions } from '../../src/commands/install/added-permissions.ts';
import { nothingInstalled, type Installed } from '../../src/commands/install/installed.ts';
import type { KubeObject } from '../../src/kube-client/objects.ts';
import { objectsWith } from '../../tools/render.ts';
import { memoryClient } from '../support/kube-client/memory-client.ts';

const lost: Installed = { ...nothingInstalled, lost: { ...nothingInstalled.lost, components: true } };
const known: Installed = { ...nothingInstalled, deployment: {} };

const pluralOf = ({ kind = '' }: KubeObject): string => `${kind.toLowerCase()}s`;

/** What a run with the components `after` says in a cluster that has the roles of `before`, or none. */
async function said(before: readonly string[] | null, after: readonly string[], installed: Installed) {
  const stored: readonly KubeObject[] = before === null ? [] : await objectsWith(before);
  const client = memoryClient(({ url, reply }) => {
    const found = stored.find((each) => url.pathname.endsWith(`/${pluralOf(each)}/${each.metadata!.name!}`));
    reply(found === undefined ? 404 : 200, found ?? {});
  });
  const applied = (await objectsWith(after)).map((object: KubeObject) => ({
    object,
    place: { apiVersion: object.apiVersion!, plural: pluralOf(object), name: object.metadata!.name! },
  }));
  return (await describeAddedPermissions(client, applied, installed)).map((line) => line.trim());
}

it('lists what leases-only had taken away', async () =>
  expect(await said(['leases-only'], [], known)).toEqual([
    expect.stringContaining('about to add these permissions'),
    'list and watch on configmaps in the whole cluster',
    'list and watch on endpoints in the whole cluster',
  ]));

it('lists what cert-manager had taken away', async () =>
  expect((await said(['cert-manager', 'leases-only'], ['leases-only'], lost)).slice(1)).toEqual([
    'get, list, watch and update on secrets named lockwarden-certs in the namespace lockwarden-system',
    'create on secrets in the namespace lockwarden-system',
  ]));

it('lists all permissions of the account if its roles are gone too', async () => {
  const text = (await said(null, [], lost)).join('\n');
  expect(text).toContain('list and watch on configmaps in the whole cluster');
  expect(text).not.toContain('suspensions');
});

it.each<[string, readonly string[] | null, readonly string[], Installed]>([
  ['a first installation', null, [], nothingInstalled],
  ['a repair without components', [], [], lost],
  ['a repair that names the component', ['leases-only'], ['leases-only'], lost],
  ['a run that narrows the account', [], ['leases-only'], known],
])('says nothing in %s', async (_, before, after, installed) =>
  expect(await said(before, after, installed)).toEqual([]),
);
