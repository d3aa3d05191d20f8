/** Decides what `suspend` and `resume` are for: the whole cluster, or the namespace of a team. */
import { readIfPermitted } from '../../inspect/cluster/reading/installation.ts';
import { requireOwnNamespace } from '../../inspect/cluster/reading/own-namespace.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import { omitNamespaceFromAdvice } from '../../text/print/advice.ts';
import type { CommandIo } from '../cli/io.ts';
import type { OwnNamespaceFlags } from '../cli/own-namespace.ts';
import { findSubject } from '../cli/subject.ts';

export interface SuspensionTarget {
  readonly ownNamespace: string;
  /** The team's namespace. Absent for the whole cluster. */
  readonly namespace?: string | undefined;
}

/**
 * Finds out whose namespace `named` is.
 * @throws KubeError, or LockwardenError if lockwarden is not installed where the user has said
 */
export async function findTarget(
  client: KubeClient,
  named: string,
  { findsOwnNamespace = false }: OwnNamespaceFlags,
  { env }: CommandIo,
): Promise<SuspensionTarget> {
  const { ownNamespace, namespace } = findsOwnNamespace
    ? { ownNamespace: named, namespace: null }
    : await findSubject(client, named, env['LOCKWARDEN_NAMESPACE']);
  await requireOwnNamespace(client, ownNamespace);
  if (namespace === null) return { ownNamespace };
  omitNamespaceFromAdvice();
  return { ownNamespace, namespace };
}

/**
 * Checks that the team's namespace exists. With a misspelt name, the command would seem to work, and change nothing for the team.
 * @throws KubeError, LockwardenError
 */
export async function requireTargetNamespace(
  client: KubeClient,
  { namespace }: SuspensionTarget,
): Promise<void> {
  if (namespace === undefined) return;
  const read = await readIfPermitted(client, { ...namespaces, name: namespace });
  if (read.kind === 'missing')
    throw usageError(
      `the namespace \`${namespace}\` does not exist, so nothing was changed; check the name after -n`,
    );
  if (read.kind === 'unread')
    throw new LockwardenError(
      'PermissionMissing',
      `nothing was changed, because you may not read whether the namespace \`${namespace}\` exists: ${read.why}`,
    );
}
