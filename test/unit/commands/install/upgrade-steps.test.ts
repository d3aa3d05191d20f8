import { describe, expect, it } from 'vitest';
import { nothingInstalled } from '../../../../src/commands/install/installed.ts';
import { checkUpgradeSteps } from '../../../../src/commands/install/upgrade-steps.ts';
import { memoryClient } from '../../../support/kube-client/memory-client.ts';

/** Checks a cluster that answers the read of the Role for people on call with this status and these rules. */
function check(version: string | null, status = 404, rules: readonly object[] = []) {
  const client = memoryClient(({ url, reply }) =>
    url.pathname.endsWith('/namespaces/own/roles/lockwarden-on-call')
      ? reply(status, { rules })
      : reply(404, {}),
  );
  return checkUpgradeSteps({ client, namespace: 'own', installed: { ...nothingInstalled, version } });
}

const rule = (verbs: readonly string[], more = {}) => ({
  apiGroups: ['rbac.authorization.k8s.io'],
  resources: ['rolebindings'],
  verbs,
  ...more,
});

describe('the steps of an upgrade', () => {
  it.each([null, '0.10.0', '0.10.1', '0.11.0', '1.0.0'])('are none from %s', async (version) =>
    expect(await check(version)).toEqual([]),
  );

  it.each(['0.4.0', '0.9.0'])('lead from %s through the last release', (version) =>
    expect(check(version)).rejects.toThrow(`nothing was changed; upgrade from ${version} to 0.10.0 first`),
  );

  it.each([
    [[rule(['get', 'create']), rule(['update', 'delete'], { resourceNames: ['lockwarden-suspended'] })], 1],
    [[rule(['list']), rule(['delete'], { resourceNames: ['lockwarden-suspended'] })], 1],
    [[rule(['delete'])], 1],
    [[rule(['list']), rule(['delete'])], 0],
    [[rule(['*'])], 0],
  ])('renew the role for people on call with the rules %j in %i steps', async (rules, count) => {
    const steps = await check('0.10.0', 200, rules);
    expect(
      steps.filter((each) => each.startsWith('Upgrade step: apply manifests/examples/on-call.yaml')),
    ).toHaveLength(count);
  });

  it.each([
    [{}, 1],
    [{ match: { namespaces: ['*'] } }, 0],
  ])('add a scope to the ClusterLockPolicy %j in %i steps', async (spec, count) => {
    const items = [{ metadata: { name: 'old', generation: 1, resourceVersion: '1' }, spec }];
    const client = memoryClient(({ url, reply }) =>
      url.pathname.endsWith('/clusterlockpolicies')
        ? reply(200, { metadata: { resourceVersion: '1' }, items })
        : reply(404, {}),
    );
    const steps = await checkUpgradeSteps({ client, namespace: 'own', installed: nothingInstalled });
    expect(steps.filter((each) => each.startsWith('Upgrade step: some ClusterLockPolicies'))).toHaveLength(
      count,
    );
  });

  it('include one that cannot be checked, and say so', async () =>
    expect(await check('0.10.0', 403)).toEqual([expect.stringContaining('which may not apply')]));
});
