/** Builds the image of this checkout, and brings it to a registry or a kind cluster. The programs' output goes to standard error. */
import { join } from 'node:path';
import { InvalidArgumentError, Option } from 'commander';

import { LockwardenError } from '../../src/runtime/errors.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { findKind } from '../kind/kind-program.ts';
import { isInstalled, outputOf, run } from '../run.ts';
import { root } from './bundle.ts';
import { pinnedBase } from './dockerfile.ts';
import { buildArguments, buildProgram, contentTag, imageArguments, programFolder } from './program.ts';
import { pushImage } from './push.ts';

const passwordHint = 'If the registry needs a password, see docs/platforms.md#a-registry-with-a-password.';

export function registryOption(): Option {
  return new Option('--registry <prefix>', 'push the image as PREFIX/lockwarden').argParser(registryOf);
}

function registryOf(value: string): string {
  if (/^[\w][\w.-]*(:\d+)?(\/[a-z0-9][a-z0-9._-]*)*\/?$/.test(value)) return value.replace(/\/$/, '');
  throw new InvalidArgumentError(
    'Give a host and a path in small letters, without a tag, such as registry.example/team.',
  );
}

/** The arguments of `docker` that build the image. With `PROGRAM=prebuilt`, the program is built first. */
export async function prepareBuild(tag: string): Promise<readonly string[]> {
  const { BASE = pinnedBase(), PROGRAM } = process.env;
  const isPrebuilt = PROGRAM === 'prebuilt';
  if (isPrebuilt) await buildProgram(join(root, programFolder));
  const BUILDER = process.env['BUILDER'] ?? (isPrebuilt ? BASE : pinnedBase());
  const settings = { BASE, BUILDER, PROGRAM, ...imageArguments() };
  return ['build', '--tag', tag, ...buildArguments(settings), root];
}

/** Builds and pushes the image, with crane if that is installed. Resolves to its tag. @throws LockwardenError `ToolMissing`, `ToolFailed` */
export async function shipToRegistry(repository: string): Promise<string> {
  const usesCrane = isInstalled('crane');
  if (!usesCrane && !isInstalled('docker'))
    throw new LockwardenError(
      'ToolMissing',
      'install crane or Docker to build the image (docs/reference/installation.md#the-image)',
    );
  try {
    return await (usesCrane ? pushWithCrane(repository) : pushWithDocker(repository));
  } catch (error) {
    if (!(error instanceof LockwardenError) || error.code !== 'ToolFailed') throw error;
    throw new LockwardenError(
      'ToolFailed',
      `the image was not pushed; the reason is above\n${passwordHint}\nSome registries, such as Amazon ECR, need the repository to exist first: ${repository}`,
    );
  }
}

/** Builds the image, and loads it into a kind cluster. Resolves to its tag. @throws LockwardenError `ToolMissing`, `ToolFailed` */
export async function shipToKind(repository: string, cluster: string): Promise<string> {
  const tag = await buildWithDocker(repository);
  const kind = await findKind(process.env, console.error);
  run(kind, ['load', 'docker-image', `--name=${cluster}`, `${repository}:${tag}`]);
  return tag;
}

async function pushWithCrane(repository: string): Promise<string> {
  const program = join(root, programFolder);
  await buildProgram(program);
  const { tag, images } = pushImage({ program, repository, base: process.env['BASE'] });
  console.error(`The image runs on ${[...images.keys()].join(' and ')}`);
  return tag;
}

async function pushWithDocker(repository: string): Promise<string> {
  const tag = await buildWithDocker(repository);
  const image = `${repository}:${tag}`;
  run('docker', ['push', image]);
  const architecture = outputOf('docker', ['image', 'inspect', '--format={{.Architecture}}', image]);
  console.error(
    `The image runs only on ${architecture}. For other nodes, install crane, or set DOCKER_DEFAULT_PLATFORM, as in linux/amd64`,
  );
  return tag;
}

/** Builds the image, and tags it by its content. Resolves to that tag. */
async function buildWithDocker(repository: string): Promise<string> {
  const built = `lockwarden:${ownVersion()}`;
  // An attestation differs in each build. It would change the image's ID, and so restart the pods.
  process.env['BUILDX_NO_DEFAULT_ATTESTATIONS'] ??= '1';
  run('docker', await prepareBuild(built));
  const tag = contentTag(outputOf('docker', ['image', 'inspect', '--format={{.Id}}', built]));
  run('docker', ['tag', built, `${repository}:${tag}`]);
  return tag;
}
