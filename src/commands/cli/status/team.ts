/** `lockwarden status -n TEAM`, for a namespace that is not lockwarden's: a team wants to know whether its own locks are protected. */
import { parseNamespace } from '../../../replica/config.ts';
import { printable } from '../../../text/print/text.ts';
import { findOwnNamespace } from '../../inspect/cluster/own-namespace.ts';
import { readClusterSnapshot } from '../../inspect/cluster/read-cluster.ts';
import { isNamespaceMissing, type ClientAndNamespaces } from '../../inspect/cluster/read.ts';
import { lockListingOf } from '../../inspect/locks/lock-listing.ts';
import type { StatusReport } from '../../inspect/status/report.ts';
import { defaultLockwardenNamespace } from '../command.ts';
import type { CommandIo } from '../io.ts';
import { LocksPrinter } from '../shared/locks-table.ts';

type TeamScope = ClientAndNamespaces & { readonly namespace: string };

/**
 * The scope of a team, if `-n` names an ordinary namespace in which `report` has looked for lockwarden.
 * Null if the user may have meant an installation: a second one, or one whose name is mistyped.
 */
export async function detectTeamNamespaceScope(
  report: StatusReport,
  scope: ClientAndNamespaces,
  io: CommandIo,
): Promise<TeamScope | null> {
  const { state, installations, namespace } = report;
  if (state !== 'Elsewhere' || installations !== undefined) return null;
  // The variable and the default are needed because a tenant may lack the permission to find lockwarden's namespace.
  const found = io.env['LOCKWARDEN_NAMESPACE'] ?? (await findOwnNamespace(scope.client));
  const ownNamespace = parseNamespace(found ?? defaultLockwardenNamespace);
  if (ownNamespace === namespace || (await isNamespaceMissing(scope.client, namespace))) return null;
  return { ...scope, namespace, ownNamespace };
}

/** Prints the team's locks as `lockwarden locks` does. Resolves to the exit code of `status`, without the faults of other teams. */
export async function printTeamNamespaceStatus(scope: TeamScope, io: CommandIo): Promise<number> {
  const { namespace, ownNamespace } = scope;
  const listing = lockListingOf((await readClusterSnapshot(scope)).snapshot, namespace);
  const { rows, cause, lockedOut } = listing;
  if (rows.length === 0 && lockedOut.length === 0)
    io.stdout.write(`${printable(cause?.headline ?? cause?.why ?? `lockwarden runs in ${ownNamespace}.`)}\n`);
  new LocksPrinter({ output: 'table', sortBy: 'name', allNamespaces: false, watch: false }, io).printAll(
    listing,
  );
  io.stderr.write(`lockwarden: these are the locks of ${namespace}; for lockwarden itself, leave out -n\n`);
  return lockedOut.length > 0 || cause?.fails === 'always' ? 1 : 0;
}
