/**
 * Builds the image in a registry, without Docker: crane adds the program to the base image as one layer. The program is only JavaScript,
 * so that layer serves all architectures. The Dockerfile remains the one place that names the settings.
 */
import { hash } from 'node:crypto';
import { chmodSync, cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { usageError } from '../../src/runtime/errors.ts';
import { listAt, objectAt, textAt } from '../../src/general/json.ts';
import { writeArchive } from '../archive.ts';
import { outputOf } from '../run.ts';
import {
  assignmentsOf,
  entrypointOf,
  inImage,
  ownDockerfile,
  pinnedBase,
  type Dockerfile,
} from './dockerfile.ts';
import { contentTag, imageArguments } from './program.ts';

export const architectures = ['amd64', 'arm64'] as const;

export interface PushOptions {
  /** The folder that `buildProgram` has written. */
  readonly program: string;
  /** Without a tag. */
  readonly repository: string;
  /** Default: `pinnedBase()`. */
  readonly base?: string | undefined;
}

export interface PushedImage {
  /** The only tag that was set. */
  readonly tag: string;
  /** A reference by digest, like those of `images`. */
  readonly index: string;
  /** By architecture: those that the base has. */
  readonly images: ReadonlyMap<string, string>;
}

/** Equal programs and bases give equal digests. @throws LockwardenError `ToolMissing`, `ToolFailed`, `UsageInvalid` */
export function pushImage({ program, repository, base }: PushOptions): PushedImage {
  const dockerfile = ownDockerfile();
  const bases = imagesIn(base ?? pinnedBase());
  const work = mkdtempSync(join(tmpdir(), 'lockwarden-image-'));
  try {
    const layer = writeLayer(program, work);
    const images = new Map<string, string>();
    for (const [architecture, image] of bases) {
      const flags = [`--append=${layer}`, `--repo=${repository}`, ...settingsOf(dockerfile, image)];
      images.set(architecture, outputOf('crane', ['mutate', image, ...flags]));
    }
    const members = [...images.values()];
    const tag = contentTag(hash('sha256', members.map((image) => image.split('@')[1]).join()));
    const flags = [...members.map((image) => `--manifest=${image}`), `--tag=${repository}:${tag}`];
    return { tag, index: outputOf('crane', ['index', 'append', ...flags]), images };
  } finally {
    rmSync(work, { recursive: true });
  }
}

/** The Linux images of an index by architecture, or the one image that a reference names. */
export function imagesIn(reference: string): ReadonlyMap<string, string> {
  const pinned = outputOf('crane', ['digest', '--full-ref', reference]);
  const members = listAt(JSON.parse(outputOf('crane', ['manifest', pinned])), 'manifests');
  const all =
    members.length === 0
      ? [{ platform: configOf(pinned), image: pinned }]
      : members.map((each) => ({
          platform: objectAt(each, 'platform'),
          image: pinned.replace(/@.*/, `@${textAt(each, 'digest')}`),
        }));
  const found = architectures.flatMap((architecture) => {
    const match = all.find(
      ({ platform }) =>
        textAt(platform, 'os') === 'linux' && textAt(platform, 'architecture') === architecture,
    );
    return match === undefined ? [] : [[architecture, match.image] as const];
  });
  if (found.length === 0)
    throw usageError(`${reference} has no Linux image for ${architectures.join(' or ')}`);
  return new Map(found);
}

function configOf(image: string): unknown {
  return JSON.parse(outputOf('crane', ['config', image]));
}

/** The last stage of the Dockerfile, as flags of `crane mutate`. */
function settingsOf(dockerfile: Dockerfile, base: string): readonly string[] {
  const inherited = listAt(configOf(base), 'config', 'Env').map(String);
  // SOURCE: Docker's default, https://github.com/moby/buildkit/blob/master/util/system/path.go
  const path =
    inherited.find((each) => each.startsWith('PATH='))?.slice('PATH='.length) ??
    '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
  const variables = { ...imageArguments(), PATH: path };
  const last = (name: string): string => inImage(dockerfile, name).at(-1) ?? '';
  return [
    // crane rejects empty labels, such as the source of a checkout. It keeps the base's annotations, which some tools prefer to labels.
    ...assignmentsOf(dockerfile, 'LABEL', variables)
      .filter((each) => !each.endsWith('='))
      .flatMap((each) => [`--label=${each}`, `--annotation=${each}`]),
    ...assignmentsOf(dockerfile, 'ENV', variables).map((each) => `--env=${each}`),
    ...entrypointOf(dockerfile).map((word) => `--entrypoint=${word}`),
    ...(JSON.parse(last('CMD')) as readonly string[]).map((word) => `--cmd=${word}`),
    `--workdir=${last('WORKDIR')}`,
    `--user=${last('USER')}`,
  ];
}

/** Writes `/app` as an archive, and returns its path. */
function writeLayer(program: string, work: string): string {
  cpSync(program, join(work, 'app'), { recursive: true });
  // The copy has the mode of `program`. If that is a temporary folder, the image's user could not enter it.
  chmodSync(join(work, 'app'), 0o755);
  writeArchive(work, join(work, 'layer.tar'));
  return join(work, 'layer.tar');
}
