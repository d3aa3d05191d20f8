/** `status` names the stored ClusterLockPolicies without a scope, and does not count them as problems. */
import { expect, it } from 'vitest';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, ownNamespace } from '../../../support/inspect/installed.ts';
import { resultOf } from '../../../support/commands/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.leases('team', { orders: {} });
});

function statusWith(spec: JsonObject, output: 'table' | 'json') {
  const metadata = { name: 'p', uid: 'p', resourceVersion: '1', generation: 1 };
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/clusterlockpolicies', [{ metadata, spec }]);
  const options = { kubeconfig, namespace: ownNamespace, output, wait: false, timeout: '1s' };
  return resultOf((io) => runStatusCommand(options, io));
}

it.each<[JsonObject, boolean]>([
  [{}, true],
  [{ match: { excludeNamespaces: ['lab'], namespaceSelector: {} } }, true],
  [{ match: { namespaces: ['*'] } }, false],
  [{ match: { namespaceSelector: { matchLabels: { stage: 'lab' } } } }, false],
  [{ match: { namespace: ['lab'] } }, false],
])('%j is named: %s', async (spec, isNamed) => {
  const { text } = await statusWith(spec, 'json');
  expect((JSON.parse(text) as JsonObject)['unscopedPolicies']).toEqual(
    isNamed ? ['clusterlockpolicy/p'] : undefined,
  );
});

it('such a policy is the next step, but changes neither the headline nor the exit code', async () => {
  const unscoped = await statusWith({}, 'table');
  const scoped = await statusWith({ match: { namespaces: ['*'] } }, 'table');
  const section = /^No scope +clusterlockpolicy\/p .*\n(?: .*\n)+/m;
  expect(unscoped.text).toMatch(section);
  const step = 'Give each policy above a scope, so that it can be restored.';
  expect(unscoped.text.replace(section, '')).toBe(
    scoped.text.replace(
      'These checks found nothing to do. To see who broke a rule: lockwarden review --cluster',
      step,
    ),
  );
  expect(unscoped.exitCode).toBe(0);
});
