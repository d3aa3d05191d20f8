/**
 * `npm run test:oldest`: the integration tests on the oldest Kubernetes that lockwarden supports, whose kube-apiserver is built
 * from Go modules, once. Arguments go to vitest: `npm run test:oldest -- test/integration/serve.test.ts`.
 */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { messageOf } from '../../src/runtime/errors.ts';
import { ensureCacheEntry } from '../../src/sandbox/cache-entry.ts';
import { cacheFolder } from '../../src/sandbox/cache-folder.ts';
import { ensureControlPlaneBinaries } from '../../src/sandbox/control-plane-binaries.ts';
import { goBuild } from '../../src/sandbox/go-program.ts';
import { minimumKubernetesVersion } from '../../src/sandbox/pins.ts';
import { showProgress, withElapsedTime, type ProgressSink } from '../../src/text/print/progress.ts';

const moduleDir = fileURLToPath(new URL('kube-apiserver', import.meta.url));
/** As in kube-apiserver/go.mod: the last release of the oldest minor version. */
const version = `${minimumKubernetesVersion.major}.${minimumKubernetesVersion.minor}.14`;

/** Returns a folder with the oldest kube-apiserver and the sandbox's usual etcd. */
async function assets(progress: ProgressSink): Promise<string> {
  const env = { ...process.env, KUBEBUILDER_ASSETS: undefined };
  const { etcd } = await ensureControlPlaneBinaries({ env, progress, needsNewest: true });
  const root = cacheFolder(env);
  const name = `control-plane-v${version}`;
  const make = async (folder: string): Promise<string> => {
    const program = {
      name: 'kube-apiserver',
      moduleDir,
      packagePath: 'k8s.io/kubernetes/cmd/kube-apiserver',
      // Without `gitVersion` it reports v0.0.0-master, and clients that compare versions reject it.
      linkerFlags: `-s -w -X k8s.io/component-base/version.gitVersion=v${version}`,
    };
    await withElapsedTime(
      `building kube-apiserver ${version} from Go modules (once, some minutes)`,
      { progress },
      () => goBuild(program, folder, { env }),
    );
    await copyFile(etcd, join(folder, 'etcd'));
    return 'build';
  };
  const entry = { name, files: ['kube-apiserver', 'etcd'], make };
  return ensureCacheEntry(root, entry, { progress });
}

async function run(folder: string, args: readonly string[]): Promise<number> {
  const projects = ['--project', 'smoke', '--project', 'integration'];
  const { exitCode } = await execa('vitest', ['run', ...projects, ...args], {
    stdio: 'inherit',
    env: { KUBEBUILDER_ASSETS: folder },
    reject: false,
  });
  return exitCode ?? 1;
}

const shown = showProgress(process.stdout);
try {
  const folder = await assets(shown.progress);
  shown.done();
  process.exitCode = await run(folder, process.argv.slice(2));
} catch (error) {
  shown.done();
  process.stderr.write(`test:oldest: ${messageOf(error)}\n`);
  process.exitCode = 1;
}
