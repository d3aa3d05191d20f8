/** `lockwarden test`: runs suites of policy tests, offline or on a cluster. */
import { statSync } from 'node:fs';
import { addAbortSignal } from 'node:stream';
import type { Clock } from '../../runtime/clock.ts';
import { LockwardenError, messageOf, misusedFlagError, usageError } from '../../runtime/errors.ts';
import { readText } from '../../text/input/files.ts';
import { distinctFiles } from '../../text/input/folders.ts';
import type { KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { findSuites } from './find.ts';
import { runSuiteOffline } from './offline/run.ts';
import { jsonReportOf } from './report/json.ts';
import { junitReportOf } from './report/junit.ts';
import { treeReportOf } from './report/tree.ts';
import { countTests, invalidSuiteResult, type SuiteResult } from './result.ts';
import { RunFiles } from './run-files.ts';
import { readSuite, type Suite } from './suite.ts';
import { describeUntestedPolicies } from './untested.ts';
import { FileWatch } from './watch-files.ts';
import { createTextStyler, supportsColour } from '../../text/print/terminal.ts';
import { printable } from '../../text/print/text.ts';
import { abortOnSignal } from '../cli/signals.ts';
import type { CommandIo } from '../cli/io.ts';
import { fenceReaders } from './seams.ts';

const reports = { tree: treeReportOf, json: jsonReportOf, junit: junitReportOf };

export interface TestCommandOptions extends KubeconfigFlags {
  readonly paths: readonly string[];
  /** A regular expression for `SUITE/NAME`. */
  readonly run?: string;
  readonly output: keyof typeof reports;
  readonly watch: boolean;
  readonly cluster: boolean;
  readonly scale: string;
}

export interface TestCommandIo extends Pick<CommandIo, 'stdout' | 'stderr' | 'env'> {
  readonly stdin: AsyncIterable<string | Uint8Array>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Aborts at Ctrl-C, so that a run on a cluster can remove its objects. */
  readonly signal: AbortSignal;
}

type Settings = Omit<TestCommandOptions, 'scale'> & { readonly scale: number; readonly pattern: RegExp };

/**
 * Runs the suites, and resolves to the exit code: 0 if all tests passed, 1 if some failed, 2 if a suite is invalid.
 * @throws LockwardenError for invalid flags, or a file that cannot be read
 */
export async function runTestCommand(options: TestCommandOptions, io: TestCommandIo): Promise<number> {
  const settings = settingsOf(options);
  try {
    return await (settings.watch ? runOnChanges(settings, io) : runOnce(settings, io));
  } catch (error) {
    if (!io.signal.aborted) throw error;
    const removed = settings.cluster ? '; their objects were removed' : '';
    io.stderr.write(`lockwarden: interrupted before all tests had run${removed}\n`);
    return 1;
  }
}

/** Makes Ctrl-C end the run, and the reading of standard input. */
export function interruptible(io: CommandIo): TestCommandIo {
  const signal = abortOnSignal();
  return { ...io, stdin: addAbortSignal(signal, process.stdin), signal };
}

function settingsOf(options: TestCommandOptions): Settings {
  const { paths, watch, cluster } = options;
  const pattern = patternOf(options.run);
  const scale = /^(?:\d*\.)?\d+$/.test(options.scale) ? Number(options.scale) : 0;
  if (scale <= 0 || scale > 1)
    throw usageError(`--scale does not take \`${options.scale}\`: give a number above 0 and at most 1`);
  if (watch && paths.includes('-')) throw misusedFlagError('--watch', 'standard input cannot be watched');
  if (watch && cluster)
    throw misusedFlagError('--watch', 'suites are run on a cluster once; leave out --cluster');
  if (!cluster && options.kubeconfig !== undefined)
    throw misusedFlagError('--kubeconfig', 'it needs --cluster');
  if (!cluster && options.context !== undefined) throw misusedFlagError('--context', 'it needs --cluster');
  if (!cluster && scale !== 1) throw misusedFlagError('--scale', 'it needs --cluster');
  return { ...options, paths: paths.length === 0 ? ['.'] : paths, scale, pattern };
}

function patternOf(run = ''): RegExp {
  try {
    return new RegExp(run, 'u');
  } catch (error) {
    throw usageError(`--run does not take \`${run}\`: ${messageOf(error)}`);
  }
}

async function runOnChanges(settings: Settings, io: TestCommandIo): Promise<number> {
  const watch = new FileWatch(io.signal);
  for (const path of settings.paths)
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === true) watch.followFolder(path);
  for (let isFirst = true; ; isFirst = false) {
    // An error is only printed, because the user's next edit may fix it.
    const code = await runOnce(settings, io, watch).catch((error: unknown) => {
      if (!(error instanceof LockwardenError)) throw error;
      io.stderr.write(`lockwarden: ${printable(error.message)}\n`);
      return 2;
    });
    if (isFirst) io.stderr.write('lockwarden: watching for changes; Ctrl-C ends it\n');
    if (!(await watch.changed())) return code;
    io.stdout.write('\n');
  }
}

