import { collectRepeatedFlag, type CliCommand } from '../cli/command.ts';

const preflightHelp = `
Examples:
  lockwarden preflight                            watch the cluster for a minute
  lockwarden preflight --for 1h -n team -o wide   one namespace for an hour; all columns
  lockwarden preflight --audit-log audit.log      past writes, with their users
  lockwarden preflight -o policies                write policies and tests to lockwarden-policies/
  ssh control-plane cat audit.log | lockwarden preflight --audit-log - -o json | jq .conclusion

Choose \`preflight\` to get recommended policies, and \`replay\` to try your own on an audit log.
Nothing is written to the cluster. The exit code is 0 if no observed write would be denied, 3 if one would be,
1 if nothing could be checked (no permission, no API server, an unusable audit log), 2 for wrong usage.`;

export function addPreflightCommand(program: CliCommand): void {
  program
    .command('preflight')
    .description('Check a cluster before installing lockwarden: who would be denied, which policy fits.')
    .clusterFlags()
    .option('-n, --namespace <name>', 'check one namespace; by default all')
    .option('-A, --all-namespaces', 'check all namespaces, even with -n', false)
    .option('--for <duration>', 'how long to watch; Ctrl-C ends it early', '1m')
    .option(
      '--audit-log <file>',
      'read an audit log (`-`: standard input) instead of a cluster; may be repeated',
      collectRepeatedFlag,
    )
    .outputFlag('table', 'wide', 'json', 'yaml', 'policies')
    .lockwardenNamespaceFlag('', ({ auditLog }) => auditLog === undefined)
    .addHelpText('after', preflightHelp)
    .runs(async () => (await import('./preflight.ts')).runPreflightCommand);
}
