import type { CliCommand } from '../cli/command.ts';

const suspendHelp = `
Examples:
  lockwarden suspend --reason 'INC-42: failover hangs'
  lockwarden suspend --reason 'restore of etcd' --for 2h

Within three seconds, lockwarden stops all rejections and early releases, also if all replicas are down. Running replicas record what they would have
rejected. A second call replaces the reason and the end. The exit code is 0 if dry runs show that nothing rejects any more, 3 if lockwarden
is suspended but something still rejects or could not be checked, 1 if it is not suspended, 2 for wrong usage.`;

const resumeHelp = `
Examples:
  lockwarden resume

The exit code is 0 once an API server calls lockwarden and a dry run gets the answer that the policies demand, 1 if that is not proven in time,
2 for wrong usage.`;

export function addSuspendCommands(program: CliCommand): void {
  program
    .command('suspend')
    .description('Stop all rejections and early releases, until `lockwarden resume`.')
    .clusterFlags()
    .ownNamespaceFlag()
    .requiredOption('--reason <text>', 'the reason, which is shown with your user name (required)')
    .option('--for <duration>', 'resume automatically after this time')
    .addHelpText('after', suspendHelp)
    .runs(async () => (await import('./suspend.ts')).runSuspendCommand);

  program
    .command('resume')
    .description('End a suspension, and wait until protection is proven again.')
    .clusterFlags()
    .ownNamespaceFlag()
    .option('--timeout <duration>', 'give up waiting after this time', '1m')
    .addHelpText('after', resumeHelp)
    .runs(async () => (await import('./resume.ts')).runResumeCommand);
}
