import { InvalidArgumentError, Option, type Command } from 'commander';
import type { CliCommand } from '../cli/command.ts';
import { componentNames } from './components.ts';

const installHelp = `
Examples:
  lockwarden install --component ha monitoring
  The first time, only record violations:
    lockwarden install --audit-only
  Start to enforce:
    lockwarden install --no-audit-only
  Upgrade or repair; a new installation enforces:
    lockwarden install
  Print the manifests of a new installation, for kubectl:
    lockwarden install --print --audit-only > lockwarden.yaml
  Print the upgrade of that file:
    lockwarden install --print --from lockwarden.yaml > lockwarden.new

It needs kubectl and the role cluster-admin. Unless the release has a published image, the pods run the official Node image, and load
lockwarden’s program from Secrets.

To upgrade or repair, run it without flags: it keeps the namespace, the components, the image and audit-only. A repeated --audit-only
ends the rejections. If the namespace was deleted, it needs --audit-only or --no-audit-only.

It names the upgrade steps that this cluster needs. A run that changes the version cannot also change a component or the mode.

--print alone keeps nothing. With --from, it keeps the settings of your file, and stops if the cluster has others.

Exit codes:
  0  an API server calls lockwarden
  1  no API server calls it, or another tool manages the installation
  2  wrong usage, a step must come first, or it cannot know the components,
     or whether the cluster enforced; or the saved file and the cluster differ`;

/** The flags that `npm run deploy` has too. */
export function withSharedFlags<T extends Command>(command: T): T {
  return command
    .option(
      '--audit-only',
      'record violations, and reject none; in a cluster that enforces, this ends the rejections',
    )
    .addOption(new Option('--component <names...>', 'add optional parts').choices(componentNames))
    .option(
      '--pull-secret <name>',
      'the Secret in lockwarden’s namespace with which pods pull the image',
      secretOf,
    );
}

export function addInstallCommand(program: CliCommand): void {
  const command = program
    .command('install')
    .description('Install or upgrade lockwarden, and wait until the API servers call it.')
    .clusterFlags()
    .ownNamespaceFlag();
  withSharedFlags(command)
    .option('--no-audit-only', 'end audit-only, and reject violations')
    .addOption(new Option('--remove-component <names...>', 'remove optional parts').choices(componentNames))
    .option('--image <image>', 'run this image of lockwarden', imageOf)
    .addOption(
      new Option(
        '--node-image [image]',
        'run this command’s program on an image of Node 26 or later; by default the official one',
      )
        .argParser(imageOf)
        .conflicts('image'),
    )
    .option('--print', 'print the manifests of a new installation, without contacting a cluster')
    .option(
      '--from <file>',
      'with --print, keep the settings and edits of this saved file, and check them against the cluster',
    )
    .addHelpText('after', installHelp)
    .runs(async () => (await import('./command.ts')).runInstallCommand);
}

function secretOf(value: string): string {
  if (/^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/.test(value)) return value;
  throw new InvalidArgumentError('Give the name of a Secret, such as registry.');
}

function imageOf(value: string): string {
  if (/^(?:\w[\w.-]*:\d+\/)?\w[\w./-]*(?::\w[\w.-]*)?(?:@sha256:[\da-f]{64})?$/.test(value)) return value;
  throw new InvalidArgumentError('Give an image, such as registry.example/team/name:TAG.');
}
