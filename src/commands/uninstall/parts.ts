/**
 * Says which objects are lockwarden's, and in which order they are deleted. Pure.
 *
 * INVARIANT: labels alone never make an object lockwarden's, because users copy them with the manifests. A test compares the names with
 * those of all components.
 */
import { caSecretName } from '../../certificates/secret-store.ts';
import { canaryLeaseName } from '../../core/names/canary.ts';
import type { KubeObject, ObjectMeta } from '../../kube-client/objects.ts';
import { ownerOf } from '../../kube-client/owner.ts';
import type { Resource } from '../../kube-client/paths.ts';
import * as kube from '../../kube-client/resources.ts';
import { factShardNames } from '../../webhook/facts/fact-shard.ts';
import { heartbeatLeaseName } from '../../webhook/heartbeat/heartbeat-record.ts';
import { textAt } from '../../general/json.ts';
import { anchorName, fenceAnchorName } from '../../webhook/registration/anchors.ts';
import { suspensionName } from '../../webhook/registration/suspension.ts';
import { webhookConfigurationName } from '../../webhook/registration/webhook-configuration.ts';
import {
  confiningBindingNames,
  bypassesConfigMapName,
  webhookCopyConfigMapName,
  caConfigMapName,
  enforcedConfigMapName,
  lockoutsConfigMapName,
  ownElectionLeaseName,
  summaryConfigMapName,
} from '../../webhook/replica/names.ts';
import { replicasConfigMapName } from '../../webhook/replica/presence.ts';
import { crdPlace, crdResource, policyKinds } from '../cli/crds.ts';
import { flowControlApi } from '../../inspect/cluster/reading/read-fit.ts';
import { fencePolicyNamePrefix } from '../../webhook/registration/fence-names.ts';

type Matcher = (metadata: ObjectMeta) => boolean;

/** Some of the objects of one resource. */
export interface ObjectGroup {
  readonly resource: Resource<KubeObject>;
  readonly has: Matcher;
  /** Finds further objects by their content, which is read only for this. */
  readonly hasByContent?: (object: KubeObject) => boolean;
}

export interface UninstallStep {
  readonly title: string;
  /** Whether its objects are in lockwarden's namespace. Otherwise they are cluster-wide. */
  readonly isInNamespace?: true;
  readonly groups: readonly ObjectGroup[];
}

const group = (resource: Resource<KubeObject>, ...tests: readonly Matcher[]): ObjectGroup => ({
  resource,
  has: (metadata) => tests.some((test) => test(metadata)),
});
const resourceOf = (apiVersion: string, plural: string): Resource<KubeObject> => ({ apiVersion, plural });
const named =
  (...names: readonly string[]): Matcher =>
  ({ name = '' }) =>
    names.includes(name);
/** Matches the name `lockwarden`, and `lockwarden-SUFFIX` for each suffix. */
const own = (...suffixes: readonly string[]): Matcher =>
  named('lockwarden', ...suffixes.map((each) => `lockwarden-${each}`));

const isComponent = ({ labels = {} }: ObjectMeta, component: string): boolean =>
  labels['app.kubernetes.io/component'] === component;
const ownerName = ({ ownerReferences = [] }: ObjectMeta, kind: string): string | undefined =>
  ownerReferences.find((each) => each.kind === kind)?.name;

const isReplicaSet: Matcher = (metadata) => ownerName(metadata, 'Deployment') === 'lockwarden';
const isReplica: Matcher = (metadata) =>
  ownerName(metadata, 'ReplicaSet') === `lockwarden-${metadata.labels?.['pod-template-hash'] ?? ''}`;
const isProgramSecret: Matcher = (metadata) =>
  metadata.name?.startsWith('lockwarden-') === true &&
  metadata.labels?.['app.kubernetes.io/part-of'] === 'lockwarden' &&
  isComponent(metadata, 'program');
const isCertificate = named('lockwarden-ca', 'lockwarden-tls');
/**
 * Matches the Secrets that cert-manager has issued for lockwarden. Without cert-manager, a Secret of such a name has a user's own
 * certificate.
 */
const isIssued: Matcher = (metadata) =>
  isCertificate(metadata) && metadata.annotations?.['cert-manager.io/certificate-name'] === metadata.name;
const isReleaseStop: Matcher = ({ name = '' }) => name.split('.')[0] === 'lockwarden-early-release-stopped';

const isFence: Matcher = (metadata) =>
  metadata.name?.startsWith(fencePolicyNamePrefix) === true && isComponent(metadata, 'fence');
const isGeneratedFence: Matcher = (metadata) =>
  isFence(metadata) && metadata.labels?.['lockwarden.dev/kept-by'] === 'lockwarden';

/** Also matches bindings with the policies' names, which an upgrade without pruning leaves. */
const isStandIn = named(...Object.entries(confiningBindingNames).flat());
const isAccountLimit = named('lockwarden-limits', 'lockwarden-release-only');
/** Matches the admission policies that keep the CRDs, and that warn of a change of the mode. */
const isSafeguard = named('lockwarden-keep-policies', 'lockwarden-keep-fences', 'lockwarden-mode');
/** Matches the RoleBindings that `suspend` writes. */
const isSuspension: Matcher = ({ name = '' }) => name.split('.')[0] === suspensionName;
/** A RoleBinding of any name suspends. If it were left, it would suspend the next installation. */
const bindsSuspensionRole = (binding: KubeObject): boolean =>
  textAt(binding, 'roleRef', 'name') === suspensionName;
