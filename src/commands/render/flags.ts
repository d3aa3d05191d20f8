import { envFlag, type CliCommand } from '../cli/command.ts';

const renderHelp = `
Examples:
  kubectl get clusterlockpolicies,lockpolicies,namespaces -A -o yaml | lockwarden render -
  From files, without a cluster:
    lockwarden render my-policies/ > stand-in.yaml
  Compare with what a cluster has:
    lockwarden render --context dev | kubectl diff -f -

It prints the stand-in: two ValidatingAdmissionPolicies and their bindings. Nothing is written to the cluster. By default, lockwarden’s
leading replica keeps them up to date. To apply them yourself, use \`serve --generate-policies=false\`, and render them again after each
change of a policy.

Exit codes:
  0  the stand-in was printed
  1  the cluster cannot be read
  2  the policies cannot be read`;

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
