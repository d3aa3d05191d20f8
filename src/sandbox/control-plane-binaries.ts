/**
 * Provides the kube-apiserver and etcd binaries for the embedded control plane. The sources are, in this order: `KUBEBUILDER_ASSETS`, the
 * cache, the official envtest release, conda-forge, and a build from Go modules.
 */
import { access, constants } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import { LockwardenError, messageOf } from '../runtime/errors.ts';
import { ensureCacheEntry, findCacheEntry, type BinaryCacheEntry } from './cache-entry.ts';
import { cacheFolder } from './cache-folder.ts';
import { findConda, installFromConda } from './conda-forge.ts';
import { downloadEnvtest, type EnvtestDownloadOptions } from './envtest-release.ts';
import { gibibyte, requireFreeSpace } from './free-space.ts';
import { findGo, goBuild, type GoBuildOptions } from './go-program.ts';
import * as pins from './pins.ts';
import { withElapsedTime } from '../text/print/progress.ts';
import { runCommand } from './run-command.ts';

/** The paths of both binaries, and the version of kube-apiserver, such as `1.36.3`. */
export interface ControlPlaneBinaries {
  readonly kubeApiserver: string;
  readonly etcd: string;
  readonly version: string;
}

interface Options extends GoBuildOptions, Pick<EnvtestDownloadOptions, 'source'> {
  /** Skips conda-forge, which has an older Kubernetes, even if that means a build from source. */
  readonly needsNewest?: boolean;
}

const binaries = ['kube-apiserver', 'etcd'] as const;
type Binary = (typeof binaries)[number];

const versionPatterns = {
  'kube-apiserver': /Kubernetes v(\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.\d+)?)/,
  etcd: /etcd Version: (\d+\.\d+\.\d+)/,
};

const programs = [
  { name: 'etcd', version: pins.etcdVersion, packagePath: 'go.etcd.io/etcd/server/v3' },
  {
    name: 'kube-apiserver',
    version: pins.kubernetesVersion,
    packagePath: 'k8s.io/kubernetes/cmd/kube-apiserver',
    // Without `gitVersion`, kube-apiserver reports v0.0.0-master, and clients that compare versions reject it.
    linkerFlags: `-s -w -X k8s.io/component-base/version.gitVersion=v${pins.kubernetesVersion}`,
  },
] as const;

/**
 * Finds, downloads or builds kube-apiserver and etcd, and runs both to verify that they work.
 *
 * @throws LockwardenError whose message tells the user what to do.
 */
export function ensureControlPlaneBinaries(options: Options = {}): Promise<ControlPlaneBinaries> {
  const { env = process.env } = options;
  const assets = env['KUBEBUILDER_ASSETS'] ?? '';
  return assets === '' ? fromCache(cacheFolder(env), options) : fromAssets(resolve(assets), options);
}

async function fromAssets(folder: string, options: Options): Promise<ControlPlaneBinaries> {
  const unusable = (why: string): Error =>
    new LockwardenError('ToolMissing', `\`KUBEBUILDER_ASSETS\` ${why}`);
  const advice = 'point it to a folder with kube-apiserver and etcd, or unset it';
  for (const name of binaries) {
    await access(join(folder, name), constants.X_OK).catch(() => {
      throw unusable(`names \`${folder}\`, which has no executable \`${name}\`; ${advice}`);
    });
  }
  const found = await verifyBinaries(folder, options).catch((error: unknown) => {
    throw unusable(`cannot be used: ${messageOf(error)}`);
  });
  const [major, minor = 0] = found.version.split('.').map(Number);
  const oldest = pins.minimumKubernetesVersion;
  if (major !== oldest.major || minor >= oldest.minor) return found;
  throw unusable(
    `has kube-apiserver \`${found.version}\`; lockwarden needs ${oldest.major}.${oldest.minor} or newer`,
  );
}

async function fromCache(root: string, options: Options): Promise<ControlPlaneBinaries> {
  const { platform } = process;
  if (platform !== 'linux' && platform !== 'darwin') {
    const problem = `the embedded control plane runs on Linux and macOS, not on \`${platform}\``;
    throw new LockwardenError('ToolMissing', `${problem}; name a cluster with --kubeconfig`);
  }
  const folder = (await findCached(root, options)) ?? (await fillCache(root, options));
  return verifyBinaries(folder, options).catch((error: unknown) => {
    throw new LockwardenError('StorageFailed', `${messageOf(error)}; remove \`${folder}\` and start again`);
  });
}

/**
 * The cache entries for the binaries. The older versions from conda-forge have their own entry, so that they are never mistaken for the
 * newest.
 */
function entries(): Record<'newest' | 'conda', Omit<BinaryCacheEntry, 'make'>> {
  const entry = (versions: string) => ({
    name: `control-plane-${versions}-${process.platform}-${process.arch}`,
    files: binaries,
  });
  return {
    newest: entry(`v${pins.kubernetesVersion}-etcd-v${pins.etcdVersion}-envtest-v${pins.envtestVersion}`),
    conda: entry(
      `v${pins.condaPackageVersions.kubernetes}-etcd-v${pins.condaPackageVersions.etcd}-conda-forge`,
    ),
  };
}

async function findCached(root: string, { needsNewest = false }: Options): Promise<string | null> {
  const { newest, conda } = entries();
  return (await findCacheEntry(root, newest)) ?? (needsNewest ? null : findCacheEntry(root, conda));
}