/** Matches the objects of manifests/examples/on-call.yaml, which let people write every Lease. */
const isOnCall = named('lockwarden-on-call');
/** A tool such as Argo CD would bring such an object back, or fail without it. */
const isOfTool: Matcher = (metadata) => ownerOf({ metadata }) !== null;
const isRemovableOnCall: Matcher = (metadata) => isOnCall(metadata) && !isOfTool(metadata);
const isService = own('metrics', 'review');
const boundRoles = ['fences', 'fence-reader', 'read-api'];

const calls = [group(kube.webhookConfigurations, named(webhookConfigurationName))];
const standIn = [group(kube.admissionPolicyBindings, isStandIn)];

/** The cluster-wide objects. The permissions go before the admission policies that limit them. */
const clusterWide = [
  group(kube.clusterRoleBindings, own(...boundRoles), isRemovableOnCall),
  group(
    kube.clusterRoles,
    own(...boundRoles, 'failover', 'policies-view', 'policies-admin', 'review-reader'),
    isRemovableOnCall,
  ),
  group(resourceOf(flowControlApi, 'flowschemas'), own('leases', 'lookups', 'facts')),
  group(resourceOf(flowControlApi, 'prioritylevelconfigurations'), own()),
  group(kube.admissionPolicyBindings, isAccountLimit, isSafeguard, isRemovableOnCall),
  group(kube.admissionPolicies, isAccountLimit, isSafeguard, isStandIn, isRemovableOnCall),
];

const namespaced = [
  // Without these, replicas that still run can recreate nothing.
  group(kube.roleBindings, own(), isRemovableOnCall),
  group(kube.roles, own(), isRemovableOnCall),
  // The pods go before their Deployment, because a kubelet may keep to the grace period of a pod's first deletion. Without the
  // ServiceAccount, their ReplicaSet cannot replace them.
  group(kube.serviceAccounts, own()),
  group(kube.pods, isReplica),
  group(kube.deployments, own()),
  group(kube.replicaSets, isReplicaSet),
  group(resourceOf('v1', 'services'), isService),
  group(kube.endpoints, isService),
  group(kube.disruptionBudgets, own()),
  group(kube.networkPolicies, own()),
  group(resourceOf('v1', 'resourcequotas'), named('lockwarden-critical-pods')),
  group(resourceOf('monitoring.coreos.com/v1', 'servicemonitors'), own()),
  group(resourceOf('monitoring.coreos.com/v1', 'prometheusrules'), own()),
  group(resourceOf('cert-manager.io/v1', 'certificates'), isCertificate),
  group(resourceOf('cert-manager.io/v1', 'issuers'), own('selfsigned')),
  group(kube.secrets, named(caSecretName), isProgramSecret, isIssued),
  group(
    kube.configMaps,
    named(
      replicasConfigMapName,
      summaryConfigMapName,
      lockoutsConfigMapName,
      bypassesConfigMapName,
      caConfigMapName,
      enforcedConfigMapName,
      webhookCopyConfigMapName,
    ),
    named('lockwarden-dashboard', ...factShardNames),
    isReleaseStop,
  ),
  group(kube.leases, named(ownElectionLeaseName, canaryLeaseName, heartbeatLeaseName)),
  // A suspension ends last, because fences then reject again until the next step.
  { ...group(kube.roleBindings, isSuspension), hasByContent: bindsSuspensionRole },
  group(kube.roles, named(suspensionName)),
];

const fences = (test: Matcher) => [
  group(kube.admissionPolicyBindings, test),
  group(kube.admissionPolicies, test),
];

export const crds = group(
  crdResource,
  named(...Object.values(policyKinds).map((each) => crdPlace(each).name)),
);

/** The admission policies that match nothing, but keep API servers watching Leases. They are never deleted. */
export const anchors = group(kube.admissionPolicies, named(anchorName, fenceAnchorName));

/** The role for people on call, if another tool manages it. Only that tool can remove it for good. */
export const managedOnCallRole = group(kube.clusterRoles, (each) => isOnCall(each) && isOfTool(each));

/**
 * The fences that users have applied from the output of `lockwarden fence`. They work without lockwarden, and no later installation would
 * bring them back.
 */
export const handAppliedFences = group(
  kube.admissionPolicies,
  (each) => isFence(each) && !isGeneratedFence(each),
);

/** The steps of docs/reference/installation.md#uninstall-step-by-step. */
export function uninstallSteps(deletesPolicies: boolean): readonly UninstallStep[] {
  return [
    { title: 'Stop the calls', groups: calls },
    { title: 'Remove the stand-in', groups: standIn },
    { title: 'Delete the cluster-wide objects', groups: clusterWide },
    { title: 'Delete the replicas and their objects', groups: namespaced, isInNamespace: true },
    {
      title: 'Delete the admission policies of fences',
      groups: fences(deletesPolicies ? isFence : isGeneratedFence),
    },
    { title: 'Delete the CRDs, with all policies and fences', groups: deletesPolicies ? [crds] : [] },
  ];
}
