/** The flags and help of `lockwarden suspend` and `resume`. */
import type { CliCommand } from '../cli/command.ts';

const suspendHelp = `
Examples:
  lockwarden suspend --reason 'INC-42: failover hangs'
  lockwarden suspend -n shop --for 2h --reason 'INC-43: its policy rejects the new pods'

Within three seconds, lockwarden stops all rejections and early releases: in the whole cluster, or with -n in one team's namespace. This
works even if all replicas are down. Replicas that run record what they would have rejected. If you run the command again, it replaces the
reason and the end time.

Exit codes:
  0  dry runs show that nothing is rejected any more
  1  nothing was suspended
  2  wrong usage
  3  the suspension is stored, but something still rejects writes, or could not be checked`;

const resumeHelp = `
Examples:
  lockwarden resume
  lockwarden resume -n shop

Without -n, it ends the suspension of the whole cluster, and those of single namespaces stay.

Exit codes:
  0  an API server calls lockwarden, and a dry run gets the answer that the policies demand
  1  that could not be proven before the timeout
  2  wrong usage`;

const namespaceHelp =
  'a team’s namespace, for that alone; lockwarden’s own namespace means the whole cluster';

export function addSuspendCommands(program: CliCommand): void {
  program
    .command('suspend')
    .description('Stop all rejections and early releases, until `lockwarden resume`.')
    .clusterFlags()
    .ownNamespaceFlag(undefined, namespaceHelp)
    .requiredOption('--reason <text>', 'the reason, which is shown with your user name (required)')
    .option('--for <duration>', 'resume automatically after this time')
    .addHelpText('after', suspendHelp)
    .runs(async () => (await import('./suspend.ts')).runSuspendCommand);

  program
    .command('resume')
    .description('End a suspension, and wait until protection is proven again.')
    .clusterFlags()
    .ownNamespaceFlag(undefined, namespaceHelp)
    .option('--timeout <duration>', 'give up waiting after this time', '1m')
    .addHelpText('after', resumeHelp)
    .runs(async () => (await import('./resume.ts')).runResumeCommand);
}
