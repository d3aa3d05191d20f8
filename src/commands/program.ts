/** Assembles the subcommands into one program. Each declares its flags and help in its own folder. */
import { Help } from 'commander';
import { addCertsCommands } from './certs/flags.ts';
import type { CliCommand } from './cli/command.ts';
import { createProgram } from './cli/run.ts';
import { addCompletionCommands } from './completion/command.ts';
import { addExplainCommand } from './explain/flags.ts';
import { addInstallCommand } from './install/flags.ts';
import { addLintCommand } from './lint/flags.ts';
import { addLocksCommand } from './locks/flags.ts';
import { addReleaseCommand } from './release/flags.ts';
import { addRenderCommand } from './render/flags.ts';
import { addReviewCommands } from './review/flags.ts';
import { addServeCommand } from './serve/flags.ts';
import { addStatusCommand } from './status/flags.ts';
import { addSuspendCommands } from './suspend/flags.ts';
import { addTestCommand } from './test/flags.ts';
import { addUninstallCommand } from './uninstall/flags.ts';
import { commandAdders } from './cli/seams.ts';

/** The subcommands as `--help` lists them. It leaves out those that the program does not have. */
const tasks: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Start here:': {
    install: 'Protect the locks of a cluster, or upgrade lockwarden',
    lint: 'Check a lock policy that you have written',
    review: 'Show which takeovers were rejected, and why',
    test: 'Run policy tests, offline or in a cluster',
  },
  'Inspect:': {
    status: 'Say whether the cluster is protected',
    locks: 'List the locks, their holders and their problems',
    explain: 'Show how one lock is protected, and by which policy',
    diagnose: 'Say why leaders lost their locks',
    ui: 'Show locks and rejections on a live page',
  },
  'Operate:': {
    suspend: 'Stop all rejections in an emergency',
    resume: 'End a suspension',
    release: 'Free a lock by hand',
    certs: 'Show or rotate the certificates',
    uninstall: 'Remove lockwarden from a cluster',
  },
  'Check before you enforce:': {
    preflight: 'Say who would be rejected, and recommend policies',
    replay: 'Try policies that you have written on an audit log',
  },
  'Print admission policies:': {
    render: 'Print the stand-in for GitOps',
    fence: 'Print, suggest or prove fences against late writes',
  },
  'Run lockwarden:': {
    start: 'Try it on an API server of its own',
    serve: 'Run a replica',
  },
  'Other:': {
    completion: 'Print the script for shell completion',
    version: 'Print the version of this command',
  },
};

const examples = `
Examples:
  Install lockwarden, and only record thefts for now:
    lockwarden install --audit-only
  Check a policy before you apply it with kubectl:
    lockwarden lint orders.yaml
  The rejections of the last day:
    lockwarden review --cluster --since 1d
  Run the policy tests in a folder:
    lockwarden test policies/
  Every lock; needs no installation:
    lockwarden --context prod locks -A
  Stop all rejections until \`lockwarden resume\`:
    lockwarden suspend --reason INC-42

As with kubectl, -n, -A, --context and --kubeconfig may come before the command.

Both -o text and -o table give a command’s usual output. Every duration takes ms, s, m, h and d, as in 1d12h.

Run \`lockwarden COMMAND --help\` for its flags and examples.`;

/** Declares all commands and their flags. The code of a subcommand is loaded only after the arguments are parsed. */
export function buildCommandTree(version: string): CliCommand {
  const program = createProgram(version)
    .description(
      'Makes the Kubernetes API server reject takeovers that break leader-election lease semantics.',
    )
    .addHelpText('after', examples);
  addServeCommand(program);
  addInstallCommand(program);
  addUninstallCommand(program);
  addStatusCommand(program);
  addSuspendCommands(program);
  addLocksCommand(program);
  addExplainCommand(program);
  addReleaseCommand(program);
  addLintCommand(program);
  addTestCommand(program);
  addRenderCommand(program);
  addReviewCommands(program);
  addCertsCommands(program);
  for (const add of commandAdders) add(program);
  addCompletionCommands(program);
  program
    .command('version')
    .description('Print the version of this command; `lockwarden status` shows those of the replicas.')
    .action(() => void process.stdout.write(`${version}\n`));
  groupByTask(program);
  return program;
}

function groupByTask(program: CliCommand): void {
  const named = new Map(program.commands.map((each) => [each.name(), each]));
  const listed = Object.entries(tasks).flatMap(([heading, summaries]) =>
    Object.entries(summaries).flatMap(
      ([name, summary]) => named.get(name)?.helpGroup(heading).summary(summary) ?? [],
    ),
  );
  // In the order of `tasks`, and not in commander's order of declaration.
  program.configureHelp({
    visibleCommands: (command) => [...new Set([...listed, ...new Help().visibleCommands(command)])],
    groupItems: (_declared, visible, groupOf) => Map.groupBy(visible, groupOf),
    subcommandTerm: (command) => command.name(),
  });
  program.commandsGroup('Other:').helpCommand(true);
}
