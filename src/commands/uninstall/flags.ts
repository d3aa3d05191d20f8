import type { CliCommand } from '../cli/command.ts';

const uninstallHelp = `
Examples:
  lockwarden uninstall
  lockwarden uninstall --context kind-ci --yes --delete-policies

It names the cluster, says what it will delete, and asks first. Leaders keep their locks. If it is interrupted, run it again. It does not
remove an installation that Helm, Argo CD or Flux manages.

It keeps your policies and fences, whose condition Ready then says that they have no effect. It keeps lockwarden’s namespace if that has
other objects. It also keeps the anchors. These admission policies reject nothing, but API servers need them to go on watching Leases.

Exit codes:
  0  lockwarden is gone, or was not installed
  1  something is left, or you did not agree
  2  wrong usage`;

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
