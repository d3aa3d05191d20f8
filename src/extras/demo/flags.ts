/** The flags and help of `lockwarden start`. */
import type { CliCommand } from '../../commands/cli/command.ts';
import { withServeFlags } from '../../commands/serve/flags.ts';

const startHelp = `
Examples:
  Run a demo on a local API server, and keep that running:
    lockwarden start
  Exit after the demo, with 0 only if every step succeeded:
    lockwarden start --once
  Protect a cluster:
    lockwarden start --kubeconfig F --webhook-url https://10.0.0.7:9443

The demo always uses its own settings. The flags of \`serve\` apply only with --kubeconfig.`;

export function addStartCommand(program: CliCommand): void {
  withServeFlags(program.command('start'))
    .description('Run a demo on a local API server, or protect the cluster that --kubeconfig names.')
    .option('--once', 'exit after the demo, instead of keeping its API server running', false)
    .addHelpText('after', startHelp)
    .runs(async () => (await import('./start.ts')).runStartCommand);
}

/** The demo runs this executable again for each of its candidates, with this hidden command. */
export function addCandidateCommand(program: CliCommand): void {
  program
    .command('demo-candidate', { hidden: true })
    .description('Run one candidate of the demo.')
    .argument('[args...]')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .runs(async () => (await import('./candidate.ts')).runCandidate);
}
