/** Makes sure that `status -n TEAM` has not been given a misspelt namespace. */
import { readIfPermitted } from '../../inspect/cluster/reading/installation.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import type { KubeError } from '../../kube-client/errors.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { LockwardenError, usageError } from '../../runtime/errors.ts';

/**
 * Checks that a team's namespace exists, if no lock was found in it. A check with a misspelt name would otherwise pass for ever.
 *
 * @param denial why its locks could not be listed, if so
 * @throws LockwardenError or KubeError
 */
export async function requireTeamNamespace(scope: ReadScope, denial: KubeError | null): Promise<void> {
  const name = scope.namespace ?? '';
  const read = await readIfPermitted(scope.client, { ...namespaces, name });
  if (read.kind === 'missing')
    throw usageError(
      `the namespace \`${name}\` does not exist; give a team’s, or leave out -n for lockwarden in \`${scope.ownNamespace}\``,
    );
  if (denial !== null) throw denial;
  if (read.kind === 'unread') {
    const why = `the namespace \`${name}\` shows no locks, and you may not read whether it exists; check the name after -n`;
    throw new LockwardenError('PermissionMissing', why);
  }
}
