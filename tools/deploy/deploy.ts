/** `npm run deploy`: from this checkout into a cluster. It needs docker and kubectl. Only the manifests of `--print` go to standard output. */
import { spawnSync } from 'node:child_process';
import { CommanderError } from 'commander';
import { createKubeClient } from '../../src/api-server/client.ts';
import { loadKubeconfig } from '../../src/api-server/kubeconfig.ts';
import { exitCodeOf, LockwardenError, messageOf } from '../../src/errors.ts';
import { version } from '../../src/version.ts';
import { prepareBuild } from '../image/build.ts';
import { findKind } from '../kind/kind-program.ts';
import { objectsIn, renderedWith } from '../render.ts';
import { deployOptionsOf, type DeployOptions } from './flags.ts';
import { chooseNamespace } from './namespace.ts';

async function deploy(options: DeployOptions): Promise<void> {
  const { components, context, repository, print } = options;
  // The cluster is asked first, so that a wrong context does not cost a build.
  const namespace = print ? options.namespace : await namespaceInCluster(options);
  const image = { newName: repository, newTag: await shipImage(options) };
  const manifests = await renderedWith(
    { components, image, ...(namespace !== null && { namespace }) },
    (folder) => Promise.resolve(run('kubectl', ['kustomize', folder], { isCaptured: true })),
  );
  if (print) {
    process.stdout.write(manifests);
    return;
  }
  const contextFlags = context === null ? [] : [`--context=${context}`];
  const kubectl = (args: readonly string[], input = ''): string =>
    run('kubectl', [...contextFlags, ...args], { input });
  // The policies of components need their CRDs first.
  const crds = objectsIn(manifests).filter(({ kind }) => kind === 'CustomResourceDefinition');
  const crdList = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: crds });
  kubectl(['apply', '--filename=-'], crdList);
  kubectl(['wait', '--for=condition=Established', '--filename=-'], crdList);
  kubectl(['apply', '--filename=-'], manifests);
  kubectl([`--namespace=${namespace ?? ''}`, 'rollout', 'status', 'deployment/lockwarden']);
  console.error(`Now run: ${['npm run -s lockwarden -- status --wait', ...contextFlags].join(' ')}`);
}

async function namespaceInCluster({ context, namespace }: DeployOptions): Promise<string> {
  const client = createKubeClient(loadKubeconfig({ context: context ?? undefined }));
  try {
    console.error(`Installing into the cluster at ${client.server}`);
    return await chooseNamespace(client, namespace);
  } finally {
    client.close();
  }
}

/** Builds the image, and pushes or loads it. Resolves to its tag, which changes with the content, so that a new build is rolled out. */
async function shipImage({ repository, kind }: DeployOptions): Promise<string> {
  const built = `lockwarden:${version()}`;
  run('docker', await prepareBuild(built));
  const id = run('docker', ['image', 'inspect', '--format={{.Id}}', built], { isCaptured: true });
  const tag = `${version()}-${id.replace('sha256:', '').slice(0, 12)}`;
  const image = `${repository}:${tag}`;
  run('docker', ['tag', built, image]);
  if (kind === null) run('docker', ['push', image]);
  else run(await findKind(process.env, console.error), ['load', 'docker-image', `--name=${kind}`, image]);
  console.error(`For Helm: --set image.repository=${repository},image.tag=${tag}`);
  return tag;
}

/** Shows the command's output on standard error, unless it is captured. @throws LockwardenError `ToolMissing`, `ToolFailed` */
function run(command: string, args: readonly string[], { input = '', isCaptured = false } = {}): string {
  const stdio = ['pipe' as const, isCaptured ? ('pipe' as const) : process.stderr, process.stderr];
  const { status, error, stdout } = spawnSync(command, args, { input, stdio, encoding: 'utf8' });
  if (error !== undefined && status === null)
    throw new LockwardenError('ToolMissing', `${command} cannot be run: ${error.message}`);
  if (status !== 0) throw new LockwardenError('ToolFailed', `\`${[command, ...args].join(' ')}\` failed`);
  return isCaptured ? stdout : '';
}

try {
  await deploy(deployOptionsOf(process.argv.slice(2)));
} catch (error) {
  if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : 2;
  else {
    console.error(`deploy: ${messageOf(error)}`);
    process.exitCode = exitCodeOf(error);
  }
}
