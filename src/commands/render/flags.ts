import { envFlag, type CliCommand } from '../cli/command.ts';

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
    .runs(async () => (await import('./render.ts')).runRenderCommand);
}
