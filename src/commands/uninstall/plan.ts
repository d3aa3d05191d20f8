/** Reads what `lockwarden uninstall` would delete and keep. It changes nothing. */
import type { KubeClient } from '../../kube-client/client.ts';
import { ownerOf, type Owner } from '../../kube-client/owner.ts';
import { get } from '../../kube-client/requests.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { apiGroup } from '../../policy/api.ts';
import { groupOf } from '../cli/access.ts';
import { policyKinds } from '../cli/crds.ts';
import { findOutdatedStatuses, type OutdatedStatus } from './conditions.ts';
import { findGroup, findStep, type FoundObject } from './find.ts';
import { ownLabelsOf, reasonToKeep } from './namespace.ts';
import {
  anchors,
  crds,
  handAppliedFences,
  managedOnCallRole,
  uninstallSteps,
  type UninstallStep,
} from './parts.ts';

interface PlannedStep extends UninstallStep {
  readonly objects: readonly FoundObject[];
}

export interface PlannedNamespace {
  readonly name: string;
  /** Why the namespace is kept. Null if it is deleted. */
  readonly keptBecause: string | null;
  /** The keys of the labels that it loses if it is kept. */
  readonly labels: readonly string[];
  readonly hasPodSecurity: boolean;
}

export interface UninstallPlan {
  readonly steps: readonly PlannedStep[];
  /** The namespaces that have labels or objects of lockwarden. */
  readonly namespaces: readonly PlannedNamespace[];
  readonly deletesPolicies: boolean;
  /** The users' policies and LockFences, such as `LockPolicy team/orders`. */
  readonly policies: readonly string[];
  /** The policies and fences that stay, and whose conditions must be corrected. */
  readonly outdated: readonly OutdatedStatus[];
  /** The tool that manages the role for people on call, which therefore stays. */
  readonly onCallOwner: Owner | null;
  readonly handAppliedFences: readonly string[];
  readonly anchors: readonly string[];
  readonly hasCrds: boolean;
}

/**
 * Lists what each step would delete, and decides which of the namespaces `names` to keep.
 * @throws KubeError
 */
export async function readPlan(
  client: KubeClient,
  names: readonly string[],
  deletesPolicies: boolean,
): Promise<UninstallPlan> {
  const steps: PlannedStep[] = [];
  for (const step of uninstallSteps(deletesPolicies))
    steps.push({ ...step, objects: await findStep(client, step, names) });
  const planned = await Promise.all(names.map((name) => planNamespace(client, name, steps, deletesPolicies)));
  const [onCallRole = null] = await findGroup(client, managedOnCallRole);
  return {
    steps,
    namespaces: planned.filter((each) => each !== null),
    deletesPolicies,
    policies: await findPolicies(client),
    outdated: deletesPolicies ? [] : await findOutdatedStatuses(client),
    onCallOwner: ownerOf(onCallRole),
    handAppliedFences: (await findGroup(client, handAppliedFences)).map(({ name }) => name),
    anchors: (await findGroup(client, anchors)).map(({ name }) => name),
    hasCrds: (await findGroup(client, crds)).length > 0,
  };
}

export function isEmptyPlan({ steps, namespaces, outdated }: UninstallPlan): boolean {
  return namespaces.length + outdated.length === 0 && steps.every(({ objects }) => objects.length === 0);
}

async function planNamespace(
  client: KubeClient,
  name: string,
  steps: readonly PlannedStep[],
  deletesPolicies: boolean,
): Promise<PlannedNamespace | null> {
  const namespace = await get(client, { ...namespaces, name });
  if (namespace === null) return null;
  const labels = ownLabelsOf(namespace);
  const { groups = [], objects = [] } = steps.find((each) => each.isInNamespace) ?? {};
  if (labels.length === 0 && !objects.some((each) => each.namespace === name)) return null;
  // This matches the step's groups as well as its listed objects, because a replica may have created one since.
  const isDeleted = ({ apiVersion, plural, metadata }: FoundObject): boolean =>
    (deletesPolicies && groupOf(apiVersion) === apiGroup) ||
    objects.some(
      (each) => each.namespace === name && each.plural === plural && each.name === metadata.name,
    ) ||
    groups.some(
      ({ resource, has }) =>
        resource.plural === plural && groupOf(resource.apiVersion) === groupOf(apiVersion) && has(metadata),
    );
  const hasPodSecurity = namespace.metadata?.labels?.['pod-security.kubernetes.io/enforce'] !== undefined;
  return { name, labels, hasPodSecurity, keptBecause: await reasonToKeep(client, namespace, isDeleted) };
}

async function findPolicies(client: KubeClient): Promise<readonly string[]> {
  const lists = Object.entries(policyKinds).map(async ([kind, resource]) =>
    (await findGroup(client, { resource, has: () => true })).map(
      ({ namespace, name }) => `${kind} ${namespace ? `${namespace}/` : ''}${name}`,
    ),
  );
  return (await Promise.all(lists)).flat().sort();
}
