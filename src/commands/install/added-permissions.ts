/**
 * Says which permissions a run is about to add to lockwarden's account. It compares the roles themselves, so it needs to know neither the
 * former components nor an administrator's edits.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import type { Role, RoleBinding } from '../../kube-client/objects.ts';
import { get } from '../../kube-client/requests.ts';
import { joinWords } from '../../text/print/words.ts';
import type { Installed } from './installed.ts';
import type { Placed } from './places.ts';

type Rule = NonNullable<Role['rules']>[number];

/** One verb on one resource. */
interface Permission {
  readonly verb: string;
  readonly group: string;
  readonly resource: string;
  /** Null means all objects of the resource. */
  readonly name: string | null;
  /** Null means the whole cluster. */
  readonly namespace: string | null;
}

/**
 * Lists the permissions that `applied` would add. A missing role counts only if the components are lost: otherwise it comes back as it
 * was, or the user has asked for it.
 *
 * @throws KubeError
 */
export async function describeAddedPermissions(
  client: KubeClient,
  applied: readonly Placed[],
  { lost }: Installed,
): Promise<readonly string[]> {
  const added: Permission[] = [];
  for (const { object, place } of rolesOfAccount(applied)) {
    const stored: Role | null = await get(client, place);
    if (stored !== null || lost.components) added.push(...addedTo(stored, object));
  }
  if (added.length === 0) return [];
  return [
    'Warning: this run is about to add these permissions to lockwarden’s account:',
    ...describePermissions(added).map((line) => `  ${line}`),
  ];
}

function rolesOfAccount(applied: readonly Placed[]): readonly Placed[] {
  const bound = applied
    .map(({ object }): RoleBinding => object)
    .filter(({ subjects = [] }) => subjects.some(({ name }) => name === 'lockwarden'))
    .flatMap(({ roleRef }) => roleRef ?? []);
  return applied.filter(({ object }) =>
    bound.some(({ kind, name }) => kind === object.kind && name === object.metadata?.name),
  );
}

function addedTo(stored: Role | null, wanted: Role): readonly Permission[] {
  const namespace = wanted.metadata?.namespace ?? null;
  return (wanted.rules ?? [])
    .flatMap((rule) => permissionsIn(rule, namespace))
    .filter((permission) => !(stored?.rules ?? []).some((rule) => allows(rule, permission)));
}

function permissionsIn(rule: Rule, namespace: string | null): readonly Permission[] {
  const { apiGroups = [], resources = [], resourceNames = [null], verbs = [] } = rule;
  return apiGroups
    .flatMap((group) => resources.map((resource) => ({ group, resource })))
    .flatMap((target) => resourceNames.map((name) => ({ ...target, name })))
    .flatMap((target) => verbs.map((verb) => ({ ...target, verb, namespace })));
}

function allows(rule: Rule, { verb, group, resource, name }: Permission): boolean {
  const { apiGroups = [], resources = [], resourceNames = [], verbs = [] } = rule;
  const has = (list: readonly string[], item: string): boolean => list.includes(item) || list.includes('*');
  const hasName = resourceNames.length === 0 || (name !== null && resourceNames.includes(name));
  return has(verbs, verb) && has(apiGroups, group) && has(resources, resource) && hasName;
}

/** One line for each target, such as `list and watch on configmaps in the whole cluster`. */
function describePermissions(permissions: readonly Permission[]): readonly string[] {
  return [...Map.groupBy(permissions, describeTarget)].map(
    ([target, some]) => `${joinWords(some.map(({ verb }) => verb))} on ${target}`,
  );
}

function describeTarget({ group, resource, name, namespace }: Permission): string {
  const kind = group === '' ? resource : `${resource}.${group}`;
  const objects = name === null ? kind : `${kind} named ${name}`;
  return `${objects} in ${namespace === null ? 'the whole cluster' : `the namespace ${namespace}`}`;
}
