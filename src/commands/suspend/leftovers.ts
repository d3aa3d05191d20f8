/** Finds the parts of lockwarden that still reject writes during a suspension. Each one found gets a sentence with a remedy. */
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import type {
  AdmissionPolicy,
  AdmissionPolicyBinding,
  KubeObject,
  WebhookConfiguration,
} from '../../kube-client/objects.ts';
import { beforeDeleting, ownerOf } from '../../kube-client/owner.ts';
import { create, get } from '../../kube-client/requests.ts';
import {
  admissionPolicies,
  admissionPolicyBindings,
  subjectAccessReviews,
} from '../../kube-client/resources.ts';
import { metadataNameOf } from '../../webhook/registration/admission-paths.ts';
import { celString } from '../../webhook/registration/cel.ts';
import {
  hasSuspensionCheck,
  suspensionName,
  suspensionNameFor,
  suspensionRbacRule,
} from '../../webhook/registration/suspension.ts';
import { webhookConfigurationPlace } from '../../webhook/registration/webhook-configuration.ts';
import { describeLock } from '../../core/lock.ts';
import { standInPolicyNames } from '../../webhook/replica/names.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import { isHeartbeatLive } from '../../webhook/heartbeat/heartbeat-record.ts';
import {
  heartbeatLocation,
  readIfPermitted,
  readServerTimeMs,
} from '../../inspect/cluster/reading/installation.ts';
import { findLeftOverEntry } from '../../inspect/cluster/reading/left-over-entry.ts';
import { describeStranded, strandedRemedy } from '../../inspect/cluster/checks/lost-namespace.ts';
import { readNamespaceLoss } from '../../inspect/cluster/reading/own-namespace.ts';
import { warningIfForbidden, forEachListed } from '../../inspect/cluster/reading/read.ts';
import { deleteWebhookStep, type Step } from '../../core/step.ts';
import type { Rejecter } from '../../inspect/cluster/checks/rejecter.ts';
import type { SuspensionTarget } from './target.ts';
import { formatStep } from '../../text/print/advice.ts';
import type { TheftDryRunResult } from './probes.ts';
import { foundOrNull } from '../../inspect/cluster/snapshot/object-read.ts';
import { selectorNamespaceOf } from '../../inspect/cluster/snapshot/own-objects.ts';
import { isFencePolicy } from '../../webhook/registration/fence-names.ts';

const removeBinding: Step = ['kubectl', 'delete', 'validatingadmissionpolicybinding'];

const explanations: Readonly<Record<Rejecter, readonly [why: string, step: Step]>> = {
  replica: ['a replica still rejects: it cannot watch the suspension', deleteWebhookStep],
  'theft entry': ['the API server still rejects early takeovers that no replica answers', deleteWebhookStep],
  'closed entry': ['a policy still fails closed', deleteWebhookStep],
  'stand-in': [
    'the stand-in still rejects',
    [...removeBinding, 'lockwarden-stand-in', 'lockwarden-switch', '--ignore-not-found'],
  ],
};

/**
 * Advises a command that deletes an object, after a warning if a tool manages that object.
 * @param object what the step deletes, or another object of the same installation
 */
function adviseStep(step: Step, object: KubeObject | null): string {
  return `${beforeDeleting(ownerOf(object))}Run: ${formatStep(step)}`;
}

/** Words the remedy for a part of lockwarden, given the step that deletes it. */
type Advise = (step: Step, object: KubeObject | null) => string;

/** The remedy if the suspension of one namespace does not help. That of the cluster does less harm than a deletion, and is easier to undo. */
const adviseWholeSuspension: Advise = () =>
  `To suspend the whole cluster instead: ${formatStep(['lockwarden', 'suspend', '--reason', 'TEXT'])}`;

function adviceFor({ namespace }: SuspensionTarget): Advise {
  return namespace === undefined ? adviseStep : adviseWholeSuspension;
}

function describeRejections(
  results: readonly TheftDryRunResult[],
  configuration: WebhookConfiguration | null,
  advise: Advise,
): readonly string[] {
  return Object.entries(explanations).flatMap(([rejecter, [why, step]]) => {
    const rejected = results.find(({ outcome }) => outcome === rejecter);
    return rejected === undefined
      ? []
      : `${describeLock(rejected.lock)}: ${why}. ${advise(step, configuration)}`;
  });
}

/**
 * Finds what has rejected a dry run, or would ignore the suspension. Webhooks and admission policies are inspected too, because dry runs
 * cannot reveal a stand-in that is idle while lockwarden runs, or a fence, which rejects only certain pods.
 *
 * @throws KubeError
 */
export async function findLeftovers(
  client: KubeClient,
  target: SuspensionTarget,
  results: readonly TheftDryRunResult[],
): Promise<readonly string[]> {
  const configuration = foundOrNull(await readIfPermitted(client, webhookConfigurationPlace));
  const [authorizer, policies] = await Promise.all([
    authorizerProblems(client, target),
    admissionPolicyProblems(client, target),
  ]);
  const advise = adviceFor(target);
  const ofWebhook = [...authorizer, ...webhookProblems(configuration, target)];
  return [
    ...describeRejections(results, configuration, advise),
    ...ofWebhook.map((why) => `${why}. ${advise(deleteWebhookStep, configuration)}`),
    ...policies,
  ];
}

/** What to do if locks fail closed, and no suspension can be stored for them. Otherwise null. @throws KubeError */
export async function describeWayOut(client: KubeClient): Promise<string | null> {
  const configuration = await get(client, webhookConfigurationPlace);
  const registered = selectorNamespaceOf(configuration);
  const loss = registered === null ? null : await readNamespaceLoss(client, registered);
  const why = loss && describeStranded(configuration, loss);
  return why && `Locks can get no leader: ${why}. ${strandedRemedy()}`;
}

