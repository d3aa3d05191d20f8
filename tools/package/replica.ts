/** Bundles the program that `lockwarden install` stores in Secrets. As a script, it writes to the folder in its argument. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Runtime } from '../../src/commands/install/program.ts';
import { bundle, root } from '../image/bundle.ts';
import { entrypointOf, environmentOf, ownDockerfile, pinnedBase } from '../image/dockerfile.ts';
import { licencesOf } from '../image/licences.ts';

export async function buildReplica(folder: string): Promise<void> {
  // The Secrets have no source maps. With them, the names of the chunks would depend on the folder, and so would the digest.
  const metafile = await bundle(join(folder, 'replica'), { isReplicaOnly: true, hasMaps: false });
  writeFileSync(join(folder, 'replica/THIRD_PARTY_LICENSES'), licencesOf(root, metafile));
  const dockerfile = ownDockerfile();
  const runtime: Runtime = {
    base: pinnedBase(),
    command: entrypointOf(dockerfile),
    env: environmentOf(dockerfile),
  };
  writeFileSync(join(folder, 'runtime.json'), `${JSON.stringify(runtime, null, 2)}\n`);
}

const [folder] = process.argv.slice(2);
if (import.meta.main && folder !== undefined) await buildReplica(folder);
