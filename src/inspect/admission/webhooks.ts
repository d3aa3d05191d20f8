/** Selects the webhooks that an API server would call for a request. */
import type { Webhook } from '../../kube-client/objects.ts';
import { annotationLockKinds, specLockKinds } from '../../core/lock.ts';
import { admissionPath } from '../../core/names/call-path.ts';
import type { JsonObject } from '../../general/json.ts';
import {
  desiredWebhookConfiguration,
  type WebhookConfigurationOptions,
} from '../../webhook/registration/webhook-configuration.ts';
import { classifyNamespaces, ignoredLeases } from '../../policy/classes.ts';
import { selectorMatches, type Labels } from '../../policy/selector.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { jsonToCelVariables, meetsMatchConditions } from './expressions.ts';

/** The webhooks that lockwarden would register for these policies. */
export function webhooksForPolicies(store: PolicyStore, ownNamespace: string): readonly Webhook[] {
  return desiredWebhookConfiguration(webhookOptionsFor(store, ownNamespace)).webhooks;
}

export function webhookOptionsFor(store: PolicyStore, ownNamespace: string): WebhookConfigurationOptions {
  return {
    address: { kind: 'service', namespace: ownNamespace, name: 'lockwarden', port: 443, path: admissionPath },
    caBundle: '',
    ownNamespace,
    leases: { renewals: 'skip', ...classifyNamespaces(store, specLockKinds, ownNamespace) },
    records: {
      renewals: 'skip',
      ...classifyNamespaces(store, annotationLockKinds, ownNamespace),
    },
    leasesOnly: store.isLeasesOnly,
    notLocks: ignoredLeases(store),
  };
}

/** The `request` of an AdmissionReview. Only CEL match conditions read the undeclared fields. */
export type SimulatedRequest = JsonObject & {
  readonly operation: string;
  readonly resource: JsonObject & { readonly group: string; readonly resource: string };
};

/** Picks the webhooks whose rules, namespace selector and match conditions fit a request. `labels` are those of the request's namespace. */
export function matchingWebhooks(
  webhooks: readonly Webhook[],
  review: SimulatedRequest,
  labels: Labels,
): Webhook[] {
  const { object, oldObject, ...request } = review;
  const variables = jsonToCelVariables({ request, object, oldObject });
  const { resource, operation } = request;
  return webhooks.filter(
    (webhook) =>
      webhook.rules?.some(
        (rule) =>
          rule.apiGroups?.includes(resource.group) &&
          rule.resources?.includes(resource.resource) &&
          rule.operations?.includes(operation),
      ) === true &&
      selectorMatches(webhook.namespaceSelector ?? {}, labels) &&
      meetsMatchConditions(webhook, variables),
  );
}
