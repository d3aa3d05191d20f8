/** Declares the commands with their arguments, flags and help. Cluster and server flags can also be set by environment variables. */
import { Argument, Option } from 'commander';
import { enforcements } from '../core/reasons.ts';
import { findingCodes } from '../history/lock-findings.ts';
import { CliCommand, collected, flag, withWords } from './command.ts';
import { addCompletion } from './completion/command.ts';
import { addFence } from './fence/flags.ts';
import * as help from './help.ts';
import { addReview, withLive } from './review/flags.ts';
import { withServeFlags } from './serve/flags.ts';

/** Nothing is run or loaded before the program parses its arguments. */
export function buildProgram(version: string): CliCommand {
  const program = new CliCommand('lockwarden')
    .description(
      'Makes the Kubernetes API server refuse takeovers that break leader-election lease semantics.',
    )
    .version(version)
    // Needed here and on `review`. Otherwise `review` would consume the flags after `review show`.
    .enablePositionalOptions()
    .exitOverride()
    .addHelpText('after', help.program);
  addServing(program);
  addStatus(program);
  addPreflight(program);
  addReplay(program);
  addLocks(program);
  addUi(program);
  addExplain(program);
  addRelease(program);
  addLint(program);
  addTest(program);
  addRender(program);
  addFence(program);
  addReview(program);
  addCerts(program);
  addCompletion(program);
  program
    .command('version')
    .description('Print the version of this command; `lockwarden status` shows those of the replicas.')
    .action(() => void process.stdout.write(`${version}\n`));
  return program;
}

function addServing(program: CliCommand): void {
  withServeFlags(program.command('serve'))
    .description('Serve the admission webhook and register it with the cluster.')
    .addHelpText('after', help.serve)
    .runs(async () => (await import('./serve/serve.ts')).serve);

  withServeFlags(program.command('start'))
    .description('Guard the cluster of --kubeconfig, or try lockwarden on an embedded one.')
    .option('--once', 'exit after the demo on the embedded control plane', false)
    .addHelpText('after', help.start)
    .runs(async () => (await import('./serve/start.ts')).start);
}

function addStatus(program: CliCommand): void {
  program
    .command('status')
    .description('Show whether a cluster is protected, by which replicas, and what is wrong.')
    .clusterFlags()
    .ownNamespaceFlag()
    .outputFlag('table', 'json', 'yaml')
    .option('--wait', 'wait until the cluster is protected', false)
    .option('--timeout <duration>', 'with --wait: give up after this time', '5m')
    .addHelpText('after', help.status)
    .runs(async () => (await import('./status/status.ts')).status);
}

function addPreflight(program: CliCommand): void {
  program
    .command('preflight')
    .description('Check a cluster before installing lockwarden: who would be denied, which policy fits.')
    .clusterFlags()
    .option('-n, --namespace <name>', 'check one namespace; by default all')
    .option('--for <duration>', 'how long to watch; Ctrl-C ends it early', '1m')
    .option('--audit-log <file>', 'read an audit log (`-`: standard input) instead, without a cluster')
    .outputFlag('table', 'wide', 'json', 'yaml', 'policies')
    .lockwardenNamespaceFlag()
    .addHelpText('after', help.preflight)
    .runs(async () => (await import('./preflight/preflight.ts')).preflight);
}

function addReplay(program: CliCommand): void {
  const policies = new Option(
    '-f, --policies <path>',
    'policy file or folder, may be repeated; by default the built-in settings',
  );
  program
    .command('replay')
    .description('Check the writes in an audit log against policies: who would be refused, and how often.')
    .argument('<files...>', 'audit logs of one or more API servers, plain or gzip; `-` is standard input')
    .addOption(policies.default([], 'none').argParser(collected))
    .option('-n, --namespace <name>', 'check one namespace; by default all')
    .outputFlag('table', 'wide', 'json', 'yaml', 'csv')
    .option('--records', 'print the records as log lines, for `lockwarden review`', false)
    .addOption(failOn('enforcements', [...enforcements, 'any']))
    .lockwardenNamespaceFlag()
    .addHelpText('after', help.replay)
    .runs(async () => (await import('./replay/replay.ts')).replay);
}

function failOn(what: string, words: readonly string[]): Option {
  const description = 'exit with 3 if one of these is found; separate several by commas';
  return withWords(new Option(`--fail-on <${what}>`, description), words);
}

function addLocks(program: CliCommand): void {
  program
    .command('locks')
    .description('List the locks of a cluster with their holders, ages, policies and problems.')
    .clusterFlags()
    .option('-n, --namespace <name>', 'list one namespace; by default the context’s')
    .option('-A, --all-namespaces', 'list all namespaces', false)
    .option('-w, --watch', 'then print each lock that changes, until Ctrl-C', false)
    .addOption(
      new Option('--sort-by <key>', 'sort order')
        .choices(['name', 'age', 'lease', 'changes', 'findings'])
        .default('name'),
    )
    .addOption(failOn('findings', ['any', ...findingCodes]))
    .outputFlag('table', 'wide', 'json', 'yaml', 'name')
    .lockwardenNamespaceFlag()
    .addHelpText('after', help.locks)
    .runs(async () => (await import('./locks/locks.ts')).locks);
}

