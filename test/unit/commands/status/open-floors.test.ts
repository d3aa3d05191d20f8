/** `status` names the floors under which teams can turn their protection off, and does not count them as problems. */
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
  [{ enforcement: 'Deny', floor: { enforcement: 'Audit', toleranceMax: '2s' } }, true],
  [{ floor: { enforcement: 'Audit' } }, true],
  [{ floor: { toleranceMax: '2s' } }, false],
  [{ floor: { enforcement: 'Warn' } }, false],
  [{ enforcement: 'Audit', floor: { enforcement: 'Audit' } }, false],
])('the floor of %j is named: %s', async (spec, isNamed) => {
  const { text } = await statusWith(spec, 'json');
  expect((JSON.parse(text) as JsonObject)['openFloors']).toEqual(
    isNamed ? ['clusterlockpolicy/p'] : undefined,
  );
});

it('such a floor changes neither the headline, the next step nor the exit code', async () => {
  const open = await statusWith({ floor: { enforcement: 'Audit' } }, 'table');
  const closed = await statusWith({ floor: {} }, 'table');
  const section = /^Floors +clusterlockpolicy\/p: .*\n(?: .*\n)+/m;
  expect(open.text).toMatch(section);
  expect(open.text.replace(section, '')).toBe(closed.text);
  expect(open.exitCode).toBe(0);
});
