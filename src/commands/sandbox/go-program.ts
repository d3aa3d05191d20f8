/** Builds programs from Go modules that are committed with their go.sum. */
import { createHash } from 'node:crypto';
import { readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';

import { LockwardenError, messageOf } from '../../runtime/errors.ts';
import { cacheFolder, ensureCacheEntry, resetBuildLogFile } from './cache-entry.ts';
import { missingGoAdvice, minimumGoVersion } from './pins.ts';
import { runShowingElapsedTime, type ProgressOptions } from '../../text/print/progress.ts';
import { runCommand, type CommandResult } from './run-command.ts';

export interface GoProgram {
  /** The name of the binary, of its build log and of its cache entries. */
  readonly name: string;
  /** The folder of go.mod. */
  readonly moduleDir: string;
  /** The package to build, such as `./elector`. */
  readonly packagePath: string;
}

export interface BuildOptions extends ProgressOptions {
  /** Provides `PATH`, the cache location and Go's settings. */
  readonly env?: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal;
  /** The end of the error message if Go is missing or fails. */
  readonly advice?: string;
}

/** LIMIT: 64 bits of the digest are enough to distinguish the versions of one folder. */
const keyDigits = 16;

/** Turns off cross-compilation, workspaces and cgo. */
const hostSettings = { CGO_ENABLED: '0', GO111MODULE: 'on', GOOS: '', GOARCH: '', GOWORK: 'off' };

/**
 * Returns the path of the program. It is built once for each version of its sources, and only the build needs Go.
 *
 * @throws LockwardenError `ToolMissing`, `ToolFailed` or `StorageFailed`.
 */
export async function buildGoProgramIfNotCached(
  program: GoProgram,
  options: BuildOptions = {},
): Promise<string> {
  const { name } = program;
  const make = async (folder: string): Promise<string> => {
    const { version } = await findGo(program.moduleDir, options);
    await runShowingElapsedTime(`building ${name} with ${version}`, options, () =>
      goBuild(program, folder, options),
    );
    return 'build';
  };
  const entry = { name: `${name}-${await sourcesDigest(program)}`, files: [name], make };
  return join(await ensureCacheEntry(cacheFolder(options.env ?? process.env), entry, options), name);
}

/**
 * Finds Go in `PATH`. Runs `go env` inside the module, so that a toolchain that Go downloads automatically counts too.
 *
 * @throws LockwardenError `ToolMissing` if there is none or it is too old.
 */
export async function findGo(
  moduleDir: string,
  { env = process.env, signal, advice = missingGoAdvice }: BuildOptions,
): Promise<Record<'version' | 'buildCache' | 'moduleCache', string>> {
  const unusable = (problem: string): Error => new LockwardenError('ToolMissing', `${problem}; ${advice}`);
  const args = ['env', 'GOVERSION', 'GOCACHE', 'GOMODCACHE'];
  const inModule = { env: { ...env, ...hostSettings }, cwd: moduleDir, signal };
  const result = await runCommand('go', args, inModule).catch((error: unknown) => {
    signal?.throwIfAborted();
    throw unusable(`Go was not found (${messageOf(error)})`);
  });
  const [version = '', buildCache = '', moduleCache = ''] = result.stdout.split('\n');
  const [, major, minor] = /^go(\d+)\.(\d+)/.exec(version)?.map(Number) ?? [];
  if (result.exitCode !== 0 || minor === undefined) throw unusable(`\`go env\` failed (${lastLine(result)})`);
  if (major === minimumGoVersion.major && minor < minimumGoVersion.minor)
    throw unusable(`Go is too old (\`${version}\`)`);
  return { version, buildCache, moduleCache };
}

/**
 * Builds a program into `folder`, verified against the module's go.sum whatever `GOFLAGS` and `GOPROXY` say.
 *
 * @throws LockwardenError `ToolFailed`, with the last line that the compiler printed and the path of its log.
 */
export async function goBuild(
  { name, moduleDir, packagePath, linkerFlags = '-s -w' }: GoProgram & { readonly linkerFlags?: string },
  folder: string,
  { env = process.env, signal, advice = missingGoAdvice }: BuildOptions,
): Promise<void> {
  const logFile = await resetBuildLogFile(env, name);
  const flags = ['-mod=readonly', '-trimpath', '-buildvcs=false', `-ldflags=${linkerFlags}`];
  const inModule = { env: { ...env, ...hostSettings }, cwd: moduleDir, signal, logFile };
  const result = await runCommand('go', ['build', ...flags, '-o', join(folder, name), packagePath], inModule);
  if (result.exitCode === 0) return;
  const problem = `building \`${packagePath}\` failed (${lastLine(result)}; log in \`${logFile}\`)`;
  throw new LockwardenError('ToolFailed', `${problem}; ${advice}`);
}

async function sourcesDigest({ moduleDir, packagePath }: GoProgram): Promise<string> {
  const hash = createHash('sha256').update(`${packagePath}\0`);
  const files = await readdir(moduleDir, { recursive: true });
  for (const file of files.filter((name) => /(\.go|go\.mod|go\.sum)$/.test(name)).sort()) {
    const content = await readFile(join(moduleDir, file));
    hash.update(`${file}\0`).update(content).update('\0');
  }
  return hash.digest('hex').slice(0, keyDigits);
}

function lastLine({ lastLines, exitCode }: CommandResult): string {
  return lastLines.at(-1)?.trim() ?? `exit code ${String(exitCode)}`;
}
