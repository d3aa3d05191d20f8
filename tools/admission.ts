/** The stand-in as the manifests install it, and the admission objects of a default installation as its leader fills them in. */
import { confiningBindingNames, retiredPolicyName } from '../src/features/stand-in/bindings.ts';
import { certainTheftsOf } from '../src/features/stand-in/certain-thefts.ts';
import { noOpStandInObjects, standInObjects } from '../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../src/features/stand-in/scope-of-policies.ts';
import type { JsonObject } from '../src/core/locks/json.ts';
import { webhookOptionsFor } from '../src/inspect/admission/webhooks.ts';
import type { AdmissionPolicy, AdmissionPolicyBinding } from '../src/kube-client/objects.ts';
import { PolicyStore } from '../src/policy/store.ts';
import { heartbeatLeaseName } from '../src/webhook/heartbeat/heartbeat-record.ts';
import {
  admissionBinding,
  descriptionKey,
  leaseParamRef,
  selectNamespaces,
} from '../src/webhook/registration/admission-objects.ts';
import {
  isAdmissionPolicy,
  isBinding,
  metadataNameOf,
  type AdmissionObject,
} from '../src/webhook/registration/admission-paths.ts';
import { desiredWebhookConfiguration } from '../src/webhook/registration/webhook-configuration.ts';

const ownNamespace = 'lockwarden-system';

function confiningBindingOf(policy: AdmissionPolicy): AdmissionPolicyBinding {
  const policyName = metadataNameOf(policy);
  const description = `Confines the admission policy ${policyName} to Leases in the selected namespaces. lockwarden writes that policy, but may not change this binding.`;
  const name = confiningBindingNames[policyName] ?? '';
  return admissionBinding(
    { ...policy.metadata, name, annotations: { [descriptionKey]: description } },
    {
      policyName,
      validationActions: ['Deny'],
      ...(policy.spec?.paramKind && { paramRef: leaseParamRef(ownNamespace, heartbeatLeaseName) }),
      // The defaults are written out, so that GitOps tools see no difference.
      matchResources: {
        matchPolicy: 'Equivalent',
        objectSelector: {},
        namespaceSelector: selectNamespaces('NotIn', ['kube-node-lease', 'kube-system']),
        resourceRules: policy.spec?.matchConstraints?.resourceRules ?? [],
      },
    },
  );
}

/** INVARIANT: it sets no field that a leader has written, because a server-side apply would conflict. */
function retired(binding: AdmissionPolicyBinding): AdmissionPolicyBinding {
  const description = `Does nothing: its policy does not exist, and ${confiningBindingNames[metadataNameOf(binding)] ?? ''} replaces it. It turns off the binding of this name that lockwarden 0.6.0 has written, and lets a rollback turn that on again.`;
  return {
    ...binding,
    metadata: { ...binding.metadata, annotations: { [descriptionKey]: description } },
    spec: { ...binding.spec, policyName: retiredPolicyName },
  };
}

const policies = noOpStandInObjects.filter(isAdmissionPolicy);
const confiningBindings = policies.map(confiningBindingOf);

/** The manifest has them in reverse, so that an upgrade creates each confining binding before it retires the former one. */
export const shippedStandInObjects: readonly AdmissionObject[] = [
  ...policies,
  ...noOpStandInObjects.filter(isBinding).map(retired),
  ...confiningBindings,
];

/** Without a CA bundle, and with a placeholder for the key. Each installation makes its own. */
export function defaultAdmissionObjects(): readonly JsonObject[] {
  const store = new PolicyStore(ownNamespace);
  const scope = standInScopeOf(store, ownNamespace);
  const username = `system:serviceaccount:${ownNamespace}:lockwarden`;
  const configuration = desiredWebhookConfiguration({
    ...webhookOptionsFor(store, ownNamespace),
    callKey: 'random-key',
    certainThefts: certainTheftsOf(scope, store, { ownNamespace, username, clockSkewMs: 0 }),
  });
  const filled = standInObjects({ scope, ownNamespace, username }).filter(isAdmissionPolicy);
  return [configuration, ...filled, ...confiningBindings];
}
