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
  Every authority, webhook entry and replica:
    lockwarden certs status -o yaml

It reads the Secret, the webhook configuration, the Lease and the status of the replicas, and writes nothing. If you may not read Secrets,
it shows the rest.

Exit codes:
  0  there are no problems
  1  there is a problem`;

const certsRotateHelp = `
Examples:
  A new authority; the old one stays trusted for a while:
    lockwarden certs rotate
  A new serving certificate, showing each step:
    lockwarden certs rotate leaf --wait

No call to the webhook fails during a rotation.

Exit codes:
  0  the rotation is requested; with --wait, every replica serves the new certificate
  1  the rotation was not confirmed before the timeout`;

export function addCertsCommands(program: CliCommand): void {
  const certs = program
    .command('certs')
    .description('Inspect and rotate the certificates of the replicas.')
    .addHelpText('after', certsHelp);

  certs
    .command('status')
    .description('Check the certificates, and show their problems and the progress of a rotation.')
    .clusterFlags()
    .ownNamespaceFlag()
    .outputFlag('table', 'json', 'yaml')
    .addHelpText('after', certsStatusHelp)
    .runs(async () => (await import('./status.ts')).runCertsStatusCommand);

  certs
    .command('rotate')
    .description('Ask the leader for a new certificate authority (CA), or for a new serving certificate.')
    .addArgument(
      new Argument('[what]', 'what to renew: the CA, or only the serving certificate')
        .choices(['authority', 'leaf'])
        .default('authority'),
    )
    .clusterFlags()
    .ownNamespaceFlag()
    .option('--wait', 'show each step until every replica serves the new certificate', false)
    .option('--timeout <duration>', 'with --wait: give up after this time', '5m')
    .addHelpText('after', certsRotateHelp)
    .runs(async () => (await import('./rotate.ts')).runCertsRotateCommand);
}
