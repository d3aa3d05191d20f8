/** The stand-in's bindings as the manifests have them, and with edits. */
import type { AdmissionBindingSpec, AdmissionPolicyBinding } from '../../../../src/kube-client/objects.ts';
import { isBinding, metadataNameOf } from '../../../../src/webhook/registration/admission-paths.ts';
import { noOpStandInObjects } from '../../../../src/features/stand-in/policies.ts';

export const shippedBindings = noOpStandInObjects.filter(isBinding);

export const confining = shippedBindings.find((each) => metadataNameOf(each) === 'lockwarden-stand-in')!;

export function withSpec(changed: AdmissionBindingSpec): AdmissionPolicyBinding {
  return { ...confining, spec: { ...confining.spec, ...changed } };
}

export function matching(changed: AdmissionBindingSpec['matchResources']): AdmissionPolicyBinding {
  return withSpec({ matchResources: { ...confining.spec?.matchResources, ...changed } });
}

/** The expression of a namespace selector that leaves out these namespaces. */
export function except(...values: string[]): { key: string; operator: 'NotIn'; values: string[] } {
  return { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values };
}
