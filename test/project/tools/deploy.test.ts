import { describe, expect, it, vi } from 'vitest';
import { bindingPath } from '../../../src/commands/inspect/cluster/own-namespace.ts';
import { configurationPath } from '../../../src/enforcement/cel/webhook-configuration.ts';
import { webhooksFor } from '../../../src/commands/policy-tests/model/webhooks.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { deployOptionsOf } from '../../../tools/deploy/flags.ts';
import { chooseNamespace } from '../../../tools/deploy/namespace.ts';
import { clusterPerTest, type Cluster } from '../../unit/commands/inspect/support/cluster.ts';

describe('the flags of `npm run deploy`', () => {
  it('name the repository in a registry, and order the components', () =>
    expect(
      deployOptionsOf(
        '--registry registry.example:5000/team/ --component read-api host-network --audit-only'.split(' '),
      ),
    ).toMatchObject({
      repository: 'registry.example:5000/team/lockwarden',
      context: null,
      components: ['audit-only', 'host-network', 'read-api'],
    }));

  it('use the context of a kind cluster, whatever the current one is', () => {
    expect(deployOptionsOf(['--kind'])).toMatchObject({ kind: 'kind', context: 'kind-kind' });
    expect(deployOptionsOf(['--kind', 'lab'])).toMatchObject({ kind: 'lab', context: 'kind-lab' });
  });

  it.each([
    ['--print', 'give --registry'],
    ['--kind --registry a.example', 'cannot be used with'],
    ['--registry https://a.example', 'without a tag'],
    ['--registry a.example/lockwarden:1', 'without a tag'],
    ['--kind --component fence', 'Allowed choices'],
    ['--kind -n Team', 'name of a namespace'],
  ])('reject `%s`', (line, message) => {
    const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    expect(() => deployOptionsOf(line.split(' '))).toThrow(message);
    written.mockRestore();
  });
});

describe('the namespace of `npm run deploy`', () => {
  let cluster: Cluster;
  clusterPerTest((started) => (cluster = started));
  const choose = (wanted: string | null): Promise<string> => chooseNamespace(cluster.server.client, wanted);

  it('is lockwarden-system, or one that nobody else uses', async () => {
    expect([await choose(null), await choose('guard')]).toEqual(['lockwarden-system', 'guard']);
    cluster.lists.set('/api/v1/namespaces/team/pods', [{}]);
    for (const used of ['team', 'default', 'kube-system'])
      await expect(choose(used)).rejects.toThrow('others use');
  });

  it('is that of the first of two installations, which so gets its rights back', async () => {
    cluster.objects.set(bindingPath, { subjects: [{ kind: 'ServiceAccount', namespace: 'second' }] });
    cluster.objects.set(configurationPath, { webhooks: webhooksFor(new PolicyStore('first'), 'first') });
    cluster.objects.set('/api/v1/namespaces/first', {});
    expect([await choose(null), await choose('first')]).toEqual(['first', 'first']);
    await expect(choose('second')).rejects.toThrow('runs in `first`');
  });

  it('stays that of an existing installation', async () => {
    cluster.objects.set(bindingPath, { subjects: [{ kind: 'ServiceAccount', namespace: 'guard' }] });
    expect(await choose(null)).toBe('guard');
    await expect(choose('other')).rejects.toThrow('uninstall it');
  });
});