/**
 * Describes a webhook entry that the replicas have left behind, with its remedy. Null if there is none, or a replica runs that will remove
 * it.
 * @throws KubeError
 */
export async function describeLeftOverEntry(
  client: KubeClient,
  ownNamespace: string,
): Promise<string | null> {
  if (await hasLiveHeartbeat(client, ownNamespace)) return null;
  const entry = await findLeftOverEntry(client);
  return entry && `${entry.headline} ${entry.remedy}`;
}

/** Whether a replica is known to run. @throws KubeError */
export async function hasLiveHeartbeat(client: KubeClient, ownNamespace: string): Promise<boolean> {
  const heartbeat = await get(client, heartbeatLocation(ownNamespace));
  return (
    heartbeat !== null && isHeartbeatLive(leaseRecordFromSpec(heartbeat.spec), await readServerTimeMs(client))
  );
}

/** Asks whether the API server's authorizer sees the suspension's RoleBinding. Empty if it does, or if the user may not ask. */
async function authorizerProblems(client: KubeClient, target: SuspensionTarget): Promise<readonly string[]> {
  const { ownNamespace: namespace } = target;
  const {
    apiGroups: [group],
    resources: [resource],
    verbs: [verb],
  } = suspensionRbacRule;
  const spec = {
    user: `system:serviceaccount:${namespace}:${suspensionNameFor(target.namespace)}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`],
    resourceAttributes: { group, resource, verb, namespace },
  };
  const review = await create(client, subjectAccessReviews, { spec }).catch(nullOnErrorKind('forbidden'));
  const reason = review?.status?.reason ?? '';
  if (review === null || (reason.includes(suspensionName) && review.status?.allowed === true)) return [];
  return [
    `the API server does not see the suspension (${reason || 'RBAC is off, or the RoleBinding is wrong'}), so the stand-in, fences and policies that fail closed still reject`,
  ];
}

function webhookProblems(
  configuration: WebhookConfiguration | null,
  { ownNamespace, namespace }: SuspensionTarget,
): readonly string[] {
  const registered = selectorNamespaceOf(configuration) ?? ownNamespace;
  if (registered !== ownNamespace)
    return [
      `the webhook configuration is left from an installation in \`${registered}\`, and ignores this suspension`,
    ];
  // A policy that fails closed also has entries that fail open. While the webhook is withdrawn, those have no check, and need none.
  const ignoring = (configuration?.webhooks ?? [])
    .filter(({ name = '', failurePolicy }) => name.startsWith('fail') && failurePolicy === 'Fail')
    .filter((entry) => !hasSuspensionCheck(entry, namespace));
  return ignoring.length === 0
    ? []
    : [`the webhook configuration ignores this suspension, and ${explanations['closed entry'][0]}`];
}

/**
 * Finds the fences and stand-ins that reject writes and ignore the suspension. Lists all ValidatingAdmissionPolicies, because a
 * kustomization may have replaced the labels of fences and the stand-in, and added a prefix or suffix to their names.
 */
async function admissionPolicyProblems(
  client: KubeClient,
  target: SuspensionTarget,
): Promise<readonly string[]> {
  const ignoring = new Map<string, AdmissionPolicy>();
  const bindings: AdmissionPolicyBinding[] = [];
  const lists = Promise.all([
    forEachListed(client, admissionPolicyBindings, ({ object }) => bindings.push(object)),
    forEachListed(client, admissionPolicies, ({ object: policy }) => {
      if (describePolicy(policy) !== null && ignoresSuspension(policy, target))
        ignoring.set(metadataNameOf(policy), policy);
    }),
  ]);
  const unread = await warningIfForbidden('fences and the stand-in were not checked', lists);
  const rejecting = bindings.flatMap((binding) => {
    const policy = ignoring.get(binding.spec?.policyName ?? '');
    const denies = binding.spec?.validationActions?.includes('Deny') === true;
    if (policy === undefined || !denies || !concerns(policy, binding, target)) return [];
    const advise = isFencePolicy(policy) ? adviseStep : adviceFor(target);
    return `${describePolicy(policy) ?? ''} still rejects. ${advise([...removeBinding, metadataNameOf(binding)], binding)}`;
  });
  return [...unread, ...rejecting];
}

/** Whether the suspension is meant to stop a policy. That of a namespace stops the fences of its locks, and the stand-in for them. */
function concerns(
  policy: AdmissionPolicy,
  binding: AdmissionPolicyBinding,
  { namespace }: SuspensionTarget,
): boolean {
  if (namespace === undefined) return true;
  if (isFencePolicy(policy)) return binding.spec?.paramRef?.namespace === namespace;
  return metadataNameOf(policy).includes(standInPolicyNames.locks);
}

/** Names an admission policy that ignores the suspension. Null if it is neither a fence nor the stand-in. */
function describePolicy(policy: AdmissionPolicy): string | null {
  if (isFencePolicy(policy))
    return 'a fence of an earlier release, or for an installation in another namespace,';
  const isStandIn = Object.values(standInPolicyNames).some((name) => metadataNameOf(policy).includes(name));
  return isStandIn ? 'the stand-in of an earlier release, or of another namespace,' : null;
}

function ignoresSuspension(policy: AdmissionPolicy, { ownNamespace, namespace }: SuspensionTarget): boolean {
  const asks = (policy.spec?.variables ?? []).some(
    (variable) =>
      hasSuspensionCheck(variable, namespace) && variable.expression?.includes(celString(ownNamespace)),
  );
  return (policy.spec?.validations ?? []).length > 0 && !asks;
}
