/** Writes the RoleBindings that begin and end a suspension, and says what to do if that fails. */
import { readServerTimeMs } from '../../inspect/cluster/reading/installation.ts';
import { readStoredSuspensions } from '../../inspect/cluster/reading/suspensions.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError, nullOnErrorKind, nullOnKubeError } from '../../kube-client/errors.ts';
import type { RoleBinding } from '../../kube-client/objects.ts';
import { readOwnUsername } from '../../kube-client/own-user.ts';
import { create, get, remove, update } from '../../kube-client/requests.ts';
import { roleBindings, roles } from '../../kube-client/resources.ts';
import { formatRfc3339Seconds } from '../../text/print/words.ts';
import {
  suspensionPlace,
  suspensionRole,
  suspensionRoleBinding,
  suspensionsInForce,
  suspensionsStoredIn,
  type StoredSuspension,
} from '../../webhook/judge/suspension.ts';
import { scopeSuspendedBy } from '../../webhook/registration/suspension.ts';
import { isBlockedByOthers } from '../../webhook/replica/own-objects.ts';
import { describeLeftOverEntry, describeWayOut } from './leftovers.ts';
import type { SuspensionTarget } from './target.ts';

/**
 * Stores a suspension, and resolves to the one that is now in force. That is another if a RoleBinding with another name lasts longer.
 * @throws KubeError, LockwardenError
 */
export async function storeSuspension(
  client: KubeClient,
  target: SuspensionTarget,
  reason: string,
  forMs: number | null,
): Promise<StoredSuspension> {
  const { ownNamespace, namespace } = target;
  const [by, nowMs, earlier] = await Promise.all([
    readOwnUsername(client),
    readServerTimeMs(client),
    nullOnKubeError(readSuspensionsOf(client, target)),
  ]);
  // The stored time has whole seconds, so the end is rounded up.
  const until = forMs === null ? null : formatRfc3339Seconds(nowMs + forMs + 999);
  const wanted = suspensionRoleBinding(ownNamespace, { namespace, by, reason, until });
  const written = await writeBinding(client, target, wanted).catch(async (error: unknown) => {
    if (!(error instanceof KubeError)) throw error;
    const outcome = earlier?.length ? 'the earlier suspension stays as it is' : 'nothing was suspended';
    throw new KubeError(error.kind, await explainFailedSuspension(client, ownNamespace, error, outcome));
  });
  const others = (earlier ?? []).filter(({ binding }) => binding.metadata?.name !== wanted.metadata?.name);
  const inForce = suspensionsInForce([...suspensionsStoredIn(written), ...others]).get(namespace);
  if (inForce === undefined)
    throw new KubeError(
      'invalid',
      `nothing was suspended, because a mutating webhook or admission policy has changed the RoleBinding. ${wayAround}`,
    );
  return inForce;
}

async function readSuspensionsOf(
  client: KubeClient,
  { ownNamespace, namespace }: SuspensionTarget,
): Promise<readonly StoredSuspension[]> {
  const stored = await readStoredSuspensions(client, ownNamespace, namespace);
  return stored.filter(({ suspension }) => suspension.namespace === namespace);
}

/** Creates the RoleBinding, or replaces the one that has its name. */
async function writeBinding(
  client: KubeClient,
  { ownNamespace, namespace }: SuspensionTarget,
  wanted: RoleBinding,
): Promise<RoleBinding> {
  const place = suspensionPlace(ownNamespace, namespace);
  // The Role is missing only if lockwarden was installed without its manifests, so a failure must not stop the suspension.
  await nullOnKubeError(create(client, { ...roles, namespace: ownNamespace }, suspensionRole));
  const created = await create(client, place, wanted).catch(nullOnErrorKind('already-exists'));
  if (created !== null) return created;
  const { roleRef = wanted.roleRef } = (await nullOnKubeError(get(client, place))) ?? {};
  const hasSameRole = roleRef?.kind === wanted.roleRef?.kind && roleRef?.name === wanted.roleRef?.name;
  if (hasSameRole) return update(client, place, wanted);
  // The role of a RoleBinding cannot be changed.
  await remove(client, place);
  return create(client, place, wanted);
}

