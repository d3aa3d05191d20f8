/**
 * Finds a Docker engine: a running one, or one that a lab starts on machines without a container registry.
 *
 * A lab is a program. `LAB up nodejs` starts an engine with a kind node image and a Debian image. `LAB env` prints shell code that
 * exports the variables for reaching it.
 */
import { access, constants } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { LockwardenError } from '../../src/runtime/errors.ts';
import { withElapsedTime, type ProgressSink } from '../../src/text/print/progress.ts';
import { runCommand } from '../../src/sandbox/run-command.ts';

export const root = fileURLToPath(new URL('../..', import.meta.url));

export interface Engine {
  /** For docker and kind. */
  readonly env: NodeJS.ProcessEnv;
  /** The base image for builds; null: the pinned one. */
  readonly base: string | null;
  /** Image of kind's nodes; null: kind's own. */
  readonly nodeImage: string | null;
}

interface Settings {
  readonly env: NodeJS.ProcessEnv;
  readonly progress: ProgressSink;
  /** Called before a stopped lab is started, so that the caller can stop it later. */
  readonly onLab: (lab: string) => Promise<void>;
}

/** Stands in for the official Node image in a lab. `buildImages` makes it from the lab's Debian. */
export const labBase = 'localhost/lockwarden-node:current';
/** The names of a lab's images. */
export const labDebian = 'localhost/debian:bookworm-slim';
const labNodeImages = 'kindlab/node';

/** The first start of a lab takes about 15 minutes. @throws LockwardenError `ToolMissing`, `ToolFailed` */
export async function findEngine({ env, progress, onLab }: Settings): Promise<Engine> {
  const chosen = { base: env['BASE'] ?? null, nodeImage: env['LOCKWARDEN_KIND_NODE_IMAGE'] ?? null };
  const lab = await labOf(env);
  const labEnv = lab === null ? null : await environmentOf(lab, env);
  const host = env['DOCKER_HOST'];
  const isLabHost = host !== undefined && labEnv?.['DOCKER_HOST'] === host;
  if (!isLabHost && (await dockerAnswers(env))) return { env, ...chosen };
  if (lab === null || labEnv === null) {
    throw new LockwardenError(
      'ToolMissing',
      'no Docker engine answers; start one, or let `LOCKWARDEN_KIND_LAB` name a program that brings one up',
    );
  }
  if (!(await dockerAnswers(labEnv))) await onLab(lab);
  await withElapsedTime(`bringing up a Docker engine with \`${lab} up\``, { progress }, () =>
    run(lab, ['up', 'nodejs'], env),
  );
  return {
    env: labEnv,
    base: chosen.base ?? labBase,
    nodeImage: chosen.nodeImage ?? (await nodeImageIn(labEnv)),
  };
}

/** The lab in `LOCKWARDEN_KIND_LAB`; null if there is none. */
async function labOf(env: NodeJS.ProcessEnv): Promise<string | null> {
  const lab = env['LOCKWARDEN_KIND_LAB'] ?? '';
  if (lab === '') return null;
  try {
    await access(lab, constants.X_OK);
    return lab;
  } catch {
    return null;
  }
}

async function dockerAnswers(env: NodeJS.ProcessEnv): Promise<boolean> {
  try {
    return (await runCommand('docker', ['info'], { env })).exitCode === 0;
  } catch {
    return false;
  }
}

/** Resolves to the command's output. @throws LockwardenError `ToolFailed`, with its last lines */
export async function run(command: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<string> {
  const { exitCode, stdout, lastLines } = await runCommand(command, args, { env });
  if (exitCode === 0) return stdout;
  const line = [command, ...args].join(' ');
  throw new LockwardenError('ToolFailed', `\`${line}\` failed: ${lastLines.join('\n')}`);
}

async function environmentOf(lab: string, env: NodeJS.ProcessEnv): Promise<NodeJS.ProcessEnv> {
  const printed = await run('bash', ['-c', 'eval "$("$0" env)" && env -0', lab], env);
  const entries = printed.split('\0').filter((each) => each.includes('='));
  return Object.fromEntries(
    entries.map((each) => [each.slice(0, each.indexOf('=')), each.slice(each.indexOf('=') + 1)]),
  );
}

async function nodeImageIn(env: NodeJS.ProcessEnv): Promise<string> {
  const listed = await run('docker', ['images', '--format', '{{.Repository}}:{{.Tag}}', labNodeImages], env);
  const [image] = listed.trim().split('\n');
  if (image === undefined || image === '') {
    throw new LockwardenError(
      'ToolFailed',
      `the lab has no image \`${labNodeImages}\`; set LOCKWARDEN_KIND_NODE_IMAGE`,
    );
  }
  return image;
}
