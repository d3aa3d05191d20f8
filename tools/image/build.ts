/**
 * `npm run image`: builds the image with Docker. With `--registry`, it also pushes the image, and prints its name. These variables override
 * the defaults:
 *
 *   IMAGE              the tag, without `--registry`
 *   BASE, BUILDER      the runtime and build images
 *   PROGRAM=prebuilt   builds the program outside the container, which then needs no network and no separate builder
 *   SOURCE             the repository URL for the image's label
 */
import { Command } from 'commander';

import { exitCodeOf, messageOf } from '../../src/runtime/errors.ts';
import { run } from '../run.ts';
import { imageTag } from './program.ts';
import { prepareBuild, registryOption, shipToRegistry } from './ship.ts';

async function push(repository: string): Promise<void> {
  const tag = await shipToRegistry(repository);
  console.log(`Pushed ${repository}:${tag}`);
  console.log(`For Helm: --set image.repository=${repository},image.tag=${tag}`);
}

const { registry } = new Command('npm run image --')
  .description('Build the image of this checkout. It changes no cluster.')
  .addOption(registryOption())
  .parse()
  .opts<{ readonly registry?: string }>();

try {
  if (registry === undefined) run('docker', await prepareBuild(imageTag()), { isInteractive: true });
  else await push(`${registry}/lockwarden`);
} catch (error) {
  console.error(`image: ${messageOf(error)}`);
  process.exitCode = exitCodeOf(error);
}
