/** Reads the policies of a cluster, and the labels of namespaces, by which policies select locks. */
import { namespaces } from '../../../kube-client/resources.ts';
import { get } from '../../../kube-client/requests.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import {
  KubeError,
  nullOnErrorKind,
  nullOnKubeError,
  resultOrKubeError,
} from '../../../kube-client/errors.ts';
import { listPages } from '../../../kube-client/list.ts';
import type { KubeObject } from '../../../kube-client/objects.ts';
import { ownerOf, ownerOfLabel, type Owner } from '../../../kube-client/owner.ts';
import { labelsOf, type WatchedObject } from '../../../kube-client/resource.ts';
import { parseTimestampMs } from '../../../core/locks/recorded-time.ts';
import { enforcementFlagOf, isLeasesOnly } from '../../../webhook/registration/webhook-configuration.ts';
import { systemClock } from '../../../runtime/clock.ts';
import { withoutExpiredMarks } from '../../../webhook/policies/test-marks.ts';
import { policyResources, type LockPolicyObject } from '../../../policy/api.ts';
import { enforcementLabel } from '../../../policy/built-in.ts';
import { describePolicy, type PolicyRef } from '../../../policy/policy-ref.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { generationOf, readPolicyObject } from '../../../policy/stored-object.ts';
import { checksSinceOf } from '../../../policy/checks.ts';
import { describeUnreadData } from '../snapshot/limits.ts';
import {
  isLabelApplied,
  sourceOfAppliedLabel,
  sourceOfLabelBeside,
  type LabelSource,
} from '../snapshot/mode-source.ts';
import { forEachListed, type ReadScope } from './read.ts';
import { readWebhookConfiguration } from './read-webhook.ts';
import { foundOrNull, toObjectRead } from '../snapshot/object-read.ts';
import {
  policiesUnreadMessage,
  realPoliciesIn,
  type LoadedPolicies,
  type ReportedPolicyStatus,
} from '../snapshot/loaded-policies.ts';
import { deploymentPlace } from './installation.ts';

const policyKinds = ['LockPolicy', 'ClusterLockPolicy'] as const;

interface PolicyScope extends Omit<ReadScope, 'clock'>, Partial<Pick<ReadScope, 'clock'>> {
  /** Finds out whether the component leases-only is installed, for a user who may not read the webhook configuration. */
  readonly readLeasesOnly?: (() => Promise<boolean>) | undefined;
}

/**
 * Reads the policies and the labels of namespaces, and collects failed requests in `errors`. With `isOfOneNamespace`, no permission to list
 * namespaces is needed.
 */
export async function loadPolicies(
  { client, namespace, ownNamespace, clock = systemClock(), readLeasesOnly }: PolicyScope,
  { isOfOneNamespace = false } = {},
): Promise<LoadedPolicies> {
  // The webhook configuration records the replicas' `--enforcement`, which is the default of policies, and shows their `--leases-only`.
  const configuration = toObjectRead(await resultOrKubeError(readWebhookConfiguration(client, ownNamespace)));
  const stored = foundOrNull(configuration);
  const leasesOnly =
    configuration.kind === 'unread' && readLeasesOnly ? await readLeasesOnly() : isLeasesOnly(stored);
  const store = new PolicyStore(ownNamespace, enforcementFlagOf(stored), { isLeasesOnly: leasesOnly });
  const statuses: ReportedPolicyStatus[] = [];
  const tool = ownerOf(stored);
  /** lockwarden's own namespace, if it has the enforcement label. */
  let labelled = null as KubeObject | null;
  const putNamespace = (name: string, object: KubeObject): void => {
    const labels = labelsOf(object);
    store.putNamespace(name, withoutExpiredMarks(labels, clock.wallMs()));
    if (name === ownNamespace && enforcementLabel in labels) labelled = object;
  };
  const readLabels = async (name: string): Promise<void> => {
    const object = await get(client, { ...namespaces, name });
    if (object !== null) putNamespace(name, object);
  };
  const all = { ...namespaces, metadataOnly: true };
  const unserved = new Set<PolicyRef['kind']>();
  const reads = [
    ...policyKinds.map(async (kind) => {
      if ((await listPolicies(client, kind, namespace, store, statuses)) === null) unserved.add(kind);
    }),
    // A label of lockwarden's own namespace sets the default enforcement.
    ...(isOfOneNamespace && namespace !== null
      ? [namespace, ownNamespace].map(readLabels)
      : [forEachListed(client, all, ({ name, object }) => putNamespace(name, object))]),
  ];
  const answers = await Promise.all(reads.map(resultOrKubeError));
  const results = [configuration.kind === 'unread' && configuration.failure, ...answers];
  const ofLockPolicies = answers[policyKinds.indexOf('LockPolicy')];
  const defaultOwner = labelled === null ? tool : ownerOfLabel(labelled, enforcementLabel);
  const labelSource =
    labelled === null || defaultOwner !== null ? null : await readLabelSource(client, labelled, tool);
  const real = new Set(realPoliciesIn(store).map(({ ref }) => describePolicy(ref)));
  return {
    store,
    statuses: statuses.filter(({ policy }) => real.has(policy)),
    unservedKinds: policyKinds.filter((kind) => unserved.has(kind)),
    defaultOwner,
    labelSource,
    enforcementFlag: enforcementFlagOf(stored),
    mayBeLeasesOnly: configuration.kind === 'unread',
    lockPoliciesError: ofLockPolicies instanceof KubeError ? ofLockPolicies : undefined,
    errors: results.filter((each) => each instanceof KubeError),
  };
}

