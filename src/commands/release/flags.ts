import { Option } from 'commander';
import type { CliCommand } from '../cli/command.ts';

const releaseHelp = `
Examples:
  lockwarden release lease/my-operator -n team --reason 'its pod has ended'
  lockwarden release lease/my-operator -n team --reason 'its node is off' --holder op-0 --force
  lockwarden release cm/legacy-lock -n team --reason 'left over' --dry-run

To replace a leader that hangs, delete its pod first. This command then saves the wait for its lease to expire.

A holder whose lease has not expired keeps the lock, unless its process is known to have ended. --force releases the lock anyway, so there may
be two leaders until the old one notices. Give --holder with it, because a healthy successor may lead by then. A holder that is named after a node needs --force until its lease has expired. The command also
works while lockwarden is down, unless a policy fails closed.

Exit codes:
  0  the lock was released, or was free already
  1  a request failed
  2  wrong usage, or the lock does not exist or has no readable record
  3  the lock is still held, or its holder has taken it back`;

export function addReleaseCommand(program: CliCommand): void {
  program
    .command('release')
    .description('Release a lock by hand, unless its holder may still be running.')
    .lockArguments()
    .clusterFlags()
    .option('-n, --namespace <name>', 'the lock’s namespace; by default the context’s')
    .requiredOption('--reason <text>', 'the reason, which is logged with your user name (required)')
    .option('--force', 'release it even if its holder may still be running', false)
    .option('--holder <identity>', 'release it only if this is still its holder')
    .option('--dry-run', 'have the API server and lockwarden check the write, and store nothing', false)
    // A separate flag: if `--dry-run` took an optional value, `--dry-run lease/NAME` would consume the lock.
    .addOption(new Option('--dry-run=server', 'the same, as kubectl spells it').implies({ dryRun: true }))
    .addOption(new Option('--dry-run=none', 'no dry run, as kubectl spells it').conflicts('dryRun'))
    .outputFlag('text', 'json', 'yaml')
    .lockwardenNamespaceFlag()
    .addHelpText('after', releaseHelp)
    .runs(async () => (await import('./release.ts')).runReleaseCommand);
}
