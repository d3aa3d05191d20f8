/** Finds what still refuses writes although lockwarden is suspended. Each result is a sentence with a remedy. */
import type { KubeClient } from '../../api-server/client.ts';
import { nullIf } from '../../api-server/errors.ts';
import { collectionOf } from '../../cel/admission-paths.ts';
import { isSuspendable, suspensionName, suspensionRule } from '../../cel/suspension.ts';
import { configurationPath } from '../../cel/webhook-configuration.ts';
import { describeLock } from '../../core/lock.ts';
import { listAt, textAt, at, type JsonObject } from '../../locks/json.ts';
import { readObject } from '../cluster/installation.ts';
import { caveatIfDenied, listEach } from '../cluster/read.ts';
import type { ProbeResult, Refuser } from './probes.ts';

const removeWebhook = 'kubectl delete validatingwebhookconfiguration lockwarden';
const removeBinding = 'kubectl delete validatingadmissionpolicybinding';

const explanations: Readonly<Record<Refuser, string>> = {
  replica: `a replica still refuses: it is of an earlier release, or cannot watch the suspension. Run: ${removeWebhook}`,
  'closed entry': `a policy still fails closed. Run: ${removeWebhook}`,
  'stand-in': `the stand-in still refuses. Run: ${removeBinding} lockwarden-switch`,
};

export function refusalsIn(results: readonly ProbeResult[]): readonly string[] {
  return Object.entries(explanations).flatMap(([refuser, sentence]) => {
    const refused = results.find(({ outcome }) => outcome === refuser);
    return refused === undefined ? [] : `${describeLock(refused.lock)}: ${sentence}`;
  });
}

/** Dry runs cannot show a stand-in that sleeps, or a fence, which refuses only certain pods. So their objects are read. @throws KubeError */
export async function deafObjects(client: KubeClient, ownNamespace: string): Promise<readonly string[]> {
  const found = await Promise.all([
    deafAuthorizer(client, ownNamespace),
    deafEntries(client),
    deafPolicies(client),
  ]);
  return found.flat();
}

async function deafAuthorizer(client: KubeClient, namespace: string): Promise<readonly string[]> {
  const {
    apiGroups: [group],
    resources: [resource],
    verbs: [verb],
  } = suspensionRule;
  const spec = {
    user: `system:serviceaccount:${namespace}:${suspensionName}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`],
    resourceAttributes: { group, resource, verb, namespace },
  };
  const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews';
  const review = await client.request({ method: 'POST', path, body: { spec } }).catch(nullIf('forbidden'));
  const reason = textAt(review?.body, 'status', 'reason');
  if (review === null || (reason.includes(suspensionName) && at(review.body, 'status', 'allowed') === true))
    return [];
  return [
    `the API server does not see the suspension (${reason || 'RBAC is off, or the RoleBinding is wrong'}), so the stand-in, fences and policies that fail closed still refuse. Run: ${removeWebhook}`,
  ];
}

async function deafEntries(client: KubeClient): Promise<readonly string[]> {
  const read = await readObject(client, configurationPath);
  const deaf = listAt(read.kind === 'found' ? read.object : null, 'webhooks').filter(
    (entry) => textAt(entry, 'name').startsWith('fail') && !isSuspendable(entry),
  );
  return deaf.length === 0
    ? []
    : [`an earlier release has written the webhook configuration, and ${explanations['closed entry']}`];
}

async function deafPolicies(client: KubeClient): Promise<readonly string[]> {
  const labelSelector = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component in (switch,fence)';
  const deaf = new Set<string>();
  const bindings: JsonObject[] = [];
  const list = (kind: string, visit: (object: JsonObject) => unknown): Promise<void> =>
    listEach(client, { path: collectionOf({ kind }), labelSelector }, ({ object }) => visit(object));
  const lists = Promise.all([
    list('ValidatingAdmissionPolicyBinding', (binding) => bindings.push(binding)),
    list('ValidatingAdmissionPolicy', (policy) => {
      if (listAt(policy, 'spec', 'validations').length > 0 && !isSuspendable(policy['spec']))
        deaf.add(textAt(policy, 'metadata', 'name'));
    }),
  ]);
  const unread = await caveatIfDenied('fences and the stand-in were not checked', lists);
  const refusing = bindings.filter(
    (binding) =>
      deaf.has(textAt(binding, 'spec', 'policyName')) &&
      listAt(binding, 'spec', 'validationActions').includes('Deny'),
  );
  return [...unread, ...refusing.map(describeBinding)];
}

function describeBinding(binding: JsonObject): string {
  const isFence = textAt(binding, 'metadata', 'labels', 'app.kubernetes.io/component') === 'fence';
  const what = isFence
    ? 'a fence that was applied by hand, or by an earlier release,'
    : 'the stand-in of an earlier release';
  return `${what} still refuses. Run: ${removeBinding} ${textAt(binding, 'metadata', 'name')}`;
}
