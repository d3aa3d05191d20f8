import { collectRepeatedFlag, type CliCommand } from '../../../commands/cli/command.ts';

export function addFenceCommands(program: CliCommand): void {
  const fence = withFences(program.command('fence'))
    .description('Print admission policies that reject the writes of a leader that has lost its lock.')
    .enablePositionalOptions()
    .clusterFlags()
    .outputFlag('yaml', 'json')
    .addHelpText('after', fenceExamples)
    .runs(async () => (await import('./fence.ts')).runFenceCommand);

  fence
    .command('suggest')
    .description(
      'Suggest a fence from the writes or the permissions of a lock’s holder. The fence only warns.',
    )
    .lockArguments('lease/NAME, also lease/NAMESPACE/NAME')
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
  lockwarden fence suggest lease/my-operator -n team --audit-log audit.log
  Enforce a fence; needs no installation:
    lockwarden fence fence.yaml | kubectl apply -f -
  Check it with dry runs:
    lockwarden fence prove fence.yaml

The output includes an anchor. This admission policy rejects nothing, but API servers need it to go on watching Leases, so do not delete it.
If the output goes into a pipe and the cluster has an anchor already, it is left out, so that \`kubectl delete -f -\` is safe. Give this
command the same --kubeconfig and --context as kubectl.

It takes lockwarden’s namespace from LOCKWARDEN_NAMESPACE or the cluster, so that \`lockwarden suspend\` stops the fence.`;

const suggestExamples = `
Examples:
  lockwarden fence suggest lease/my-operator -n team > fence.yaml
  lockwarden fence suggest lease/my-operator -n team --audit-log audit.log > fence.yaml

Without a log, it suggests the custom resources that the holder’s ServiceAccount may write. For that, you need the permission to impersonate
the ServiceAccount.`;

const proveExamples = `
Example:
  lockwarden fence prove fence.yaml --server https://10.0.0.1:6443 --server https://10.0.0.2:6443

It needs the permission to impersonate the ServiceAccount and its pods, which the role admin of a namespace does not include.

Exit codes:
  0  the holder’s write passed, and those of the other candidates were rejected
  3  that was not proven, or only in part, as with a fence that only warns`;