async function runOnce(settings: Settings, io: TestCommandIo, watch?: FileWatch): Promise<number> {
  const { valid, invalid } = await readSuites(settings, io, watch);
  const suites = valid
    .map((suite) => selectTests(suite, settings.pattern))
    .filter(({ tests }) => tests.length > 0);
  // An invalid test suite stops an offline run, which is quick to repeat. With `--cluster` the valid suites still run, because the cluster
  // may have been created for this run alone.
  if (invalid.length > 0 && (!settings.cluster || suites.length === 0)) return 2;
  if (suites.length === 0) throw misusedFlagError('--run', `\`${settings.run ?? ''}\` matches no test name`);

  const startedMs = io.clock.monotonicMs();
  const results: SuiteResult[] = [...invalid];
  if (settings.cluster) results.push(...(await runOnCluster(suites, settings, io)));
  else for (const suite of suites) results.push(await runSuiteOffline(suite, io.clock, io.signal));
  const paint = createTextStyler(supportsColour(io.stdout, io.env));
  const untested = describeUntestedPolicies(valid);
  io.stdout.write(reports[settings.output](results, io.clock.monotonicMs() - startedMs, paint, untested));
  if (settings.output !== 'tree')
    for (const each of untested) io.stderr.write(`lockwarden: ${printable(each)}\n`);
  if (invalid.length > 0) return 2;
  return countTests(results).failed === 0 ? 0 : 1;
}

async function readSuites(
  { paths, cluster }: Settings,
  io: TestCommandIo,
  watch?: FileWatch,
): Promise<{ valid: Suite[]; invalid: SuiteResult[] }> {
  const printed = new Set<string>();
  // Suites that share a file have the same remarks about it.
  const printOnce = (line: string): void => {
    if (!printed.has(line)) io.stderr.write(`${printable(line)}\n`);
    printed.add(line);
  };
  const warn = (message: string): void => printOnce(`lockwarden: ${message}`);
  const run = new RunFiles(await fenceReaders.load());
  const valid: Suite[] = [];
  const invalid: SuiteResult[] = [];
  const found = paths.flatMap((each) => findSuites(each, warn));
  for (const path of distinctFiles(found, String)) {
    const text = await readText(path, () => io.stdin).catch((error: unknown) => {
      if (!cluster || !(error instanceof LockwardenError)) throw error;
      warn(error.message);
      invalid.push(invalidSuiteResult(path, error.message));
    });
    if (text === undefined) continue;
    const { suite, faults, warnings = [], files } = readSuite(path, text, run);
    watch?.followFiles(files);
    const lines = faults.map(({ file, line, column, message }) => `${file}:${line}:${column}: ${message}`);
    for (const line of lines) printOnce(line);
    for (const { file, line, column, message } of warnings) warn(`${file}:${line}:${column}: ${message}`);
    if (suite === null) invalid.push(invalidSuiteResult(path, lines.join('; ')));
    else valid.push(suite);
  }
  return { valid, invalid };
}

function selectTests(suite: Suite, pattern: RegExp): Suite {
  return { ...suite, tests: suite.tests.filter(({ name }) => pattern.test(`${suite.name}/${name}`)) };
}

/** Loads the client of a cluster only now, because it is half of the code that an offline run would load. */
async function runOnCluster(
  suites: Suite[],
  settings: Settings,
  io: TestCommandIo,
): Promise<readonly SuiteResult[]> {
  const live = await import('./on-cluster.ts');
  return live.runOnCluster(suites, settings, io);
}
