/** Signal handling for a graceful shutdown. */

/** Promises for the first and the second SIGTERM or SIGINT. The signals themselves no longer end the process. */
export interface ShutdownSignalPromises {
  readonly first: Promise<NodeJS.Signals>;
  readonly second: Promise<NodeJS.Signals>;
}

/** LIMIT: the parent process is checked this often, so that the command appears to end together with npm. */
const parentCheckMs = 500;

/** Installs the signal handlers. */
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

/** Calls `listener` when the parent exits. npm runs commands in a shell, and a signal to npm ends that shell but not the command. */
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
 * Returns a signal that aborts at the first SIGTERM or SIGINT, for a graceful end.
 * A second one exits the process at once, which ends anything still running.
 */
export function abortOnSignal(): AbortSignal {
  const { first, second } = listenForShutdownSignals();
  const interrupt = new AbortController();
  void first.then(() => interrupt.abort());
  void second.then(() => process.exit(1));
  return interrupt.signal;
}
