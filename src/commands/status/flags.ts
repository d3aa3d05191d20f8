import type { CliCommand } from '../cli/command.ts';

const statusHelp = `
Examples:
  lockwarden status
  lockwarden status -n team                          whether the locks of one team are protected
  lockwarden status --wait --timeout 2m              after an installation or an upgrade
  lockwarden status --wait --enforcing               after the step from audit to enforcement
  lockwarden status -o json | jq .protected

If -n names another namespace than lockwarden’s, the locks there are shown. With --wait, --enforcing, -o json or -o yaml, it must name
lockwarden’s own.

A cluster is protected while the theft of a lock is rejected. This command stores nothing. The exit code is 0 if the API servers ask
lockwarden, also if that only audits or warns. It is 1 if one does not, if their clocks differ, if lockwarden is suspended, if a lock has
no leader because of lockwarden, if a failing task limits protection, or if --enforcing is not met. It is 2 for wrong usage.`;

export function addStatusCommand(program: CliCommand): void {
  program
    .command('status')
    .description('Show whether a cluster is protected, by which replicas, and what is wrong.')
    .clusterFlags()
    .ownNamespaceFlag()
    .option('-A, --all-namespaces', 'the whole cluster, even with -n; this is the default')
    .outputFlag('table', 'json', 'yaml')
    .option('--wait', 'wait until an API server asks lockwarden', false)
    .option('--enforcing', 'fail unless thefts are rejected; with --wait, wait for that', false)
    .option('--timeout <duration>', 'with --wait: give up after this time', '5m')
    .addHelpText('after', statusHelp)
    .runs(async () => (await import('./status.ts')).runStatusCommand);
}
