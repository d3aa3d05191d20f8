import { allNamespacesFlag, type CliCommand } from '../../commands/cli/command.ts';

const uiHelp = `
Examples:
  lockwarden ui
  lockwarden ui -n team --port 8080
  If you may not read lockwarden’s logs:
    lockwarden ui -n team --live --service-account reader

It uses your permissions, installs nothing and writes nothing. Only you can open the page: its address contains a secret key.

Exit codes:
  0  you ended it with Ctrl-C
  1  no locks can be watched
  2  wrong usage`;

export function addUiCommand(program: CliCommand): void {
  program
    .command('ui')
    .clusterFlags()
    .description('Show all locks on a live page: holders, handovers, gaps and rejections.')
    .argument('[files...]', 'log files to read instead of the logs of lockwarden’s pods')
    .option('-n, --namespace <name>', 'show one namespace; by default all')
    .addOption(allNamespacesFlag())
    .option('--port <port>', 'port on 127.0.0.1; by default any free one', '0')
    .lockwardenNamespaceFlag()
    .addHelpText('after', uiHelp)
    .runs(async () => (await import('./ui.ts')).runUiCommand);
}
