/**
 * Finds a left-over entry of the webhook configuration: the one that rejects provable thefts while no replica answers. Only a leader
 * removes it, so it can outlive its installation or its settings.
 */
import { provableTheftsOf } from '../../../features/stand-in/provable-thefts.ts';
import { standInScopeOf } from '../../../features/stand-in/scope-of-policies.ts';
import { rowOf } from '../../../features/stand-in/theft-table.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import type { Webhook } from '../../../kube-client/objects.ts';
import { ownerOf } from '../../../kube-client/owner.ts';
import { get } from '../../../kube-client/requests.ts';
import { celString } from '../../../webhook/registration/cel.ts';
import {
  theftEntryOf,
  theftWebhookName,
  webhookConfigurationPlace,
} from '../../../webhook/registration/webhook-configuration.ts';
import { shellStep } from '../../../text/print/advice.ts';
import { findInstallationConflict, readNamespaceLoss } from './own-namespace.ts';
import { loadPolicies } from './policies.ts';
import { selectorNamespaceOf, type LeftOverEntry } from '../snapshot/own-objects.ts';

/**
 * The command that removes only that webhook. It keeps the configuration, which replicas cannot create. A leader adds the entry again if
 * the settings need it.
 */
const removal = JSON.stringify({ webhooks: [{ name: theftWebhookName, $patch: 'delete' }] });

/**
 * Finds the webhook against provable thefts if its namespace is deleted, or the settings no longer want it. Do not ask while lockwarden
 * works, because its leader needs a moment to follow new settings.
 *
 * @throws KubeError
 */
export async function findLeftOverEntry(client: KubeClient): Promise<LeftOverEntry | null> {
  const configuration = await get(client, webhookConfigurationPlace);
  const entry = theftEntryOf(configuration);
  const name = selectorNamespaceOf(configuration);
  if (entry === undefined || name === null) return null;
  const isDeleted = (await readNamespaceLoss(client, name)) !== null;
  if (!isDeleted && !(await isUnwanted(client, entry, name))) return null;
  // `uninstall` does not remove what a tool manages, and would also remove a new installation in another namespace.
  const canUninstall =
    isDeleted && ownerOf(configuration) === null && (await findInstallationConflict(client)) === null;
  return {
    headline: `The webhook ${theftWebhookName} is left over${isDeleted ? '' : ' from earlier settings'}, and may still reject early takeovers.`,
    remedy: `To remove that webhook: ${canUninstall ? shellStep`lockwarden uninstall` : shellStep`kubectl patch validatingwebhookconfiguration lockwarden -p ${removal}`}`,
  };
}

/** Whether the settings need no entry, or need it only for some namespaces while it covers all. False in doubt. */
async function isUnwanted(client: KubeClient, entry: Webhook, ownNamespace: string): Promise<boolean> {
  const { store, errors } = await loadPolicies({ client, namespace: null, ownNamespace });
  if (errors.length > 0) return false;
  const scope = standInScopeOf(store, ownNamespace);
  return (
    provableTheftsOf(scope, store, { ownNamespace, username: null, clockSkewMs: 0 }) === null ||
    (scope.others === null && rejectsByDefault(entry))
  );
}

/**
 * Whether the entry rejects thefts in namespaces without settings of their own. Its match condition has a table of settings in a CEL string
 * (theft-table.ts), whose last row is for those namespaces.
 */
function rejectsByDefault({ matchConditions = [] }: Webhook): boolean {
  // The string's end if that row covers no lock. `slice` drops the opening quote.
  const uncoveredEnd = celString(`\n${rowOf(null) ?? ''}`).slice(1);
  return !matchConditions.some(({ expression }) => expression?.includes(uncoveredEnd));
}
