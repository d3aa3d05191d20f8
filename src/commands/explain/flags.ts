import type { CliCommand } from '../cli/command.ts';

const explainHelp = `
Examples:
  lockwarden explain lease/my-operator -n team
  lockwarden explain cm/legacy-lock -n team -o yaml
  Name the lock as lockwarden prints it:
    lockwarden explain lease/team/my-operator
  Also show the default settings and rules, and what holds during an outage:
    lockwarden explain lease/team/my-operator -o wide`;

export function addExplainCommand(program: CliCommand): void {
  program
    .command('explain')
    .description('Show the settings of a lock, their origin, and whether a takeover would pass now.')
    .lockArguments()
    .clusterFlags()
    .option('-n, --namespace <name>', 'the lock’s namespace; by default the context’s')
    .outputFlag('table', 'wide', 'json', 'yaml')
    .lockwardenNamespaceFlag()
    .addHelpText('after', explainHelp)
    .runs(async () => (await import('./explain.ts')).runExplainCommand);
}
