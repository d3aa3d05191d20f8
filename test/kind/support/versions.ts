/** The two versions of an upgrade: the last release, and this checkout. */
import { cp, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { buildArguments, programFolder } from '../../../tools/image/program.ts';
import { root, run } from '../../../tools/kind/engine.ts';
import { images } from '../../../tools/kind/images.ts';
import { findKind } from '../../../tools/kind/kind-program.ts';
import { stateFolder } from '../../../tools/kind/state.ts';
import { buildRelease, checkOutRelease, lastRelease } from '../../support/releases.ts';
import type { KindCluster } from './cluster.ts';

export interface Version {
  readonly checkout: string;
  /** The tag of its image on the nodes. */
  readonly tag: string;
}

const [name = '', presentTag = ''] = images.lockwarden.split(':');

export const repository = name;
export const last: Version = { checkout: join(stateFolder, 'last-release'), tag: lastRelease.name };
export const present: Version = { checkout: root, tag: presentTag };

/** Checks out the last release, and puts its image on the nodes. */
export async function loadLastRelease({ state }: KindCluster): Promise<void> {
  const { checkout, tag } = last;
  const env = { ...process.env, ...state.env };
  const { program } = await buildRelease(lastRelease);
  await rm(checkout, { recursive: true, force: true });
  await checkOutRelease(lastRelease, checkout);
  await cp(dirname(program), join(checkout, programFolder, 'bin'), { recursive: true });
  // The present image supplies Node, so that nothing has to be pulled.
  const args = buildArguments({ PROGRAM: 'prebuilt', BASE: images.lockwarden, BUILDER: images.lockwarden });
  const image = `${repository}:${tag}`;
  await run('docker', ['build', ...args, '--tag', image, checkout], env);
  const kind = await findKind(env, console.log);
  await run(kind, ['load', 'docker-image', '--name', state.cluster, image], env);
}