const wayAround =
  'Repair that, or exempt the RoleBindings in lockwarden’s namespace from it, and run the command again. If that cannot wait, turn lockwarden off in the whole cluster: see docs/emergency.md#delete-the-webhook-configuration';

/** Says what has become of the suspension, why, and what to do next. */
async function explainFailedSuspension(
  client: KubeClient,
  ownNamespace: string,
  error: KubeError,
  outcome: string,
): Promise<string> {
  const isUndecided = error.kind === 'timeout' || error.kind === 'server-error';
  if (isBlockedByOthers(error.message))
    return `${outcome}, because another webhook or an admission policy blocks the RoleBinding: ${error.message}. ${wayAround}`;
  if (isUndecided)
    return `it is not known whether the suspension was stored: ${error.message}. Run the command again. If it keeps failing, another webhook may hang. ${wayAround}`;
  if (error.kind === 'unreachable') return error.message;
  // A namespace that is being deleted forbids new objects.
  const leftOver =
    (await nullOnKubeError(describeWayOut(client))) ??
    (await nullOnKubeError(describeLeftOverEntry(client, ownNamespace)));
  if (error.kind === 'not-found') {
    const advice =
      leftOver === null
        ? '; if it runs in another, name that in the variable LOCKWARDEN_NAMESPACE'
        : `. ${leftOver}`;
    return `${outcome}, because lockwarden is not installed: the namespace \`${ownNamespace}\` does not exist${advice}`;
  }
  // A 403 that names no permission comes from an admission plug-in, such as that for quotas.
  const advice = leftOver ?? (error.kind === 'forbidden' && error.missing === null ? wayAround : null);
  return `${outcome}: ${describeDenial(error)}${advice === null ? '' : `. ${advice}`}`;
}

/** Words an error. If a permission is missing, it points to the role that has no more than these commands need. */
function describeDenial({ message, missing }: KubeError): string {
  if (missing === null) return message;
  return `${message} (for the on-call role, see docs/operations.md#a-role-for-suspend-and-resume)`;
}

/**
 * Takes the target out of every RoleBinding that suspends it, and resolves to whether there was one.
 * @throws KubeError
 */
export async function endSuspension(client: KubeClient, target: SuspensionTarget): Promise<boolean> {
  try {
    const bindings = new Set((await readSuspensionsOf(client, target)).map(({ binding }) => binding));
    for (const binding of bindings) await removeSubjects(client, target, binding);
    return bindings.size > 0;
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    if (isBlockedByOthers(error.message))
      throw new KubeError(
        error.kind,
        `nothing was resumed, because another webhook or an admission policy blocks the RoleBinding: ${error.message}. Ask an administrator to repair that, or to run the command`,
      );
    throw error.kind === 'forbidden'
      ? new KubeError('forbidden', `nothing was resumed: ${describeDenial(error)}`)
      : error;
  }
}

/** Deletes a RoleBinding, or only the target's subjects if it has others, such as those of further namespaces. */
async function removeSubjects(
  client: KubeClient,
  { ownNamespace, namespace }: SuspensionTarget,
  binding: RoleBinding,
): Promise<void> {
  const place = { ...roleBindings, namespace: ownNamespace, name: binding.metadata?.name ?? '' };
  const subjects = (binding.subjects ?? []).filter((subject) => {
    const scope = scopeSuspendedBy(binding, subject);
    return scope === null || scope.namespace !== namespace;
  });
  const write =
    subjects.length === 0 ? remove(client, place) : update(client, place, { ...binding, subjects });
  await write.catch(nullOnErrorKind('not-found'));
}
