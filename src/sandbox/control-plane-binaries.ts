/**
 * Provides the sandbox's kube-apiserver and etcd: from `KUBEBUILDER_ASSETS`, the cache, the official release, or a build from Go
 * modules, in this order.
 */
import { access, constants } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import { LockwardenError, messageOf } from '../errors.ts';
import { cacheFolder, ensureEntry } from './cache-entry.ts';
import { downloadEnvtest, type DownloadOptions } from './envtest-release.ts';
import { gibibyte, requireSpace } from './free-space.ts';
import { findGo, goBuild, type BuildOptions } from './go-program.ts';
import * as pins from './pins.ts';
import { withElapsed } from '../print/progress.ts';
import { runCommand } from './run-command.ts';

/** The paths of both binaries, and the version of kube-apiserver, such as `1.36.3`. */
export interface ControlPlaneBinaries {
  readonly kubeApiserver: string;
  readonly etcd: string;
  readonly version: string;
}

type Options = BuildOptions & DownloadOptions;

const binaries = ['kube-apiserver', 'etcd'] as const;
type Binary = (typeof binaries)[number];

const versionPatterns = {
  'kube-apiserver': /Kubernetes v(\d+\.\d+\.\d+)/,
  etcd: /etcd Version: (\d+\.\d+\.\d+)/,
};

const programs = [
  { name: 'etcd', version: pins.etcdVersion, packagePath: 'go.etcd.io/etcd/server/v3' },
  {
    name: 'kube-apiserver',
    version: pins.kubernetesVersion,
    packagePath: 'k8s.io/kubernetes/cmd/kube-apiserver',
    // Without `gitVersion` it reports v0.0.0-master, and clients that compare versions refuse it.
    linkerFlags: `-s -w -X k8s.io/component-base/version.gitVersion=v${pins.kubernetesVersion}`,
  },
] as const;

/**
 * Finds kube-apiserver and etcd, or downloads or builds them once. Runs both to verify that they work.
 *
 * @throws LockwardenError with one sentence that says what to do.
 */
export function ensureControlPlane(options: Options = {}): Promise<ControlPlaneBinaries> {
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
  const found = await workingBinaries(folder, options).catch((error: unknown) => {
    throw unusable(`cannot be used: ${messageOf(error)}`);
  });
  const [major, minor = 0] = found.version.split('.').map(Number);
  const oldest = pins.oldestKubernetes;
  if (major !== oldest.major || minor >= oldest.minor) return found;
  throw unusable(
    `has kube-apiserver \`${found.version}\`; lockwarden needs ${oldest.major}.${oldest.minor} or newer`,
  );
}

async function fromCache(root: string, options: Options): Promise<ControlPlaneBinaries> {
  const { platform, arch } = process;
  if (platform !== 'linux' && platform !== 'darwin') {
    const problem = `the embedded control plane runs on Linux and macOS, not on \`${platform}\``;
    throw new LockwardenError('ToolMissing', `${problem}; name a cluster with --kubeconfig`);
  }
  const name = `control-plane-v${pins.kubernetesVersion}-etcd-v${pins.etcdVersion}-envtest-v${pins.envtestVersion}-${platform}-${arch}`;
  const make = (folder: string): Promise<string> => downloadOrBuild(root, folder, options);
  const folder = await ensureEntry(root, { name, files: binaries, make }, options);
  return workingBinaries(folder, options).catch((error: unknown) => {
    throw new LockwardenError('StorageFailed', `${messageOf(error)}; remove \`${folder}\` and start again`);
  });
}

async function downloadOrBuild(root: string, folder: string, options: Options): Promise<string> {
  // LIMIT: an archive of 50 MiB and its three binaries of 240 MiB, rounded up.
  await requireSpace([{ folder: root, bytes: gibibyte / 2 }]);
  try {
    const line = `downloading kube-apiserver and etcd (envtest ${pins.envtestVersion})`;
    await withElapsed(line, options, () => downloadEnvtest(folder, options));
    requireVersion('kube-apiserver', (await workingBinaries(folder, options)).version, pins.envtestVersion);
    return 'download';
  } catch (error) {
    options.signal?.throwIfAborted();
    // The message of a fetch error is only "fetch failed". The details are in its cause.
    const details = error instanceof Error && error.cause instanceof Error ? `: ${error.cause.message}` : '';
    options.progress?.(`no download: ${messageOf(error)}${details}; building from Go modules instead`);
  }
  await build(root, folder, { ...options, advice: pins.installAdvice });
  return 'build';
}

async function build(root: string, folder: string, options: Options): Promise<void> {
  const go = await findGo(pins.moduleFolder('kube-apiserver'), options);
  // LIMIT: measured on linux/amd64 with Go 1.26: compiling both adds 2.3 GiB to Go's build cache, their modules are 0.8 GiB,
  // and the binaries 0.13 GiB, of which the linker holds a copy. Each is rounded up by a quarter or more.
  await requireSpace([
    { folder: root, bytes: gibibyte / 4 },
    { folder: go.buildCache, bytes: 3 * gibibyte },
    { folder: go.moduleCache, bytes: gibibyte },
  ]);
  for (const program of programs) {
    const { name, version } = program;
    await withElapsed(`building ${name} ${version} from Go modules (once, some minutes)`, options, () =>
      goBuild({ ...program, moduleDir: pins.moduleFolder(name) }, folder, options),
    );
    requireVersion(name, await versionOf(folder, name, options), version);
  }
}

/** Rejects unless both binaries run and print their versions. */
async function workingBinaries(folder: string, options: Options): Promise<ControlPlaneBinaries> {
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
  throw new LockwardenError('ToolFailed', `${problem}; ${pins.installAdvice}`);
}
