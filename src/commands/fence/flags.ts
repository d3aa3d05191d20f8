import { collectRepeatedFlag, type CliCommand } from '../cli/command.ts';

export function addFenceCommands(program: CliCommand): void {
  const fence = withFences(program.command('fence'))
    .description('Print admission policies that reject the writes of a leader that has lost its lock.')
    .enablePositionalOptions()
    .clusterFlags('in a pipe: ')
    .outputFlag('yaml', 'json')
    .addHelpText('after', fenceExamples)
    .runs(async () => (await import('./fence.ts')).runFenceCommand);

  fence
    .command('suggest')
    .description(
      'Suggest a fence from the writes or the permissions of a lock’s holder. The fence only warns.',
    )
    .lockArguments()
    .clusterFlags()
    .option('-n, --namespace <name>', 'the lock’s namespace; by default the context’s')
    .option('--audit-log <file>', 'an API server’s audit log with the writes; `-` is standard input')
    .addHelpText('after', suggestExamples)
    .runs(async () => (await import('./suggest.ts')).runFenceSuggestCommand);

  withFences(fence.command('prove'))
    .description('Check fences with a dry-run write as each candidate. Nothing is stored.')
    .clusterFlags()
    .option(
      '--server <url>',
      'an API server to check, may be repeated; by default the kubeconfig’s',
      collectRepeatedFlag,
      [],
    )
    .addHelpText('after', proveExamples)
    .runs(async () => (await import('./prove.ts')).runFenceProveCommand);
}

function withFences(command: CliCommand): CliCommand {
  return command
    .argument('<files...>', 'files or folders with LockFences, or `-` for standard input')
    .filenameFlag();
}

const fenceExamples = `
Examples:
  lockwarden fence fence.yaml | kubectl apply -f -   enforce a fence; needs no installation
  lockwarden fence suggest lease/my-operator -n team --audit-log audit.log
  lockwarden fence prove fence.yaml                  check it, with dry runs

In a pipe, the anchor is left out if the cluster has one, so that \`kubectl delete -f -\` keeps it. Name the same cluster as for kubectl.`;

const suggestExamples = `
Examples:
  lockwarden fence suggest lease/my-operator -n team > fence.yaml
  lockwarden fence suggest lease/my-operator -n team --audit-log audit.log > fence.yaml

Without a log, it suggests the custom resources that the holder’s ServiceAccount may write, and needs the permission to impersonate it.`;

const proveExamples = `
Example:
  lockwarden fence prove fence.yaml --server https://10.0.0.1:6443 --server https://10.0.0.2:6443

It needs the permission to impersonate the ServiceAccount and its pods, which the role admin of a namespace does not include.
The exit code is 0 if the holder may write and the others were rejected, else 3.`;