/**
 * Reads where a label comes from that no tool has set. Only advice depends on that, so a failed request gives the advice that fits all
 * manifests.
 *
 * @param tool the tool that manages lockwarden's other objects
 */
async function readLabelSource(
  client: KubeClient,
  namespace: KubeObject,
  tool: Owner | null,
): Promise<LabelSource> {
  if (tool !== null) return sourceOfLabelBeside(tool, namespace);
  if (!isLabelApplied(namespace)) return { kind: 'cluster' };
  const place = deploymentPlace(namespace.metadata?.name ?? '');
  return sourceOfAppliedLabel(await nullOnKubeError(get(client, place)));
}

/**
 * Returns the policies unless a request for them has failed. A result based on only some policies would be wrong, and the user can try
 * again.
 *
 * @throws KubeError for any failure other than an RBAC denial
 */
export function requirePolicies(policies: LoadedPolicies): LoadedPolicies {
  const failure = policies.errors.find(({ kind }) => kind !== 'forbidden');
  if (failure !== undefined) throw failure;
  return policies;
}

/**
 * Reads the policies, with a warning in `caveats` for each denied read of policies or namespaces.
 *
 * @throws KubeError for other failures
 */
export async function readPolicies(
  client: KubeClient,
  namespace: string | null,
  ownNamespace: string,
  readLeasesOnly?: PolicyScope['readLeasesOnly'],
): Promise<Omit<LoadedPolicies, 'errors'> & { readonly caveats: readonly string[] }> {
  const loaded = await loadPolicies({ client, namespace, ownNamespace, readLeasesOnly });
  const { errors, ...policies } = requirePolicies(loaded);
  return {
    ...policies,
    caveats: errors.map((error) => describeUnreadData({ consequence: policiesUnreadMessage, error })),
  };
}

/** Lists the policies of one kind into `store` and `statuses`. Resolves to null if the kind's CRD is missing. */
function listPolicies(
  client: KubeClient,
  kind: PolicyRef['kind'],
  namespace: string | null,
  store: PolicyStore,
  statuses: ReportedPolicyStatus[],
): Promise<unknown> {
  const put = (policy: WatchedObject<LockPolicyObject>): void => {
    const ref = { kind, namespace: policy.namespace, name: policy.name };
    const { inForce } = store.put(readPolicyObject(ref, policy.object));
    const created = policy.object.metadata?.creationTimestamp;
    const changed = inForce?.generation === 1 ? created : inForce && checksSinceOf(inForce, policy.object);
    statuses.push({
      policy: describePolicy(ref),
      owner: ownerOf(policy.object, ['spec']),
      generation: generationOf(policy.object),
      createdMs: parseTimestampMs(created ?? ''),
      changedMs: parseTimestampMs(changed ?? '') ?? Infinity,
      conditions: policy.object.status?.conditions ?? [],
      releaseDeniedIn: policy.object.status?.releaseDeniedIn ?? [],
    });
  };
  const resource = { ...policyResources[kind], namespace: kind === 'LockPolicy' ? namespace : null };
  return listPages(client, resource, (page) => page.forEach(put)).catch(nullOnErrorKind('not-found'));
}
