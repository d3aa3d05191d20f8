import type { CliCommand } from '../cli/command.ts';

const statusHelp = `
Examples:
  lockwarden status
  lockwarden status -o json | jq .protected
  Whether the locks of one team are protected:
    lockwarden status -n team --enforcing
  After an installation or an upgrade:
    lockwarden status --wait --timeout 2m
  After the step from audit to enforcement:
    lockwarden status --wait --enforcing

A cluster is protected while thefts of locks are rejected. This command stores nothing.

--enforcing checks that the installation and the policies reject thefts, and that the stand-in is not lost or damaged. It also passes if a
lock is only partly protected because of its holder, such as one whose pod is not known. A theft in two steps can take that lock.
\`.protected\` in JSON is then false.

If -n names a team’s namespace, the answer, --enforcing and --wait are about the locks there. If you may not read lockwarden’s own
objects, the command tries an early takeover of each lock as a dry run, and --enforcing checks only that.

Exit codes:
  0  the API servers call lockwarden, even if it only records violations or warns
  1  one of these:
     - an API server does not call lockwarden, or that cannot be proven
     - lockwarden is not installed, is turned off or is suspended
     - its namespace is deleted, or is being deleted
     - it keeps a lock without a leader
     - another writer empties its webhook configuration
     - policies were deleted with their CRDs
     - a replica cannot see the locks, pods or policies, or cannot share its facts
     - the API server rejects the replicas’ tokens
     - the API servers’ clocks differ
     - a request of this command fails
     - --wait times out, or --enforcing is not met
  2  wrong usage, or the namespace after -n does not exist`;

export function addStatusCommand(program: CliCommand): void {
  program
    .command('status')
    .description('Show whether a cluster is protected, by which replicas, and what is wrong.')
    .clusterFlags()
    .ownNamespaceFlag(undefined, 'a team’s namespace, to show its locks; or lockwarden’s own')
    .option('-A, --all-namespaces', 'the whole cluster, even with -n; this is the default')
    .outputFlag('table', 'json', 'yaml')
    .option('--wait', 'wait until an API server calls lockwarden', false)
    .option('--enforcing', 'fail unless early takeovers are rejected; with --wait, wait for that', false)
    .option('--timeout <duration>', 'with --wait: give up after this time', '5m')
    .addHelpText('after', statusHelp)
    .runs(async () => (await import('./status.ts')).runStatusCommand);
}