function addUi(program: CliCommand): void {
  withLive(program.command('ui').clusterFlags())
    .description('Show all locks on a live page: holders, handovers, gaps and refusals.')
    .argument('[files...]', 'log files to read instead of the logs of lockwarden’s pods')
    .option('-n, --namespace <name>', 'show one namespace; by default all')
    .option('--port <port>', 'port on 127.0.0.1; by default any free one', '0')
    .lockwardenNamespaceFlag()
    .addHelpText('after', help.ui)
    .runs(async () => (await import('./ui/ui.ts')).ui);
}

function addExplain(program: CliCommand): void {
  program
    .command('explain')
    .description('Show the settings of a lock, their origin, and whether a takeover would pass now.')
    .lockArguments()
    .clusterFlags()
    .option('-n, --namespace <name>', 'the lock’s namespace; by default the context’s')
    .outputFlag('table', 'json', 'yaml')
    .lockwardenNamespaceFlag()
    .addHelpText('after', help.explain)
    .runs(async () => (await import('./explain/explain.ts')).explain);
}

function addRelease(program: CliCommand): void {
  program
    .command('release')
    .description('Release a lock by hand: show its holder, then remove the holder from it.')
    .lockArguments()
    .clusterFlags()
    .option('-n, --namespace <name>', 'the lock’s namespace; by default the context’s')
    .requiredOption('--reason <text>', 'the reason, which is logged with your user name')
    .option('--force', 'release it even if its holder may still be running', false)
    .option('--dry-run', 'have the API server and lockwarden check the write, and store nothing', false)
    .outputFlag('text', 'json', 'yaml')
    .lockwardenNamespaceFlag()
    .addHelpText('after', help.release)
    .runs(async () => (await import('./release/release.ts')).release);
}

function addLint(program: CliCommand): void {
  program
    .command('lint')
    .description('Check policy files, and report mistakes with file and line.')
    .argument('<files...>', 'files, folders, or `-` for standard input')
    .filenameFlag()
    .outputFlag('text', 'json')
    .lockwardenNamespaceFlag()
    .addHelpText('after', help.lint)
    .runs(async () => (await import('./policies/lint.ts')).lint);
}

function addTest(program: CliCommand): void {
  program
    .command('test')
    .description('Test policies with timelines of writes, offline or on a guarded cluster.')
    .argument('[paths...]', 'suites (*.locktest.yaml), folders, or `-` for standard input; by default `.`')
    .filenameFlag()
    .option('--run <regex>', 'run only the tests whose SUITE/NAME matches')
    .outputFlag('tree', 'json', 'junit')
    .option('--watch', 'run again when files change', false)
    .option('--cluster', 'run on a cluster, with real identities and real waiting', false)
    .option('--kubeconfig <file>', 'with --cluster: kubeconfig of the cluster')
    .option('--context <name>', 'with --cluster: context of the kubeconfig')
    .option('--scale <factor>', 'with --cluster: multiply all durations by this factor', '1')
    .addHelpText('after', help.test)
    .runs(async () => (await import('./policies/test.ts')).test);
}

function addRender(program: CliCommand): void {
  program
    .command('render')
    .description('Print the admission policies that refuse early takeovers while lockwarden is down.')
    .argument('[files...]', 'policy files, folders, or `-`; by default those of the cluster')
    .filenameFlag()
    .clusterFlags()
    .ownNamespaceFlag()
    .addOption(flag('--service-account <name>', 'lockwarden’s ServiceAccount').default('lockwarden'))
    .outputFlag('yaml', 'json')
    .addHelpText('after', help.render)
    .runs(async () => (await import('./policies/render.ts')).render);
}

function addCerts(program: CliCommand): void {
  const certs = program
    .command('certs')
    .description('Inspect and rotate the certificates of the replicas.')
    .addHelpText('after', help.certs);

  certs
    .command('status')
    .description('Show the trusted authorities, each replica’s certificate, and the state of a rotation.')
    .clusterFlags()
    .ownNamespaceFlag()
    .outputFlag('table', 'json', 'yaml')
    .addHelpText('after', help.certsStatus)
    .runs(async () => (await import('./certs/status.ts')).certsStatus);

  certs
    .command('rotate')
    .description('Ask the leader for a new authority, or for a new serving certificate.')
    .addArgument(new Argument('[what]', 'what to renew').choices(['authority', 'leaf']).default('authority'))
    .clusterFlags()
    .ownNamespaceFlag()
    .option('--wait', 'show each step until every replica serves it', false)
    .option('--timeout <duration>', 'with --wait: give up after this time', '5m')
    .addHelpText('after', help.certsRotate)
    .runs(async () => (await import('./certs/rotate.ts')).certsRotate);
}
