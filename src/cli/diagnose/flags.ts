/** The arguments and flags of `lockwarden diagnose`. */
import { Option } from 'commander';
import { collected, type CliCommand } from '../command.ts';
import { readsCluster } from './sources.ts';

export function addDiagnose(program: CliCommand): void {
  const files = (flags: string, description: string): Option =>
    new Option(flags, `${description}; may be repeated`).default([], 'none').argParser(collected);
  program
    .command('diagnose')
    .description('Say why leaders lost their locks, and what to change.')
    .argument('[lock]', 'only this lock: lease/NAME, KIND/NAMESPACE/NAME, or a name')
    .clusterFlags()
    .option('-n, --namespace <name>', 'one namespace; by default the context’s, or all that files mention')
    .option('-A, --all-namespaces', 'all namespaces', false)
    .option('--since <duration>', 'only newer incidents: 30m, 12h, 7d; by default 24h, or all in files')
    .addOption(files('--log <file>', 'a log of lockwarden or of a candidate (`-`: standard input)'))
    .addOption(files('--audit-log <file>', 'an audit log of an API server'))
    .outputFlag('text', 'json', 'yaml')
    .lockwardenNamespaceFlag('', (given) => readsCluster(given))
    .addHelpText('after', examples)
    .runs(async () => (await import('./diagnose.ts')).diagnose);
}

const examples = `
Examples:
  lockwarden diagnose -n team                        why did the operator restart last night?
  lockwarden diagnose -A --since 7d -o json
  lockwarden diagnose lease/orders --log orders-0.log --log orders-1.log
  lockwarden diagnose --audit-log audit.log

It only reads, and also works where lockwarden is not installed. With files, it reads a cluster only if --kubeconfig or --context
names one. The exit code is 0 if the evidence was read, 1 if it could not be, and 2 for wrong usage.`;
