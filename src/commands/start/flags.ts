/** The flags and help of `lockwarden start`. */
import type { CliCommand } from '../cli/command.ts';
import { withServeFlags } from '../serve/flags.ts';

const startHelp = `
Examples:
  lockwarden start                      run a demo on an embedded API server, and keep that running
  lockwarden start --once               exit after the demo, with 0 only if every step succeeded
  lockwarden start --kubeconfig F --webhook-url https://10.0.0.7:9443
                                        protect that cluster

The embedded cluster is always protected with the demo’s own settings. The flags of \`serve\` apply only with --kubeconfig.`;

export function addStartCommand(program: CliCommand): void {
  withServeFlags(program.command('start'))
    .description('Protect the cluster of --kubeconfig, or try lockwarden on an embedded one.')
    .option('--once', 'exit after the demo on the embedded control plane', false)
    .addHelpText('after', startHelp)
    .runs(async () => (await import('./start.ts')).runStartCommand);
}
