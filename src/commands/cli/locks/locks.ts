/** `lockwarden locks`: lists a cluster's locks with their holders, policies and problems. Read-only. */
import { contextNamespace } from '../../../api-server/login/kubeconfig.ts';
import { parseNamespace } from '../../../replica/config.ts';
import { findingCodes, findingNeedsAttention, type FindingCode } from '../../history/finding-codes.ts';
import type { ObservedLockWrite } from '../../history/seen-write.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/connect.ts';
import { locksWithRejectedCandidatesIn } from '../../inspect/cluster/lockouts.ts';
import { readClusterSnapshot } from '../../inspect/cluster/read-cluster.ts';
import { lockRowsOf } from '../../inspect/cluster/rows/lock-rows.ts';
import { unreadDataOfSnapshot } from '../../inspect/cluster/snapshot.ts';
import { WatchedCluster } from '../../inspect/cluster/watched-cluster.ts';
import { lockListingOf, type LockListing } from '../../inspect/locks/lock-listing.ts';
import { parseFlagChoiceList } from '../choice.ts';
import { exitCodeForFindings, processIo, type CommandIo } from '../io.ts';
import { LocksPrinter, type LocksPrinterOptions } from '../shared/locks-table.ts';

export interface LocksCommandOptions extends LocksPrinterOptions, KubeconfigFlags {
  /** The namespace to list. By default that of the kubeconfig's context, or `default`. */
  readonly namespace?: string;
  /** Names of findings, separated by commas, or `any`. */
  readonly failOn?: string;
  /** lockwarden's own namespace, whose locks are not checked. */
  readonly lockwardenNamespace: string;
}

/** LIMIT: `--watch` looks for changed rows this often, which feels immediate. */
const tickMs = 1_000;
/** LIMIT: `--watch` reads lockwarden's own objects again as often as replicas prove that the API server calls them. */
const objectsEveryMs = 10_000;

/**
 * Prints the locks. Resolves to the exit code: 3 if `--fail-on` found something, 0 otherwise.
 *
 * @throws KubeError if no kind of lock can be listed
 */
export async function runLocksCommand(
  options: LocksCommandOptions,
  io: CommandIo = processIo(),
): Promise<number> {
  const any = findingCodes.filter(findingNeedsAttention);
  const failOn = parseFlagChoiceList('--fail-on', options.failOn, ['any', ...findingCodes], any);
  const ownNamespace = parseNamespace(options.lockwardenNamespace);
  const config = kubeconfigOf(options);
  const namespace = options.allNamespaces
    ? null
    : parseNamespace(options.namespace ?? contextNamespace(config));
  return withKubeClient(config, async (client) => {
    const scope = { client, clock: io.clock, namespace, ownNamespace };
    const read = await readClusterSnapshot(scope);
    const listing = lockListingOf(read.snapshot, namespace);
    const printer = new LocksPrinter(options, io);
    printer.printAll(listing);
    if (hasFinding(listing, failOn)) return exitCodeForFindings;
    if (!options.watch) return 0;
    const wrote = (seen: ObservedLockWrite): void => read.loader.locks.wrote(seen);
    return follow(
      new WatchedCluster(scope, read, { objectsEveryMs, wrote }),
      printer,
      { failOn, namespace },
      io,
    );
  });
}

/** Prints changes until the user interrupts it or `--fail-on` matches. Resolves to the exit code. */
async function follow(
  cluster: WatchedCluster,
  printer: LocksPrinter,
  { failOn, namespace }: { readonly failOn: readonly FindingCode[]; readonly namespace: string | null },
  io: CommandIo,
): Promise<number> {
  const timer = new AbortController();
  const interrupted = io.interrupted().then(() => 'interrupted');
  try {
    for (;;) {
      const event = await Promise.race([io.sleep(tickMs, timer.signal), interrupted, cluster.failed]);
      if (event === 'interrupted') return 0;
      const snapshot = await cluster.next();
      const rows = lockRowsOf(snapshot);
      const lockedOut = locksWithRejectedCandidatesIn(snapshot, rows, namespace);
      printer.printLimits(unreadDataOfSnapshot(snapshot));
      printer.printChanges(rows);
      if (hasFinding({ rows, lockedOut }, failOn)) return exitCodeForFindings;
    }
  } finally {
    timer.abort();
    await cluster.stop();
  }
}

/**
 * Whether a lock has a finding of `--fail-on`. A lock that nobody can take may not exist, and so has no row.
 * It counts as `expired`, the finding for a lock that nobody has taken.
 */
function hasFinding(
  { rows, lockedOut }: Pick<LockListing, 'rows' | 'lockedOut'>,
  codes: readonly FindingCode[],
): boolean {
  if (lockedOut.length > 0 && codes.includes('expired')) return true;
  return rows.some(({ findings }) => findings.some(({ code }) => codes.includes(code)));
}
