/** `npm run deploy`: ships the image of this checkout with crane or Docker, and runs the installer. Only `--print` writes to standard output. */
import { join } from 'node:path';
import { CommanderError } from 'commander';
import { processIo } from '../../src/commands/cli/io.ts';
import { install, printManifests } from '../../src/commands/install/install.ts';
import type { InstallRequest } from '../../src/commands/install/plan.ts';
import { exitCodeOf, LockwardenError, messageOf } from '../../src/runtime/errors.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { prepareBuild } from '../image/build.ts';
import { root } from '../image/bundle.ts';
import { buildProgram, contentTag, programFolder } from '../image/program.ts';
import { pushImage } from '../image/push.ts';
import { findKind } from '../kind/kind-program.ts';
import { isInstalled, outputOf, run } from '../run.ts';
import { deployOptionsOf, type DeployOptions } from './flags.ts';
import { setAdviceTarget } from '../../src/text/print/advice.ts';

const passwordHint = 'If the registry needs a password, see docs/platforms.md#a-registry-with-a-password.';

function deploy(options: DeployOptions): Promise<number> {
  const { context, namespace, pullSecret } = options;
  const request: InstallRequest = {
    cluster: context === null ? {} : { context },
    namespace,
    // Each run names all its components.
    components: { added: options.components, removed: [], keepsInstalled: false },
    pullSecret,
    resolveImage: async () => `${options.repository}:${await resolveImage(options)}`,
    nodeImage: null,
  };
  setAdviceTarget(request.cluster);
  const io = processIo();
  return options.print ? printManifests(request, io) : install(request, { ...io, stdout: io.stderr });
}

/** Builds the image, and pushes or loads it. Resolves to its tag. */
async function resolveImage(options: DeployOptions): Promise<string> {
  const { repository, kind } = options;
  const usesCrane = kind === null && isInstalled('crane');
  if (kind === null && !usesCrane && !isInstalled('docker'))
    throw new LockwardenError(
      'ToolMissing',
      'install crane or Docker to build the image (docs/reference/installation.md#the-image)',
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
  // An attestation differs in each build. It would change the image's ID, and so restart the pods.
  process.env['BUILDX_NO_DEFAULT_ATTESTATIONS'] ??= '1';
  run('docker', await prepareBuild(built));
  const tag = contentTag(outputOf('docker', ['image', 'inspect', '--format={{.Id}}', built]));
  const image = `${repository}:${tag}`;
  run('docker', ['tag', built, image]);
  if (kind === null) {
    run('docker', ['push', image]);
    const architecture = outputOf('docker', ['image', 'inspect', '--format={{.Architecture}}', built]);
    console.error(
      `The image runs only on ${architecture}. For other nodes, install crane, or set DOCKER_DEFAULT_PLATFORM, as in linux/amd64`,
    );
  } else run(await findKind(process.env, console.error), ['load', 'docker-image', `--name=${kind}`, image]);
  return tag;
}

try {
  process.exitCode = await deploy(deployOptionsOf(process.argv.slice(2)));
} catch (error) {
  if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : 2;
  else {
    console.error(`deploy: ${messageOf(error)}`);
    process.exitCode = exitCodeOf(error);
  }
}
