/** `lockwarden locks`: lists a cluster's locks with their holders, policies and problems. Read-only. */
import { contextNamespace } from '../../../api-server/kubeconfig.ts';
import { namespaceOf } from '../../../replica/config.ts';
import { findingCodes, isProblem, type FindingCode } from '../../history/finding-codes.ts';
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import { kubeconfigOf, withClient, type ClusterFlags } from '../../inspect/cluster/connect.ts';
import { isNamespaceMissing } from '../../inspect/cluster/read.ts';
import { choicesOf } from '../choice.ts';
import { exitFound, processIo, type Io } from '../io.ts';
import { ClusterView } from '../../inspect/cluster/cluster-view.ts';
import { LiveClusterView } from '../../inspect/cluster/live-cluster-view.ts';
import { LockListing } from '../../inspect/locks/lock-listing.ts';
import { LocksPrinter, type PrintOptions } from './table.ts';

export interface LocksOptions extends PrintOptions, ClusterFlags {
  /** By default the context's, or `default`. */
  readonly namespace?: string;
  /** Names of findings, separated by commas, or `any`. */
  readonly failOn?: string;
  /** lockwarden's own namespace, whose locks are not judged. */
  readonly lockwardenNamespace: string;
}

/** LIMIT: fast enough to feel immediate. */
const tickMs = 1_000;

/**
 * Prints the locks. Resolves to the exit code: 3 if `--fail-on` found something, 0 otherwise.
 *
 * @throws KubeError if no kind of lock can be listed
 */
export async function locks(options: LocksOptions, io: Io = processIo()): Promise<number> {
  const any = findingCodes.filter(isProblem);
  const failOn = choicesOf('--fail-on', options.failOn, ['any', ...findingCodes], any);
  const ownNamespace = namespaceOf(options.lockwardenNamespace);
  const config = kubeconfigOf(options);
  const namespace = options.allNamespaces ? null : namespaceOf(options.namespace ?? contextNamespace(config));
  return withClient(config, async (client) => {
    const view = new ClusterView({ client, clock: io.clock, namespace, ownNamespace });
    await view.load();
    await view.diagnose();
    const listing = new LockListing(view);
    await listing.refresh();
    const { installation, needWatch } = listing;
    const rows = listing.rows();
    const isMissing =
      rows.length === 0 && namespace !== null && (await isNamespaceMissing(client, namespace));
    const missing = isMissing ? [`the namespace ${namespace} does not exist: check its name`] : [];
    const printer = new LocksPrinter(options, io);
    printer.printAll({
      rows,
      installation,
      namespace,
      ownNamespace,
      needWatch,
      addOnPolicy: listing.addOnPolicy(rows),
      blindSpots: listing.blindSpots,
      caveats: [...missing, ...view.caveats, ...listing.caveats],
    });
    if (hasFinding(rows, failOn)) return exitFound;
    return options.watch ? await follow(view, listing, printer, failOn, io) : 0;
  });
}

/** Prints changes until the user interrupts it or `--fail-on` matches. Resolves to the exit code. */
async function follow(
  view: ClusterView,
  listing: LockListing,
  printer: LocksPrinter,
  failOn: readonly FindingCode[],
  io: Io,
): Promise<number> {
  const printCaveat = (caveat: string): void => printer.printCaveat(caveat);
  const live = new LiveClusterView(view, (seen) => view.locks.wrote(seen), printCaveat);
  const timer = new AbortController();
  const interrupted = io.interrupted().then(() => 'interrupted');
  try {
    for (;;) {
      const event = await Promise.race([io.sleep(tickMs, timer.signal), interrupted, live.watching]);
      if (event === 'interrupted') return 0;
      await live.refresh();
      await listing.refresh();
      [...live.caveats, ...listing.caveats].forEach(printCaveat);
      const rows = listing.rows();
      printer.printChanges(rows);
      if (hasFinding(rows, failOn)) return exitFound;
    }
  } finally {
    timer.abort();
    await live.stop();
  }
}

function hasFinding(rows: readonly LockRow[], codes: readonly FindingCode[]): boolean {
  return rows.some(({ findings }) => findings.some(({ code }) => codes.includes(code)));
}
