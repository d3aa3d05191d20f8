/**
 * `npm run image`: builds the image with Docker. These variables override the defaults:
 *
 *   IMAGE              the tag
 *   BASE, BUILDER      the runtime and build images
 *   PROGRAM=prebuilt   builds the program outside the container, which then needs no network and no separate builder
 *   SOURCE             the repository URL for the image's label
 */
import { join } from 'node:path';
import { execaSync } from 'execa';

import { root } from './bundle.ts';
import { pinnedBase } from './dockerfile.ts';
import { buildArguments, buildProgram, imageArguments, imageTag, programFolder } from './program.ts';

/** The arguments of `docker` that build the image. With `PROGRAM=prebuilt`, the program is built first. */
export async function prepareBuild(tag: string): Promise<readonly string[]> {
  const { BASE = pinnedBase(), PROGRAM } = process.env;
  const isPrebuilt = PROGRAM === 'prebuilt';
  if (isPrebuilt) await buildProgram(join(root, programFolder));
  const BUILDER = process.env['BUILDER'] ?? (isPrebuilt ? BASE : pinnedBase());
  const settings = { BASE, BUILDER, PROGRAM, ...imageArguments() };
  return ['build', '--tag', tag, ...buildArguments(settings), root];
}

if (import.meta.main) {
  const docker = execaSync('docker', await prepareBuild(imageTag()), { stdio: 'inherit', reject: false });
  if (docker.code !== undefined) console.error(`docker cannot be run: ${docker.originalMessage ?? ''}`);
  process.exitCode = docker.exitCode ?? 1;
}
