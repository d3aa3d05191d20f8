/** Finds the namespaces whose locks *fail closed*: nobody can take them while lockwarden does not answer. Pure. */
import type { WebhookConfiguration } from '../../../kube-client/objects.ts';
import { classifyNamespaces } from '../../../policy/classes.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { joinWords } from '../../../text/print/words.ts';
import { theftWebhookName } from '../../../webhook/registration/webhook-configuration.ts';
import { selectorNamespaceOf } from '../snapshot/own-objects.ts';

/** LIMIT: a policy may fail closed in hundreds of namespaces, which would push the rest out of a headline. */
const namedMax = 3;

/** Names the namespaces whose locks fail closed, such as "billing and shop". Null if there is none. */
export function nameClosedNamespaces(configuration: WebhookConfiguration | null): string | null {
  const own = selectorNamespaceOf(configuration);
  // The canary's webhooks fail closed too, but only in lockwarden's own namespace. The one for provable thefts lets a successor pass.
  const closed = (configuration?.webhooks ?? [])
    .filter(({ name, failurePolicy }) => failurePolicy === 'Fail' && name !== theftWebhookName)
    .flatMap(({ namespaceSelector }) => namespaceSelector?.matchExpressions?.[0]?.values ?? [])
    .filter((name) => name !== own);
  return own === null ? null : nameNamespaces(closed);
}

/** The same by the policies, for a team, or for a user who may not read the webhook configuration. */
export function nameNamespacesClosedBy(
  store: PolicyStore,
  ownNamespace: string,
  team?: string,
): string | null {
  const { special } = classifyNamespaces(store, ['Lease'], ownNamespace);
  const closed = special
    .filter(({ failurePolicy }) => failurePolicy === 'Fail')
    .flatMap(({ namespaces }) => namespaces);
  return nameNamespaces(closed.filter((name) => name === (team ?? name)));
}

function nameNamespaces(all: readonly string[]): string | null {
  const names = [...new Set(all)].sort();
  if (names.length === 0) return null;
  const more = names.length - namedMax;
  return joinWords(more > 0 ? [...names.slice(0, namedMax), `${more} more`] : names);
}
