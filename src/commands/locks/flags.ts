import { Option } from 'commander';
import { findingCodes } from '../../inspect/locks/finding-codes.ts';
import { failOnFlag, type CliCommand } from '../cli/command.ts';

const locksHelp = `
Examples:
  In the context’s namespace:
    lockwarden locks
  In all namespaces, the oldest renewal first:
    lockwarden locks -A -o wide --sort-by age
  Go on to print each change:
    lockwarden locks -n team -w
  For scripts, exit with 3 if one is found:
    lockwarden locks -A --fail-on expired,pod-gone
  JSON lines, until the first finding:
    lockwarden locks -A -w --fail-on flapping -o json

Findings:
  expired          its lease has expired, and nobody has taken it, although its program still exists
  no-election      nobody takes it, and several pods seem to work without it
  no-candidate     its candidates run but do not try to take it, or they are rejected
  shared-identity  several processes renew it under one identity, so all of them lead
  two-locks        two revisions of its workload hold a lock each, so both lead
  two-workloads    two workloads want it, so one of them does no work
  pod-gone         its holder’s pod is gone, or has ended
  needs-policy     lockwarden will reject its program, unless you apply the policy that is shown
  stuck-rollout    a new pod does not become ready, and only the leader is ready
  restarts         its holder restarts again and again
  flapping         its holders keep losing it
  near-miss        its holder kept it, but one renewal came after most of the lease
  webhook          its leader loses it if another program’s webhook hangs
  clock-off        its holder’s clock is wrong
  durations        its durations cannot work, or leave it unprotected
  untimed          it is held without an expiry time
  unreadable       its record cannot be read
  own-namespace    it is another program’s, but excluded because it is in lockwarden’s namespace
  abandoned        it has no leader, and nobody is known to want it; this is no problem
  unguarded        it is excluded, so lockwarden does not check it

Nothing is stored in the cluster. Ages are measured by the API server’s clock. If you lack permissions, the command names them on standard
error, and shows the rest.

\`--fail-on any\` means every finding except abandoned and unguarded. Warnings about policies are not findings, so --fail-on ignores them.

Exit codes:
  0  the locks were listed, and --fail-on, if given, found nothing
  1  no lock can be listed
  2  wrong usage
  3  --fail-on found something`;

export function addLocksCommand(program: CliCommand): void {
  program
    .command('locks')
    .description('List the locks of a cluster with their holders, protection and problems.')
    .argumentHint('`lockwarden explain LOCK` shows one lock, and `lockwarden locks -n NAME` one namespace')
    .clusterFlags()
    .option('-n, --namespace <name>', 'list one namespace; by default the context’s')
    .option('-A, --all-namespaces', 'list all namespaces', false)
    .option('-w, --watch', 'after the list, print each lock that changes, until Ctrl-C', false)
    .addOption(
      new Option('--sort-by <key>', 'sort order')
        .choices(['name', 'age', 'lease', 'changes', 'findings'])
        .default('name'),
    )
    .addOption(failOnFlag('findings', ['any', ...findingCodes]))
    .outputFlag('table', 'wide', 'json', 'yaml', 'name')
    .lockwardenNamespaceFlag()
    .addHelpText('after', locksHelp)
    .runs(async () => (await import('./locks.ts')).runLocksCommand);
}
