import { describe, expect, it } from 'vitest';
import { nothingInstalled } from '../../../../src/commands/install/installed.ts';
import { checkUpgradeSteps } from '../../../../src/commands/install/upgrade-steps.ts';
import { get } from '../../../../src/kube-client/requests.ts';
import { namespaces } from '../../../../src/kube-client/resources.ts';
import { memoryClient } from '../../../support/kube-client/memory-client.ts';

/** A cluster that answers each read with this status. */
function clusterOf(version: string | null, status = 404) {
  const client = memoryClient(({ reply }) => reply(status, {}));
  return { client, namespace: 'own', installed: { ...nothingInstalled, version } };
}

describe('the steps of an upgrade', () => {
  it.each([null, '0.11.0', '0.11.1', '0.12.0', '1.0.0'])('are none from %s', async (version) =>
    expect(await checkUpgradeSteps(clusterOf(version))).toEqual([]),
  );

  it.each(['0.4.0', '0.9.0', '0.10.0'])('lead from %s through the last release', (version) =>
    expect(checkUpgradeSteps(clusterOf(version))).rejects.toThrow(
      `nothing was changed; upgrade from ${version} to 0.11.0 first`,
    ),
  );

  it.each([
    [404, []],
    [200, ['Upgrade step: delete it']],
    [403, [expect.stringMatching(/^Upgrade step, which may not apply \(.+\): delete it$/)]],
  ])('include an optional one by the answer %i to its check', async (status, lines) => {
    const cluster = clusterOf('0.11.0', status);
    const applies = async () => (await get(cluster.client, { ...namespaces, name: 'old' })) !== null;
    const step = { isRequired: false, applies, text: () => 'delete it' };
    expect(await checkUpgradeSteps(cluster, [step])).toEqual(lines);
  });
});
