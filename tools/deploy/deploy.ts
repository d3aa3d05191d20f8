/** `npm run deploy`: from this checkout into a cluster. It needs kubectl, and crane or Docker. Only the manifests of `--print` go to standard output. */
import { join } from 'node:path';
import { CommanderError } from 'commander';
import { createKubeClient } from '../../src/api-server/client.ts';
import { loadKubeconfig } from '../../src/api-server/kubeconfig.ts';
import { exitCodeOf, LockwardenError, messageOf } from '../../src/runtime/errors.ts';
import { version } from '../../src/runtime/version.ts';
import { prepareBuild } from '../image/build.ts';
import { buildProgram, contentTag, programFolder } from '../image/program.ts';
import { pushImage } from '../image/push.ts';
import { findKind } from '../kind/kind-program.ts';
import { objectsIn, renderedWith, root } from '../render.ts';
import { isInstalled, outputOf, run } from '../run.ts';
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

/** Builds the image, and pushes or loads it. Resolves to its tag. */
async function shipImage(options: DeployOptions): Promise<string> {
  const { repository, kind } = options;
  const usesCrane = kind === null && isInstalled('crane');
  if (kind === null && !usesCrane && !isInstalled('docker'))
    throw new LockwardenError('ToolMissing', 'install crane or Docker to build the image (docs/image.md)');
  const tag = usesCrane ? await shipWithCrane(repository) : await shipWithDocker(options);
  console.error(`For Helm: --set image.repository=${repository},image.tag=${tag}`);
  return tag;
}

async function shipWithCrane(repository: string): Promise<string> {
  const program = join(root, programFolder);
  await buildProgram(program);
  const { tag, images } = pushImage({ program, repository, base: process.env['BASE'] });
  console.error(`The image runs on ${[...images.keys()].join(' and ')}`);
  return tag;
}

async function shipWithDocker({ repository, kind }: DeployOptions): Promise<string> {
  const built = `lockwarden:${version()}`;
  run('docker', await prepareBuild(built));
  const tag = contentTag(outputOf('docker', ['image', 'inspect', '--format={{.Id}}', built]));
  const image = `${repository}:${tag}`;
  run('docker', ['tag', built, image]);
  if (kind === null) run('docker', ['push', image]);
  else run(await findKind(process.env, console.error), ['load', 'docker-image', `--name=${kind}`, image]);
  return tag;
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
