/** `npm run build`: writes the bundled command and the elector to `dist`, for the npm package. */
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../image/bundle.ts';
import { buildCommand } from './command.ts';
import { buildLibrary } from './library.ts';
import { nodeBuilds } from './node-builds.ts';

const dist = join(root, 'dist');
rmSync(dist, { recursive: true, force: true });
await buildCommand(dist);
writeFileSync(join(dist, 'node-builds.json'), `${JSON.stringify(nodeBuilds(), null, 2)}\n`);
cpSync(await buildLibrary(), dist, { recursive: true });
