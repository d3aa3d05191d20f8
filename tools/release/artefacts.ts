/** The image and the chart of a release. They are made in a registry on loopback, so that they can be checked before they are pushed. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execaSync } from 'execa';
import { listAt, textAt } from '../../src/general/json.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { unpackArchive } from '../archive.ts';
import { architectures, imagesIn, pushImage } from '../image/push.ts';
import { outputOf, run } from '../run.ts';
import { otherContent, releaseFiles } from './release.ts';
import { sign, verify, type Signer } from './signatures.ts';

/** References by digest. */
export interface Artefacts {
  readonly image: string;
  readonly chart: string;
}

const paths = { image: 'lockwarden', chart: 'charts/lockwarden' } as const;
const kinds = ['image', 'chart'] as const;

/** Makes both from the files in `folder`, in the registry `host`. */
export function stage(folder: string, host: string): Artefacts {
  const program = mkdtempSync(join(tmpdir(), 'lockwarden-program-'));
  try {
    unpackArchive(join(folder, releaseFiles.program), program);
    const { index, images } = pushImage({
      program,
      repository: `${host}/${paths.image}`,
      base: process.env['BASE'],
    });
    const missing = architectures.find((each) => !images.has(each));
    if (missing !== undefined) throw new Error(`the base image has no variant for ${missing}`);
    run('helm', ['push', join(folder, releaseFiles.chart), `oci://${host}/charts`, '--plain-http']);
    return { image: index, chart: pinned(`${host}/${paths.chart}:${ownVersion()}`) };
  } finally {
    rmSync(program, { recursive: true });
  }
}

/** The staged artefacts, or the equal ones that an earlier run has published. @throws Error if the version has other content */
export function reconcile(staged: Artefacts, prefix: string): Artefacts {
  const image = publishedAs(`${prefix}/${paths.image}`);
  const chart = publishedAs(`${prefix}/${paths.chart}`);
  if (image !== null && digestOf(image) !== digestOf(staged.image))
    throw otherContent(`${prefix}/${paths.image}:${ownVersion()}`);
  // Helm puts a time into the manifest, so only the layers can be equal.
  if (chart !== null && layersOf(chart) !== layersOf(staged.chart))
    throw otherContent(`${prefix}/${paths.chart}:${ownVersion()}`);
  return { image: image ?? staged.image, chart: chart ?? staged.chart };
}

/** Lists the base's packages and Node, and the bundled packages, which syft takes from the list in `/app`. */
export function writeBills({ image }: Artefacts, folder: string): void {
  process.env['SYFT_CHECK_FOR_APP_UPDATE'] = 'false';
  const flags = ['--select-catalogers=+sbom-cataloger,-file', '--output=cyclonedx-json', '--quiet'];
  const source = ['--source-name=lockwarden', `--source-version=${ownVersion()}`];
  for (const [architecture, each] of imagesIn(image))
    writeFileSync(
      billOf(folder, architecture),
      outputOf('syft', ['scan', `registry:${each}`, ...flags, ...source]),
    );
}

/** Pushes and signs both without a tag, and verifies them as a user would. Returns their new references. */
export function pushSigned(from: Artefacts, prefix: string, folder: string, signer: Signer): Artefacts {
  const there = (kind: keyof Artefacts): string => `${prefix}/${paths[kind]}@${digestOf(from[kind])}`;
  for (const kind of kinds) run('crane', ['copy', from[kind], there(kind)]);
  const images = imagesIn(there('image'));
  for (const [architecture, image] of images) {
    sign(signer, 'attest', '--type=cyclonedx', `--predicate=${billOf(folder, architecture)}`, image);
    verify(signer, 'verify-attestation', '--type=cyclonedx', image);
  }
  for (const each of [...kinds.map(there), ...images.values()]) {
    sign(signer, 'sign', each);
    verify(signer, 'verify', each);
  }
  return { image: there('image'), chart: there('chart') };
}

export function tagWithVersion(artefacts: Artefacts): void {
  for (const kind of kinds) run('crane', ['tag', artefacts[kind], ownVersion()]);
}

/** The reference by digest of this version, or null. @throws Error if the registry does not say */
export function publishedAs(repository: string): string | null {
  const reference = `${repository}:${ownVersion()}`;
  const { failed, stderr } = execaSync('crane', ['manifest', reference], { reject: false });
  if (!failed) return pinned(reference);
  // A registry may deny what it does not have. If the denial is real, the first push fails too.
  // SOURCE: https://github.com/opencontainers/distribution-spec/blob/v1.1.1/spec.md#error-codes
  if (/\b(?:MANIFEST_UNKNOWN|NAME_UNKNOWN|DENIED)\b/.test(stderr)) return null;
  throw new Error(`crane cannot tell whether ${reference} exists:\n${stderr}`);
}

function pinned(reference: string): string {
  return outputOf('crane', ['digest', '--full-ref', reference]);
}

function digestOf(reference: string): string {
  return reference.slice(reference.indexOf('@') + 1);
}

function layersOf(reference: string): string {
  const layers = listAt(JSON.parse(outputOf('crane', ['manifest', reference])), 'layers');
  return layers.map((layer) => textAt(layer, 'digest')).join();
}

function billOf(folder: string, architecture: string): string {
  return join(folder, `lockwarden-${ownVersion()}-image-${architecture}.cdx.json`);
}
