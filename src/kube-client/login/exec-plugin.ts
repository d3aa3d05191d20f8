/**
 * Runs a kubeconfig's exec credential plugin and caches the result. It replaces the code of client-node, which in 2.0.1 gives a plugin no
 * `KUBERNETES_EXEC_INFO`, from which plugins learn the API version, the cluster, and whether they may prompt.
 * SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
 */
import { spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { systemClock } from '../../runtime/clock.ts';
import { isMissingProgram } from '../../runtime/missing-program.ts';
import { isObject, parseJson, stringFieldsOf, asUnchecked, type JsonObject } from '../../general/json.ts';
import type { ExecConfig } from './kubeconfig-fields.ts';

export interface ExecPlugin {
  readonly exec: ExecConfig;
  readonly cluster: JsonObject | null;
  /** Whether a person may be present to log in. That needs no terminal: many plugins open a browser or print a code. */
  readonly isAttended: boolean;
}

/** The status of an ExecCredential: a token, or a certificate and its key as PEM. */
interface PluginCredential {
  readonly token: string;
  readonly clientCertificateData: string;
  readonly clientKeyData: string;
  readonly expirationTimestamp: string;
}

interface Run {
  readonly startedMs: number;
  readonly credential: Promise<PluginCredential>;
}

/** LIMIT: kubectl waits forever for an interactive login, but the codes of a browser login usually expire within this time. */
export const loginTimeoutMs = 15 * 60_000;
/** LIMIT: a plugin that runs longer is killed, because all requests of the process wait for it. */
const unattendedMs = 60_000;
/** LIMIT: a failed login is cached this long, so that the next requests do not prompt a person who has just cancelled it. */
const failureCachedMs = 5_000;
/** LIMIT: a failed plugin's message may arrive on stderr just after it has exited. */
const lateStderrMs = 1_000;

const clock = systemClock();
/** The latest run of each plugin. The whole process shares it, so that a plugin does not prompt each time the kubeconfig is loaded. */
const runs = new Map<string, Run>();

/** Runs the plugin for a credential, which is then cached until it expires. @throws Error with one sentence for the user */
export async function getPluginCredential(plugin: ExecPlugin): Promise<PluginCredential> {
  const key = JSON.stringify(plugin);
  const cached = runs.get(key);
  if (cached !== undefined) {
    const credential = await cached.credential;
    // A missing `expirationTimestamp` parses as NaN, so such a credential never expires.
    if (!(Date.parse(credential.expirationTimestamp) <= clock.wallMs())) return credential;
    if (runs.get(key) === cached) runs.delete(key);
  }
  const run = runs.getOrInsertComputed(key, () => ({
    startedMs: performance.now(),
    credential: runPlugin(plugin),
  }));
  try {
    return await run.credential;
  } catch (error) {
    const forget = (): void => {
      if (runs.get(key) === run) runs.delete(key);
    };
    if (plugin.isAttended) setTimeout(forget, failureCachedMs).unref();
    else forget();
    throw error;
  }
}

/** Forgets the cached credential after a 401, unless the plugin has run since the request was sent. */
export function discardCredential(plugin: ExecPlugin, sentMs: number): void {
  const key = JSON.stringify(plugin);
  if ((runs.get(key)?.startedMs ?? 0) < sentMs) runs.delete(key);
}

async function runPlugin(plugin: ExecPlugin): Promise<PluginCredential> {
  const { exec, cluster } = plugin;
  const { command, interactiveMode: mode } = exec;
  const interactive = mode !== 'Never' && isatty(0);
  if (mode === 'Always' && !interactive)
    throw new Error(`\`${command}\` needs a terminal as its standard input`);
  const information = {
    apiVersion: exec.apiVersion || undefined,
    kind: 'ExecCredential',
    spec: { ...(cluster !== null && { cluster }), interactive },
  };
  const output = await outputOf(plugin, interactive, JSON.stringify(information));
  const { status } = asUnchecked<{ status: PluginCredential }>(parseJson(output));
  if (!isObject(status)) throw new Error(`\`${command}\` did not print an ExecCredential as JSON`);
  return stringFieldsOf(status, ['token', 'clientCertificateData', 'clientKeyData', 'expirationTimestamp']);
}

async function outputOf(plugin: ExecPlugin, interactive: boolean, information: string): Promise<string> {
  const { exec, isAttended } = plugin;
  const { command } = exec;
  const env = exec.env.map(({ name, value }) => [name, value] as const);
  const child = spawn(command, exec.args, {
    stdio: [interactive ? 'inherit' : 'ignore', 'pipe', 'pipe'],
    timeout: isAttended || interactive ? loginTimeoutMs : unattendedMs,
    env: { ...process.env, ...Object.fromEntries(env), KUBERNETES_EXEC_INFO: information },
  });
  // Plugins print their login prompts on stderr.
  if (isAttended || process.stderr.isTTY) child.stderr.pipe(process.stderr, { end: false });
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => (stderr += chunk));
  // A browser that the plugin opens inherits the pipe and keeps it open, which must not keep this process alive.
  if (child.stderr instanceof Socket) child.stderr.unref();
  const { promise: ended, resolve, reject } = Promise.withResolvers<number | null>();
  child.once('error', reject).once('exit', resolve);
  try {
    const [stdout, code] = await Promise.all([text(child.stdout), ended]);
    if (code === 0) return stdout;
    if (!child.stderr.readableEnded) await delay(lateStderrMs);
    const last = stderr.trim().split('\n').at(-1) ?? '';
    const how = code === null ? `was ended by ${String(child.signalCode)}` : `ended with exit code ${code}`;
    throw new Error(last === '' ? `\`${command}\` ${how}` : last);
  } catch (error) {
    if (!isMissingProgram(error, command)) throw error;
    const hint = exec.installHint.trim().replaceAll(/\s+/g, ' ');
    const advice = hint === '' ? 'install it, or correct the kubeconfig' : hint;
    throw new Error(`\`${command}\` is not installed: ${advice}`, { cause: error });
  }
}
