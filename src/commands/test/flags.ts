/** The flags and help of `lockwarden lint`, `test` and `render`. */
import { envFlag, type CliCommand } from '../cli/command.ts';

const lintHelp = `
Examples:
  lockwarden lint policies/
  kubectl get lockpolicies,clusterlockpolicies -A -o yaml | lockwarden lint -

The exit code is 0 without errors (there may be warnings), 1 with errors, 2 if a file cannot be read or none has a policy.`;

export function addLintCommand(program: CliCommand): void {
  program
    .command('lint')
    .description('Check policy files, and report mistakes with file and line.')
    .argument('<files...>', 'files, folders, or `-` for standard input')
    .filenameFlag()
    .outputFlag('text', 'json')
    .lockwardenNamespaceFlag()
    .addHelpText('after', lintHelp)
    .runs(async () => (await import('../lint/lint.ts')).runLintCommand);
}

const testHelp = `
Examples:
  lockwarden test policies/
  lockwarden test --run takeover -o junit policies/strict-client-go
  lockwarden test --cluster --kubeconfig F --scale 0.2 policies/

The exit code is 0 if all tests passed, 1 if some failed, 2 for a suite that cannot be read.`;

export function addTestCommand(program: CliCommand): void {
  program
    .command('test')
    .description('Test policies with timelines of writes, offline or in a cluster with lockwarden.')
    .argument('[paths...]', 'suites (*.locktest.yaml), folders, or `-` for standard input; by default `.`')
    .filenameFlag()
    .option('--run <regex>', 'run only the tests whose SUITE/NAME matches')
    .outputFlag('tree', 'json', 'junit')
    .option('--watch', 'run again when files change', false)
    .option('--cluster', 'run on a cluster, with real identities and real waiting', false)
    .option('--kubeconfig <file>', 'with --cluster: kubeconfig of the cluster')
    .option('--context <name>', 'with --cluster: context of the kubeconfig')
    .option('--scale <factor>', 'with --cluster: multiply all durations by this factor', '1')
    .addHelpText('after', testHelp)
    .runs(async () => (await import('./test.ts')).runTestCommand);
}

const renderHelp = `
Examples:
  lockwarden render my-policies/ > stand-in.yaml     from files, without a cluster
  lockwarden render --context dev | kubectl diff -f -
                                                   what the leader writes in that cluster
  kubectl get clusterlockpolicies,lockpolicies,namespaces -A -o yaml | lockwarden render -

It prints two ValidatingAdmissionPolicies and their bindings. The leader keeps them up to date. To apply them yourself,
use \`serve --generate-policies=false\`, and render them again after each policy change. Nothing is written to the cluster.
The exit code is 0, 1 if the cluster cannot be read, 2 for unreadable policies.`;

export function addRenderCommand(program: CliCommand): void {
  program
    .command('render')
    .description('Print the admission policies that reject early takeovers while lockwarden is down.')
    .argument('[files...]', 'policy files, folders, or `-`; by default those of the cluster')
    .filenameFlag()
    .clusterFlags()
    .ownNamespaceFlag(({ files }) => Array.isArray(files) && files.length === 0)
    .addOption(envFlag('--service-account <name>', 'lockwarden’s ServiceAccount').default('lockwarden'))
    .outputFlag('yaml', 'json')
    .addHelpText('after', renderHelp)
    .runs(async () => (await import('../render/render.ts')).runRenderCommand);
}
