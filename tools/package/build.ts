/** `npm run build`: writes the bundled command and the elector to `dist`, for the npm package. */
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundle, root } from '../image/bundle.ts';
import { licencesOf } from '../image/licences.ts';
import { buildLibrary } from './library.ts';

const dist = join(root, 'dist');
rmSync(dist, { recursive: true, force: true });
const metafile = await bundle(dist);
writeFileSync(join(dist, 'THIRD_PARTY_LICENSES'), licencesOf(root, metafile));
cpSync(await buildLibrary(), dist, { recursive: true });
