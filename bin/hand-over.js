/** Runs a program as if it had replaced this process. Node 20 has no `process.execve`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { constants } from 'node:os';

/** @type {NodeJS.Signals[]} */
export const endingSignals = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'];

/** LIMIT: as in src/commands/cli/signals.ts. */
const parentCheckMs = 500;
const parent = process.ppid;

/**
 * Ends this process as the program ends. Rejects if the program cannot start.
 * @param {string} file
 * @param {string[]} args
 */
export async function handOver(file, args) {
  const child = spawn(file, args, { stdio: descriptorsFor(args) });
  await once(child, 'spawn').catch((/** @type {unknown} */ cause) => {
    throw new Error(`${file} cannot run (${codeOf(cause)}); delete it, or install Node 24`, { cause });
  });
  /** @type {ReturnType<typeof startRelay>} */
  let relay;
  for (const signal of endingSignals)
    process.on(signal, () => {
      relay.stdin.end(`${signal.replace('SIG', '')}\n`);
      relay = startRelay(child.pid);
    });
  relay = startRelay(child.pid);
  onNpmExit(() => child.kill('SIGTERM'));
  await once(child, 'exit');
  const { exitCode: code, signalCode: signal } = child;
  relay.kill('SIGKILL');
  if (signal === null) process.exit(code);
  else endBy(signal);
}

/** @param {NodeJS.Signals} signal */
export function endBy(signal) {
  process.removeAllListeners(signal).kill(process.pid, signal);
  // The first process of a container survives its own signals.
  process.exit(128 + constants.signals[signal]);
}

/**
 * A shell that passes on one signal, or SIGKILL if this process vanishes. Ctrl-C reaches the whole process group, and the program would
 * take a copy for a second Ctrl-C, and skip its clean-up. Such a signal ends the shell too, so that no copy is sent.
 * @param {number | undefined} pid
 */
function startRelay(pid) {
  const script = `read -r signal || signal=KILL; kill -s "$signal" ${pid}`;
  const shell = spawn('/bin/sh', ['-c', script], { stdio: ['pipe', 'ignore', 'ignore'] });
  shell.stdin.on('error', () => undefined);
  return shell;
}

/**
 * A signal to npm ends only the shell that runs the command. The program watches its parent for that, but this process is in between.
 * @param {() => void} listener
 */
function onNpmExit(listener) {
  if (process.env['npm_lifecycle_event'] === undefined) return;
  const checking = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(checking);
    listener();
  }, parentCheckMs);
}

/**
 * The standard streams, and the pipes of a shell's `<(command)`, which Node would close.
 * @param {string[]} args
 */
function descriptorsFor(args) {
  const text = [...args, ...Object.values(process.env)].join(' ');
  const named = [...text.matchAll(/\/(?:dev|proc\/self)\/fd\/(\d+)/g)].filter(([path]) => existsSync(path));
  const kept = [0, 1, 2, ...named.map(([, number]) => Number(number))];
  return Array.from({ length: Math.max(...kept) + 1 }, (_, each) => (kept.includes(each) ? each : 'ignore'));
}

/** @param {unknown} error */
export function codeOf(error) {
  return /** @type {NodeJS.ErrnoException} */ (error).code;
}
