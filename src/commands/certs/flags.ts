import { Argument } from 'commander';
import type { CliCommand } from '../cli/command.ts';

const certsHelp = `
Examples:
  lockwarden certs status
  lockwarden certs rotate --wait`;

const certsStatusHelp = `
Examples:
  lockwarden certs status
  lockwarden certs status -n lockwarden-system -o json | jq .findings

It reads the Secret, the webhook configuration, the Lease and the status of the replicas, and writes nothing; without access to
Secrets it shows the rest. The exit code is 0 if there are no problems, and 1 otherwise.`;

const certsRotateHelp = `
Examples:
  lockwarden certs rotate               a new authority; the old one stays trusted for a while
  lockwarden certs rotate leaf --wait   a new serving certificate, showing each step

No admission call fails during a rotation. The exit code is 0 once it is requested (with --wait: confirmed), 1 if it is not confirmed in time.`;

export function addCertsCommands(program: CliCommand): void {
  const certs = program
    .command('certs')
    .description('Inspect and rotate the certificates of the replicas.')
    .addHelpText('after', certsHelp);

  certs
    .command('status')
    .description('Show the trusted authorities, each replica’s certificate, and the state of a rotation.')
    .clusterFlags()
    .ownNamespaceFlag()
    .outputFlag('table', 'json', 'yaml')
    .addHelpText('after', certsStatusHelp)
    .runs(async () => (await import('./status.ts')).runCertsStatusCommand);

  certs
    .command('rotate')
    .description('Ask the leader for a new authority, or for a new serving certificate.')
    .addArgument(
      new Argument('[what]', 'what to renew: the CA, or only the serving certificate')
        .choices(['authority', 'leaf'])
        .default('authority'),
    )
    .clusterFlags()
    .ownNamespaceFlag()
    .option('--wait', 'show each step until every replica serves it', false)
    .option('--timeout <duration>', 'with --wait: give up after this time', '5m')
    .addHelpText('after', certsRotateHelp)
    .runs(async () => (await import('./rotate.ts')).runCertsRotateCommand);
}
