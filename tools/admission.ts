/** The admission objects of a default installation, as its leader fills them in. */
import { provableTheftsOf } from '../src/features/stand-in/provable-thefts.ts';
import { standInObjects } from '../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../src/features/stand-in/scope-of-policies.ts';
import type { JsonObject } from '../src/general/json.ts';
import { webhookOptionsFor } from '../src/inspect/admission/webhooks.ts';
import { PolicyStore } from '../src/policy/store.ts';
import { withCallKey } from '../src/webhook/registration/call-key.ts';
import { desiredWebhookConfiguration } from '../src/webhook/registration/webhook-configuration.ts';

const ownNamespace = 'lockwarden-system';

/** Without a CA bundle, and with a placeholder for the key. Each installation makes its own. */
export function defaultAdmissionObjects(): readonly JsonObject[] {
  const store = new PolicyStore(ownNamespace);
  const scope = standInScopeOf(store, ownNamespace);
  const username = `system:serviceaccount:${ownNamespace}:lockwarden`;
  const configuration = desiredWebhookConfiguration({
    ...webhookOptionsFor(store, ownNamespace),
    certainThefts: provableTheftsOf(scope, store, { ownNamespace, username, clockSkewMs: 0 }),
  });
  return [withCallKey(configuration, 'random-key'), ...standInObjects({ scope, ownNamespace, username })];
}
