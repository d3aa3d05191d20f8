/** Admission policies for one namespace. */
import type { KubeClient } from '../../src/kube-client/client.ts';
import type { JsonObject } from '../../src/general/json.ts';

const group = '/apis/admissionregistration.k8s.io/v1';

/** Creates a ValidatingAdmissionPolicy and its binding. An API server loads them within a second. */
export async function enforceIn(
  client: KubeClient,
  namespace: string,
  name: string,
  spec: JsonObject,
): Promise<void> {
  const binding = {
    policyName: name,
    validationActions: ['Deny'],
    matchResources: { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } } },
  };
  const post = (plural: string, of: JsonObject): Promise<unknown> =>
    client.request({ method: 'POST', path: `${group}/${plural}`, body: { metadata: { name }, spec: of } });
  await post('validatingadmissionpolicies', spec);
  await post('validatingadmissionpolicybindings', binding);
}
