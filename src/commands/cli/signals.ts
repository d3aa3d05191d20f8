/** Signal handling for a graceful shutdown. */
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';

/** The first and the second SIGTERM or SIGINT. The signals do not end the process, so the caller must. */
interface ShutdownSignals {
  readonly first: Promise<NodeJS.Signals>;
  readonly second: Promise<NodeJS.Signals>;
}

/** LIMIT: under npm, the parent is checked for its exit this often, so that both seem to end together. */
const parentCheckMs = 500;

export function listenForShutdown(): ShutdownSignals {
  const first = Promise.withResolvers<NodeJS.Signals>();
  const second = Promise.withResolvers<NodeJS.Signals>();
  let count = 0;
  const onSignal = (signal: NodeJS.Signals): void => {
    count += 1;
    (count === 1 ? first : second).resolve(signal);
  };
  process.on('SIGTERM', onSignal).on('SIGINT', onSignal);
  onNpmExit(() => onSignal('SIGTERM'));
  return { first: first.promise, second: second.promise };
}

/**
 * Whether a SIGTERM has arrived, and was dropped because this is the first process of a container. Call it right before
 * `listenForShutdown`, whose listener erases the evidence.
 *
 * Node catches SIGINT and SIGTERM from its start, each only once, and then sends the signal to itself again. Any other process dies of
 * that. The first one goes on, and no longer catches that signal.
 */
export function hasMissedSigterm(): boolean {
  if (process.pid !== 1) return false;
  const caught = readCaughtSignals();
  const catches = (signal: number): boolean => (caught & (1 << (signal - 1))) !== 0;
  // If SIGINT is not caught either, this Node or this kernel works differently, and nothing is known.
  return catches(constants.signals.SIGINT) && !catches(constants.signals.SIGTERM);
}

/** The first 32 signals as bits, which are set for those that this process catches. None is set if the system does not tell. */
function readCaughtSignals(): number {
  try {
    const status = readFileSync('/proc/self/status', 'utf8');
    const [, bits = '0'] = /^SigCgt:\s*\w*(\w{8})$/m.exec(status) ?? [];
    return Number.parseInt(bits, 16);
  } catch {
    return 0;
  }
}

/**
 * Calls `listener` once the parent process has ended, if npm started this one. A signal to npm ends only the shell that runs the command.
 */
function onNpmExit(listener: () => void): void {
  if (process.env['npm_lifecycle_event'] === undefined) return;
  const parent = process.ppid;
  const checking = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(checking);
    listener();
  }, parentCheckMs).unref();
}

/** Aborts at the first SIGTERM or SIGINT. A second one exits the process at once. */
export function abortOnSignal(): AbortSignal {
  const { first, second } = listenForShutdown();
  const interrupt = new AbortController();
  void first.then(() => interrupt.abort());
  void second.then(() => process.exit(1));
  return interrupt.signal;
}
