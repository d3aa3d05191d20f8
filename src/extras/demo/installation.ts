/** Installs lockwarden on the embedded control plane, from the manifests that users apply. */
import { readFile } from 'node:fs/promises';
import { parseAllDocuments } from 'yaml';
import type { KubeClient } from '../../kube-client/client.ts';
import type { AdmissionPolicy, KubeObject } from '../../kube-client/objects.ts';
import { packageFilePath } from '../../runtime/version.ts';
import { loopbackAddress } from '../../sandbox/free-port.ts';
import { createFromManifest, lockwardenNamespace, namespace } from './cluster.ts';
import { withAnnotations } from '../../kube-client/annotations.ts';
import { lastAppliedKey } from '../../core/last-applied.ts';

const manifests = [
  'install.yaml',
  'components/failover/cluster-role.yaml',
  'components/failover/fence-reader.yaml',
  'components/failover/release-only.yaml',
];
/** The name of lockwarden's Deployment, and also of its container and its ServiceAccount. */
export const deploymentName = 'lockwarden';

/** Creates lockwarden's objects, and lets it release dead leaders' locks in the demo's namespace. */
export async function installLockwarden(admin: KubeClient): Promise<void> {
  const texts = await Promise.all(
    manifests.map((file) => readFile(packageFilePath(`manifests/${file}`), 'utf8')),
  );
  const objects = texts.flatMap((text) => parseAllDocuments(text).map((each) => each.toJS() as KubeObject));
  for (const object of objects) await createFromManifest(admin, asApplied(withOwnHost(object)));
  await createFromManifest(admin, {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'RoleBinding',
    metadata: { name: 'lockwarden-failover', namespace },
    roleRef: { kind: 'ClusterRole', name: 'lockwarden-failover' },
    subjects: [{ kind: 'ServiceAccount', namespace: lockwardenNamespace, name: deploymentName }],
  });
}

/**
 * Lets the admission policy that confines lockwarden allow the loopback host, because the demo's replica registers a URL. Otherwise a
 * policy for kube-system would have no effect.
 */
function withOwnHost(object: KubeObject): KubeObject {
  const copy = structuredClone(object);
  const hosts = (copy as AdmissionPolicy).spec?.variables?.find(({ name }) => name === 'ownHosts');
  if (hosts !== undefined) Object.assign(hosts, { expression: `['${loopbackAddress}']` });
  return copy;
}

/** Adds the annotation of `kubectl apply`, without which a user's later apply would warn. */
function asApplied(object: KubeObject): KubeObject {
  return withAnnotations(object, { [lastAppliedKey]: JSON.stringify(object) });
}
