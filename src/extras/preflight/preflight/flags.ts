import { collectRepeatedFlag, type CliCommand } from '../../../commands/cli/command.ts';

const preflightHelp = `
Examples:
  ssh control-plane cat audit.log | lockwarden preflight --audit-log - -o json | jq .conclusion
  Watch the cluster for a minute:
    lockwarden preflight
  One namespace for an hour; all columns:
    lockwarden preflight --for 1h -n team -o wide
  Past writes, with their users:
    lockwarden preflight --audit-log audit.log
  Write policies and tests to lockwarden-policies/:
    lockwarden preflight -o policies

Choose \`preflight\` to get recommended policies, and \`replay\` to try your own on an audit log. Nothing is written to the cluster.

Exit codes:
  0  none of the writes that it saw would be rejected
  1  nothing could be checked: no lock that lockwarden would check, no permission, no API server,
     or an unusable audit log
  2  wrong usage
  3  a write would be rejected`;

export function addPreflightCommand(program: CliCommand): void {
  program
    .command('preflight')
    .description(
      'Check a cluster before installing lockwarden: who would be rejected, and which policies fit.',
    )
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
