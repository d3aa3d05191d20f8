/** `npm run deploy`: from this checkout into a cluster. It needs kubectl, and crane or Docker. Only the manifests of `--print` go to standard output. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommanderError } from 'commander';
import { createKubeClient, type KubeClient } from '../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import { exitCodeOf, LockwardenError, messageOf } from '../../src/runtime/errors.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { prepareBuild } from '../image/build.ts';
import { buildProgram, contentTag, programFolder } from '../image/program.ts';
import { pushImage } from '../image/push.ts';
import { findKind } from '../kind/kind-program.ts';
import { objectsIn, renderedWith, root, type Patch } from '../render.ts';
import { isInstalled, outputOf, run } from '../run.ts';
import { deployOptionsOf, type DeployOptions } from './flags.ts';
import { chooseNamespace } from './namespace.ts';
import { prometheusPatches, pullSecretPatches } from './patches.ts';
import { prometheusWarnings } from './prometheus.ts';
import { choosePullSecrets } from './pull-secret.ts';
import { awaitRollout, type Obstacle } from './rollout.ts';

const passwordHint = 'If the registry needs a password, see docs/install.md#a-registry-with-a-password.';

async function deploy(options: DeployOptions): Promise<void> {
  const { context, namespace, pullSecret } = options;
  if (options.print) {
    const patches = pullSecretPatches(pullSecret === null ? [] : [pullSecret]);
    process.stdout.write(await shipAndRender(options, namespace, patches));
    return;
  }
  const client = createKubeClient(loadKubeconfig({ context: context ?? undefined }));
  try {
    await install(client, options);
  } finally {
    client.close();
  }
}

async function install(client: KubeClient, options: DeployOptions): Promise<void> {
  console.error(`Installing into the cluster at ${client.server}`);
  // The cluster is asked first, so that a wrong context or a missing Secret does not cost a build.
  const namespace = await chooseNamespace(client, options.namespace);
  const manifests = await shipAndRender(options, namespace, await patchesFor(client, namespace, options));
  const contextFlags = options.context === null ? [] : [`--context=${options.context}`];
  apply(manifests, contextFlags);
  if (options.components.includes('service-monitor'))
    for (const warning of await prometheusWarnings(client, namespace)) console.error(warning);
  const obstacle = await awaitRollout(namespace, { client, clock: systemClock(), sleep, say: console.error });
  if (obstacle !== null)
    throw new LockwardenError(
      'ToolFailed',
      failureText(obstacle, ['kubectl', ...contextFlags, '-n', namespace].join(' ')),
    );
  console.error(`Now run: ${['npm run -s lockwarden -- status --wait', ...contextFlags].join(' ')}`);
}

async function patchesFor(
  client: KubeClient,
  namespace: string,
  options: DeployOptions,
): Promise<readonly Patch[]> {
  const pullSecrets = await choosePullSecrets(client, namespace, options.pullSecret);
  const forPrometheus = options.components.includes('service-monitor') ? await prometheusPatches(client) : [];
  if (forPrometheus === null)
    console.error(
      'The cluster has no Prometheus or several, so the default names are used (docs/alerts.md#set-up)',
    );
  return [...pullSecretPatches(pullSecrets), ...(forPrometheus ?? [])];
}

async function shipAndRender(
  options: DeployOptions,
  namespace: string | null,
  patches: readonly Patch[],
): Promise<string> {
  const image = { newName: options.repository, newTag: await shipImage(options) };
  return renderedWith(
    { components: options.components, image, patches, ...(namespace !== null && { namespace }) },
    (folder) => Promise.resolve(run('kubectl', ['kustomize', folder], { isCaptured: true })),
  );
}

function apply(manifests: string, contextFlags: readonly string[]): void {
  const kubectl = (args: readonly string[], input: string): string =>
    run('kubectl', [...contextFlags, ...args], { input });
  // The policies of components need their CRDs first.
  const crds = objectsIn(manifests).filter(({ kind }) => kind === 'CustomResourceDefinition');
  const crdList = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: crds });
  kubectl(['apply', '--filename=-'], crdList);
  kubectl(['wait', '--for=condition=Established', '--filename=-'], crdList);
  kubectl(['apply', '--filename=-'], manifests);
}

function failureText({ reason, pod }: Obstacle, kubectl: string): string {
  const lines = [
    `the new pods do not get ready: ${reason}`,
    'The manifests stay applied, and Kubernetes keeps trying.',
  ];
  if (/ErrImagePull|ImagePullBackOff/.test(reason)) lines.push(passwordHint);
  else if (pod !== null) lines.push(`If the pod has started, read its log: ${kubectl} logs ${pod}`);
  if (pod !== null)
    lines.push(`After a repair, this skips the pause before the next attempt: ${kubectl} delete pod ${pod}`);
  return lines.join('\n');
}

/** Builds the image, and pushes or loads it. Resolves to its tag. */
async function shipImage(options: DeployOptions): Promise<string> {
  const { repository, kind } = options;
  const usesCrane = kind === null && isInstalled('crane');
  if (kind === null && !usesCrane && !isInstalled('docker'))
    throw new LockwardenError(
      'ToolMissing',
      'install crane or Docker to build the image (docs/install-options.md#the-image)',
    );
  const tag = await (usesCrane ? shipWithCrane(repository) : shipWithDocker(options)).catch(
    (error: unknown) => {
      if (kind !== null || !(error instanceof LockwardenError) || error.code !== 'ToolFailed') throw error;
      throw new LockwardenError(
        'ToolFailed',
        `the image was not pushed; the reason is above\n${passwordHint}\nSome registries, such as Amazon ECR, need the repository to exist first: ${repository}`,
      );
    },
  );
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
  const built = `lockwarden:${ownVersion()}`;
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
