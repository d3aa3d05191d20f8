import { Option } from 'commander';
import { enforcementActions } from '../../../core/reasons.ts';
import {
  collectRepeatedFlag,
  failOnFlag,
  allNamespacesFlag,
  type CliCommand,
} from '../../../commands/cli/command.ts';

const replayHelp = `
Examples:
  lockwarden replay audit*.log* -f my-policies/ -o wide
  kubectl get lockpolicies,clusterlockpolicies,namespaces -A -o yaml > now.yaml
  lockwarden replay audit.log -f now.yaml
  ssh control-plane cat audit.log | lockwarden replay - --fail-on Deny
  lockwarden replay audit.log --records | lockwarden review -o wide
  With the built-in settings:
    lockwarden replay audit.log

Choose \`replay\` to try your own policies on an audit log, and \`preflight\` to get recommended ones. Files may be given in any order. The
report counts unusable lines, and says which writes were skipped and why. No cluster is contacted.

Exit codes:
  0  the logs were read, and --fail-on, if given, found nothing
  1  a log cannot be read; or, with --fail-on, it has damaged events or no write to check
  2  wrong usage, or invalid policies
  3  --fail-on found something`;

export function addReplayCommand(program: CliCommand): void {
  const policies = new Option(
    '-f, --policies <path>',
    'policy file or folder, may be repeated; by default the built-in settings',
  );
  program
    .command('replay')
    .description('Check the writes in an audit log against policies: who would be rejected, and how often.')
    .argument('<files...>', 'audit logs of one or more API servers, plain or gzip; `-` is standard input')
    .addOption(policies.default([], 'none').argParser(collectRepeatedFlag))
    .option('-n, --namespace <name>', 'check one namespace; by default all')
    .addOption(allNamespacesFlag())
    .outputFlag('table', 'wide', 'json', 'yaml', 'csv')
    .option('--records', 'print the violations as log lines, for `lockwarden review`', false)
    .addOption(failOnFlag('enforcements', [...enforcementActions, 'any']))
    .lockwardenNamespaceFlag()
    .addHelpText('after', replayHelp)
    .runs(async () => (await import('./replay.ts')).runReplayCommand);
}
