/** Signal handling for a graceful shutdown. */

/**
 * Two promises, which resolve at the first and at the second SIGTERM or SIGINT. The signals themselves do not end the process, so the
 * caller must.
 */
export interface ShutdownSignalPromises {
  readonly first: Promise<NodeJS.Signals>;
  readonly second: Promise<NodeJS.Signals>;
}

/**
 * LIMIT: when run by npm, the command checks at this interval whether its parent process has exited, so that it appears to end together
 * with npm.
 */
const parentCheckMs = 500;

/** Installs handlers for SIGTERM and SIGINT, and returns promises for the first and the second signal. */
export function listenForShutdownSignals(): ShutdownSignalPromises {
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
 * If npm has started this command, calls `listener` when the parent process exits. npm runs commands in a shell, and a signal to npm ends
 * that shell but not the command.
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

/**
 * Returns an AbortSignal that aborts at the first SIGTERM or SIGINT, for a graceful shutdown. A second SIGTERM or SIGINT exits the process
 * at once.
 */
export function abortOnSignal(): AbortSignal {
  const { first, second } = listenForShutdownSignals();
  const interrupt = new AbortController();
  void first.then(() => interrupt.abort());
  void second.then(() => process.exit(1));
  return interrupt.signal;
}