/** Fills the cache from the quickest source that works, and resolves to the entry's folder. */
async function fillCache(root: string, options: Options): Promise<string> {
  const { newest, conda } = entries();
  const from = (entry: Omit<BinaryCacheEntry, 'make'>, make: BinaryCacheEntry['make']): Promise<string> =>
    ensureCacheEntry(root, { ...entry, make }, options);
  const condaProgram = options.needsNewest === true ? null : await findConda(options);
  const building = 'building from Go modules';
  try {
    return await from(newest, (folder) => download(root, folder, options));
  } catch (error) {
    reportFallback(error, 'no download', condaProgram === null ? building : 'using conda-forge', options);
  }
  try {
    if (condaProgram !== null) return await from(conda, (folder) => install(condaProgram, folder, options));
  } catch (error) {
    reportFallback(error, 'nothing from conda-forge', building, options);
  }
  return from(newest, (folder) => build(root, folder, options)).catch((error: unknown) => {
    if (!(error instanceof LockwardenError)) throw error;
    const message = `kube-apiserver and etcd could be neither downloaded nor built: ${error.message}`;
    throw new LockwardenError(error.code, message, { cause: error });
  });
}

/**
 * Reports that a source has failed, and which one is next. It throws instead after an abort or a storage error, which would stop the next
 * attempt too.
 */
function reportFallback(error: unknown, result: string, next: string, { signal, progress }: Options): void {
  signal?.throwIfAborted();
  if (error instanceof LockwardenError && error.code === 'StorageFailed') throw error;
  progress?.(`${result}: ${withCauses(error)}; ${next} instead`);
}

/**
 * Joins an error's message with those of its causes. A `fetch` error says only "fetch failed", and has the details, such as a proxy's
 * response, in its causes.
 */
function withCauses(error: unknown): string {
  const cause = error instanceof Error ? error.cause : undefined;
  return cause instanceof Error ? `${messageOf(error)}: ${withCauses(cause)}` : messageOf(error);
}

async function download(root: string, folder: string, options: Options): Promise<string> {
  // LIMIT: an archive of 50 MiB and its three binaries of 240 MiB, rounded up.
  await requireFreeSpace([{ folder: root, bytes: gibibyte / 2 }]);
  const line = `downloading kube-apiserver and etcd (envtest ${pins.envtestVersion})`;
  await withElapsedTime(line, options, () => downloadEnvtest(folder, options));
  requireVersion('kube-apiserver', (await verifyBinaries(folder, options)).version, pins.envtestVersion);
  return 'download';
}

async function install(condaProgram: string, folder: string, options: Options): Promise<string> {
  const { kubernetes, etcd } = pins.condaPackageVersions;
  // LIMIT: archives of 90 MiB, 290 MiB unpacked, a copy of that, and the channel's index, rounded up.
  await requireFreeSpace([{ folder, bytes: gibibyte }]);
  const line = `installing kube-apiserver ${kubernetes} and etcd ${etcd} from conda-forge with ${condaProgram}`;
  const packages = [`kubernetes-server==${kubernetes}`, `etcd==${etcd}`];
  await withElapsedTime(line, options, () =>
    installFromConda(condaProgram, { packages, programs: binaries, folder }, options),
  );
  requireVersion('kube-apiserver', (await verifyBinaries(folder, options)).version, kubernetes);
  return 'conda-forge';
}

async function build(root: string, folder: string, given: Options): Promise<string> {
  const options = { ...given, advice: pins.missingBinariesAdvice };
  const go = await findGo(pins.goModuleFolder('kube-apiserver'), options);
  // LIMIT: on linux/amd64 with Go 1.26, the build adds 2.3 GiB to Go's build cache and 0.8 GiB to its module cache. The binaries take 0.13
  // GiB, and the linker holds a copy. Each figure is rounded up by a quarter or more.
  await requireFreeSpace([
    { folder: root, bytes: gibibyte / 4 },
    { folder: go.buildCache, bytes: 3 * gibibyte },
    { folder: go.moduleCache, bytes: gibibyte },
  ]);
  for (const program of programs) {
    const { name, version } = program;
    await withElapsedTime(`building ${name} ${version} from Go modules (once, some minutes)`, options, () =>
      goBuild({ ...program, moduleDir: pins.goModuleFolder(name) }, folder, options),
    );
    requireVersion(name, await versionOf(folder, name, options), version);
  }
  return 'build';
}

/** Describes the binaries in `folder`. Throws unless both run and print their versions. */
async function verifyBinaries(folder: string, options: Options): Promise<ControlPlaneBinaries> {
  const version = await versionOf(folder, 'kube-apiserver', options);
  await versionOf(folder, 'etcd', options);
  return { kubeApiserver: join(folder, 'kube-apiserver'), etcd: join(folder, 'etcd'), version };
}

async function versionOf(folder: string, name: Binary, options: Options): Promise<string> {
  const path = join(folder, name);
  const { stdout, lastLines } = await runCommand(path, ['--version'], options).catch((error: unknown) => {
    options.signal?.throwIfAborted();
    return { stdout: '', lastLines: [messageOf(error)] };
  });
  const version = versionPatterns[name].exec(stdout)?.[1];
  if (version !== undefined) return version;
  throw new LockwardenError('ToolFailed', `\`${path}\` does not print its version (${lastLines.join(' ')})`);
}

function requireVersion(name: Binary, actual: string, expected: string): void {
  if (actual === expected) return;
  const problem = `${name} has version \`${actual}\` instead of \`${expected}\``;
  throw new LockwardenError('ToolFailed', problem);
}
