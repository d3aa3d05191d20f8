import type { CliCommand } from '../cli/command.ts';

const uninstallHelp = `
Examples:
  lockwarden uninstall
  lockwarden uninstall --context kind-ci --yes --delete-policies

It names the cluster, says what it will delete, and asks first. Leaders keep their locks. It keeps your policies and fences, the anchors,
and lockwarden's namespace if others have objects there. It leaves an installation by Helm, Argo CD or Flux alone. After an interruption,
the same command finishes the work. The exit code is 0 once lockwarden is gone, or if it was not installed, 1 if something is left or you
did not agree, 2 for wrong usage.`;

export function addUninstallCommand(program: CliCommand): void {
  program
    .command('uninstall')
    .description('Remove lockwarden from a cluster, and wait until it is gone.')
    .clusterFlags()
    .ownNamespaceFlag()
    .option('-y, --yes', 'do not ask first; required without a terminal')
    .option('--delete-policies', 'also delete all policies and fences, and their CRDs')
    .addHelpText('after', uninstallHelp)
    .runs(async () => (await import('./uninstall.ts')).runUninstallCommand);
}
