/** The Helm chart, as Helm renders it: the same objects as the kustomize base and its components. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { objectAt, type JsonObject } from '../../src/api-server/json.ts';
import { switches } from '../../tools/chart.ts';
import { helm } from '../../tools/helm.ts';
import { objectsIn, objectsWith } from '../../tools/render.ts';
import { root } from '../style/tree.ts';
import { describeObject } from './support/manifests.ts';

const chart = join(root, 'charts/lockwarden');
/** LIMIT: Helm is built once, which takes some minutes on a busy machine. */
const buildTimeoutMs = 900_000;

async function chartWith(...settings: readonly string[]): Promise<readonly JsonObject[]> {
  const sets = settings.flatMap((setting) => ['--set', setting]);
  return objectsIn(await helm('template', 'lockwarden', chart, ...sets));
}

/** Indexes objects by name, removes Helm's annotations and sorts unordered lists. */
function comparable(objects: readonly JsonObject[]): JsonObject {
  const text = JSON.stringify(objects, (key, value: unknown) => {
    if (key === 'helm.sh/resource-policy') return undefined;
    if (key === 'annotations' && Object.keys(value as object).join() === 'helm.sh/resource-policy')
      return undefined;
    if (key !== 'env' && key !== 'ports' && key !== 'args') return value;
    return (value as unknown[]).toSorted((one, other) =>
      JSON.stringify(one).localeCompare(JSON.stringify(other)),
    );
  });
  return Object.fromEntries((JSON.parse(text) as JsonObject[]).map((each) => [describeObject(each), each]));
}

describe('the Helm chart', { timeout: buildTimeoutMs }, () => {
  it('installs what kustomize does', async () =>
    expect(comparable(await chartWith())).toEqual(comparable(await objectsWith([]))));

  it.each(Object.entries(switches))('%s does what the component %s does', async (value, component) =>
    expect(comparable(await chartWith(`${value}=true`))).toEqual(comparable(await objectsWith([component]))),
  );

  it('combines values in the same way as components', async () => {
    const values = ['auditOnly', 'hostNetwork', 'openshift', 'fences', 'readApi'];
    const components = values.map((value) => switches[value] ?? '');
    const objects = await chartWith(...values.map((value) => `${value}=true`));
    expect(comparable(objects)).toEqual(comparable(await objectsWith(components)));
  });

  it('accepts an image, settings and a node selector', async () => {
    const digest = `sha256:${'0'.repeat(64)}`;
    const settings = [`image.digest=${digest}`, 'env.LOCKWARDEN_LOG_LEVEL=debug', 'nodeSelector.role=system'];
    const deployment = (await chartWith(...settings)).find(({ kind }) => kind === 'Deployment');
    const pod = objectAt(objectAt(objectAt(deployment, 'spec'), 'template'), 'spec');
    expect(pod).toMatchObject({
      nodeSelector: { role: 'system' },
      containers: [
        {
          image: `ghcr.io/lockwarden/lockwarden@${digest}`,
          env: expect.arrayContaining([{ name: 'LOCKWARDEN_LOG_LEVEL', value: 'debug' }]) as unknown,
        },
      ],
    });
  });

  it('rejects unknown values and unsupported combinations', async () => {
    await expect(chartWith('highAvailability=true')).rejects.toThrow('highAvailability');
    await expect(chartWith('ha=maybe')).rejects.toThrow('ha');
    const own = helm(
      'template',
      'lockwarden',
      chart,
      '--namespace=lockwarden-system',
      '--set=auditOnly=true',
    );
    await expect(own).rejects.toThrow('auditOnly is a label of the namespace');
  });

  it('keeps policies when it is uninstalled', async () => {
    const kept = (await chartWith()).filter((each) =>
      JSON.stringify(each).includes('"helm.sh/resource-policy":"keep"'),
    );
    expect(kept.map(describeObject)).toEqual([
      'CustomResourceDefinition/clusterlockpolicies.lockwarden.dev',
      'CustomResourceDefinition/lockpolicies.lockwarden.dev',
      'ValidatingAdmissionPolicy/lockwarden-anchor',
      'ValidatingAdmissionPolicyBinding/lockwarden-anchor',
    ]);
  });
});
