/** Pushes the image and the chart of a built release to a registry, signs everything, and verifies it as a user would. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { version } from '../../src/version.ts';
import { architectures, imagesIn, pushImage, type PushedImage } from '../image/push.ts';
import { outputOf, run } from '../run.ts';
import { checksumsName, checksumsOf, signatureName } from './checksums.ts';
import { sign, verify, type Signer } from './signatures.ts';

export interface Destination {
  /** The folder that `npm run release` has written. The SBOMs and a signature are added to it. */
  readonly folder: string;
  /** The image is `PREFIX/lockwarden`, and the chart `PREFIX/charts/lockwarden`. */
  readonly prefix: string;
  readonly signer: Signer;
}

const name = `lockwarden-${version()}`;

/** The image gets the tag of the version last, so that the tag never names an unsigned image. */
export async function publishArtefacts({ folder, prefix, signer }: Destination): Promise<void> {
  const { index, images } = pushProgram(join(folder, `${name}-image.tar.gz`), `${prefix}/lockwarden`);
  for (const architecture of architectures) {
    const image = images.get(architecture);
    if (image === undefined) throw new Error(`the base image has no variant for ${architecture}`);
    const bill = join(folder, `${name}-image-${architecture}.cdx.json`);
    writeFileSync(bill, billOf(image));
    sign(signer, 'attest', '--type=cyclonedx', `--predicate=${bill}`, image);
  }
  for (const each of [index, ...images.values()]) sign(signer, 'sign', each);
  run('crane', ['tag', index, version()]);

  const plain = prefix.startsWith('127.0.0.1:') ? ['--plain-http'] : [];
  run('helm', ['push', join(folder, `${name}-chart.tgz`), `oci://${prefix}/charts`, ...plain]);
  sign(
    signer,
    'sign',
    outputOf('crane', ['digest', '--full-ref', `${prefix}/charts/lockwarden:${version()}`]),
  );

  writeFileSync(join(folder, checksumsName), await checksumsOf(folder));
  sign(signer, 'sign-blob', `--bundle=${join(folder, signatureName)}`, join(folder, checksumsName));
}

/** @throws Error if a file, the image, an SBOM or the chart is not what the signer has signed */
export async function verifyArtefacts({ folder, prefix, signer }: Destination): Promise<void> {
  verify(signer, 'verify-blob', `--bundle=${join(folder, signatureName)}`, join(folder, checksumsName));
  if (readFileSync(join(folder, checksumsName), 'utf8') !== (await checksumsOf(folder)))
    throw new Error(`the files in ${folder} do not match ${checksumsName}`);
  const image = `${prefix}/lockwarden:${version()}`;
  for (const each of [image, `${prefix}/charts/lockwarden:${version()}`]) verify(signer, 'verify', each);
  for (const each of imagesIn(image).values()) verify(signer, 'verify-attestation', '--type=cyclonedx', each);
}

function pushProgram(archive: string, repository: string): PushedImage {
  const program = mkdtempSync(join(tmpdir(), 'lockwarden-program-'));
  try {
    run('tar', ['-xpzf', archive, '-C', program]);
    return pushImage({ program, repository, base: process.env['BASE'] });
  } finally {
    rmSync(program, { recursive: true });
  }
}

/** The base's packages and Node, and the bundled packages, which syft takes from the list in `/app`. */
function billOf(image: string): string {
  process.env['SYFT_CHECK_FOR_APP_UPDATE'] = 'false';
  const catalogers = '--select-catalogers=+sbom-cataloger,-file';
  return outputOf('syft', ['scan', `registry:${image}`, catalogers, '--output=cyclonedx-json', '--quiet']);
}
