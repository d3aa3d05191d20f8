/** `npm run build`: writes the bundled command and the elector to `dist`, for the npm package. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../image/bundle.ts';
import { buildCommand } from './command.ts';
import { buildLibrary } from './library.ts';

const dist = join(root, 'dist');
rmSync(dist, { recursive: true, force: true });
await buildCommand(dist);
cpSync(await buildLibrary(), dist, { recursive: true });
