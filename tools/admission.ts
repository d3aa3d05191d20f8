/** The admission objects of a default installation, as its leader fills them in. */
import { provableTheftsOf } from '../src/features/stand-in/provable-thefts.ts';
import { standInObjects } from '../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../src/features/stand-in/scope-of-policies.ts';
import type { JsonObject } from '../src/core/locks/json.ts';
import { webhookOptionsFor } from '../src/inspect/admission/webhooks.ts';
import { PolicyStore } from '../src/policy/store.ts';
import { desiredWebhookConfiguration } from '../src/webhook/registration/webhook-configuration.ts';

const ownNamespace = 'lockwarden-system';

/** Without a CA bundle, and with a placeholder for the key. Each installation makes its own. */
export function defaultAdmissionObjects(): readonly JsonObject[] {
  const store = new PolicyStore(ownNamespace);
  const scope = standInScopeOf(store, ownNamespace);
  const username = `system:serviceaccount:${ownNamespace}:lockwarden`;
  const configuration = desiredWebhookConfiguration({
    ...webhookOptionsFor(store, ownNamespace),
    callKey: 'random-key',
    certainThefts: provableTheftsOf(scope, store, { ownNamespace, username, clockSkewMs: 0 }),
  });
  return [configuration, ...standInObjects({ scope, ownNamespace, username })];
}
