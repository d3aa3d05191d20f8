import type { CliCommand } from '../cli/command.ts';

const lintHelp = `
Examples:
  lockwarden lint policies/
  kubectl get lockpolicies,clusterlockpolicies -A -o yaml | lockwarden lint -

The exit code is 0 without errors (there may be warnings), 1 with errors, 2 if a file cannot be read or none has a policy.`;

export function addLintCommand(program: CliCommand): void {
  program
    .command('lint')
    .description('Check policy files, and report mistakes with file and line.')
    .argument('<files...>', 'files, folders, or `-` for standard input')
    .filenameFlag()
    .outputFlag('text', 'json')
    .lockwardenNamespaceFlag()
    .addHelpText('after', lintHelp)
    .runs(async () => (await import('./lint.ts')).runLintCommand);
}
