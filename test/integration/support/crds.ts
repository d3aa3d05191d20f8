/** The policy CRDs. */
import { vi } from 'vitest';
import { parse } from 'yaml';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { nullOnErrorKind } from '../../../src/kube-client/errors.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { failureOf } from '../../support/kube-client/cluster.ts';
import { files, read } from '../../project/style/tree.ts';
import { nameOf } from './requests.ts';

export const crdsPath = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
export const policyCrds = files('manifests/crds/lockwarden.dev_*.yaml').map(
  (path) => parse(read(path)) as JsonObject,
);

/** Installs the policy CRDs and `others`, unless they exist, and waits until the API server serves them. */
export async function installCrds(client: KubeClient, others: readonly JsonObject[] = []): Promise<void> {
  const crds = [...policyCrds, ...others];
  for (const body of crds)
    await client.request({ method: 'POST', path: crdsPath, body }).catch(nullOnErrorKind('already-exists'));
  await vi.waitFor(
    async () => {
      for (const crd of crds) {
        const plural = nameOf(crd).split('.')[0] ?? '';
        const spec = objectAt(crd, 'spec');
        const [version] = listAt(spec, 'versions');
        const path = `/apis/${textAt(spec, 'group')}/${textAt(version, 'name')}/${plural}`;
        const failure = await failureOf(client.request({ method: 'GET', path }));
        if (failure !== null) throw failure;
      }
    },
    { timeout: 30_000, interval: 100 },
  );
}
