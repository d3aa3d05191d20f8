/** `lockwarden locks`: lists a cluster's locks with their holders, policies and problems. It stores nothing. */
import type { KubeClient } from '../../kube-client/client.ts';
import { withAdviceIfForbidden } from '../../kube-client/errors.ts';
import { contextNamespace } from '../../kube-client/login/kubeconfig.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import { findingCodes, needsAttention, type FindingCode } from '../../inspect/locks/finding-codes.ts';
import type { ObservedLockWrite } from '../../inspect/locks/seen-write.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { lockedOutLocksIn } from '../../inspect/cluster/checks/lockouts.ts';
import { readClusterSnapshot } from '../../inspect/cluster/reading/read-cluster.ts';
import { lockRowsOf } from '../../inspect/cluster/rows/lock-rows.ts';
import { withTrialsIfPermitted } from '../../inspect/cluster/reading/trials.ts';
import type { ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import { shownLimitsOf } from '../../inspect/cluster/snapshot/team-limits.ts';
import { WatchedCluster } from '../../inspect/cluster/reading/watched-cluster.ts';
import { lockListingOf, type LockListing } from './lock-listing.ts';
import { parseFlagChoiceList } from '../cli/choice.ts';
import { uselessFailOnError, requireNamespace } from '../cli/fail-on.ts';
import { exitCodeForFindings, type CommandIo } from '../cli/io.ts';
import { LocksPrinter, type LocksPrinterOptions } from './locks-table.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';

export interface LocksCommandOptions extends LocksPrinterOptions, KubeconfigFlags {
  /** The namespace to list: by default the context's, or else `default`. */
  readonly namespace?: string;
  /** The findings that give exit code 3, such as `expired,pod-gone`, or `any`. */
  readonly failOn?: string;
  readonly lockwardenNamespace: string;
}

/** LIMIT: how often `--watch` looks for changes. This is short enough to feel immediate. */
const tickMs = 1_000;
/** LIMIT: how often `--watch` reads lockwarden's own health. This is the duration of the heartbeat. */
const objectsEveryMs = 10_000;

/**
 * Lists the locks and, with `--watch`, their changes. Resolves to 3 if `--fail-on` finds something, else to 0.
 *
 * @throws KubeError if no kind of lock can be listed
 */
export async function runLocksCommand(options: LocksCommandOptions, io: CommandIo): Promise<number> {
  const codesOfAny = findingCodes.filter(needsAttention);
  const failOn = parseFlagChoiceList('--fail-on', options.failOn, ['any', ...findingCodes], codesOfAny);
  const flagged = parseNamespace(options.lockwardenNamespace);
  const config = kubeconfigOf(options);
  const namespace = options.allNamespaces
    ? null
    : parseNamespace(options.namespace ?? contextNamespace(config));
  const ownNamespace = await ownNamespaceOf(options, flagged);
  return withKubeClient(config, async (client) => {
    const scope = { client, clock: io.clock, namespace, ownNamespace };
    const read = await readClusterSnapshot(scope).catch((error: unknown) => {
      throw options.namespace === undefined
        ? withAdviceIfForbidden(error, ', or name your namespace with -n')
        : error;
    });
    const tried = await withTrialsIfPermitted(client, read.snapshot, namespace);
    const listing = lockListingOf(tried, namespace);
    if (failOn.length > 0 && !options.watch) await requireFailOnCanMatch(client, listing, failOn);
    const printer = new LocksPrinter({ ...options, isTried: listing.isTried }, io);
    printer.printAll(listing);
    if (hasFinding(listing, failOn)) return exitCodeForFindings;
    if (!options.watch) return 0;
    const wrote = (seen: ObservedLockWrite): void => read.loader.locks.wrote(seen);
    return follow(
      new WatchedCluster(scope, read, { objectsEveryMs, wrote }),
      printer,
      { failOn, namespace, team: tried.team },
      io,
    );
  });
}

async function requireFailOnCanMatch(
  client: KubeClient,
  { namespace, rows, state, limits, needWatch }: LockListing,
  failOn: readonly FindingCode[],
): Promise<void> {
  if (namespace !== null && rows.length === 0) await requireNamespace(client, namespace);
  if (state === 'NotInstalled' && limits.length === 0 && failOn.every((code) => needWatch.includes(code)))
    throw uselessFailOnError(`without lockwarden, only a watch shows ${failOn.join(' and ')}; add --watch`);
}

interface WatchQuestion {
  readonly failOn: readonly FindingCode[];
  readonly namespace: string | null;
  readonly team: ClusterSnapshot['team'];
}

async function follow(
  cluster: WatchedCluster,
  printer: LocksPrinter,
  { failOn, namespace, team }: WatchQuestion,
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
      const lockedOut = lockedOutLocksIn(snapshot, rows, namespace);
      printer.printLimits(shownLimitsOf(snapshot, team));
      printer.printChanges(rows);
      if (hasFinding({ rows, lockedOut }, failOn)) return exitCodeForFindings;
    }
  } finally {
    timer.abort();
    await cluster.stop();
  }
}

/**
 * Whether any lock has one of the findings. A lock that no candidate is able to take may have no object, and so no row; it counts as
 * `expired`.
 */
function hasFinding(
  { rows, lockedOut }: Pick<LockListing, 'rows' | 'lockedOut'>,
  codes: readonly FindingCode[],
): boolean {
  if (lockedOut.length > 0 && codes.includes('expired')) return true;
  return rows.some(({ findings }) => findings.some(({ code }) => codes.includes(code)));
}
