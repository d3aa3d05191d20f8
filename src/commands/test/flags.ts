/** The flags and help of `lockwarden test`. */
import type { CliCommand } from '../cli/command.ts';
import type { TestCommandOptions } from './test.ts';

const testHelp = `
Examples:
  lockwarden test policies/
  lockwarden test --run takeover -o junit policies/strict-client-go
  lockwarden test --cluster --kubeconfig F --scale 0.2 policies/

Exit codes:
  0  all tests passed
  1  some tests failed
  2  a suite cannot be read`;

export function addTestCommand(program: CliCommand): void {
  program
    .command('test')
    .description('Test policies with timelines of writes, offline or in a cluster with lockwarden.')
    .argument('[paths...]', 'suites (*.locktest.yaml), folders, or `-` for standard input; by default `.`')
    .filenameFlag()
    .option('--run <regex>', 'run only the tests whose SUITE/NAME matches')
    .outputFlag('tree', 'json', 'junit')
    .option('--watch', 'run again when files change', false)
    .option('--cluster', 'run on a cluster, with real identities and real waiting', false)
    .option('--kubeconfig <file>', 'with --cluster: kubeconfig of the cluster')
    .option('--context <name>', 'with --cluster: context of the kubeconfig')
    .option('--scale <factor>', 'with --cluster: multiply all durations by this factor', '1')
    .addHelpText('after', testHelp)
    .runs(async () => {
      const { runTestCommand, interruptible } = await import('./test.ts');
      return (options: TestCommandOptions, io) => runTestCommand(options, interruptible(io));
    });
}
