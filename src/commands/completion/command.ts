/** Declares `lockwarden completion`, and the hidden `complete` command that shells call. */
import { Argument } from 'commander';
import type { CliCommand } from '../cli/command.ts';
import { completeCommandLine } from './completion.ts';
import { completionScripts } from './scripts.ts';

export function addCompletionCommands(program: CliCommand): void {
  program
    .command('completion')
    .description('Print a shell script that completes commands, flags and files.')
    .addArgument(
      new Argument('<shell>', 'the shell that will run the script').choices(Object.keys(completionScripts)),
    )
    .addHelpText('after', completionExamples)
    .action((shell: keyof typeof completionScripts) => void process.stdout.write(completionScripts[shell]));

  // It accepts unknown flags, because nobody would see a usage error during completion.
  program
    .command('complete', { hidden: true })
    .description('Print the completions of the last word.')
    .argument('[words...]')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action((words: string[]) => void process.stdout.write(completeCommandLine(program, words)));
}

const completionExamples = `
Examples:
  In this bash; add it to ~/.bashrc to keep it:
    eval "$(lockwarden completion bash)"
  In this zsh; add it to ~/.zshrc, after compinit:
    source <(lockwarden completion zsh)
  In every zsh, loaded when it is needed:
    lockwarden completion zsh > "\${fpath[1]}/_lockwarden"
  In this fish:
    lockwarden completion fish | source
  In every fish:
    lockwarden completion fish > ~/.config/fish/completions/lockwarden.fish

The scripts call the \`lockwarden\` that is on the path. They contact no cluster and read no files, so names of locks, namespaces and
contexts are not completed.`;
