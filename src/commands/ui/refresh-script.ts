/** In a bundle, tools/image/bundle.ts puts the text itself here. */
import { readFileSync } from 'node:fs';

export const refreshScript = readFileSync(new URL('browser/refresh.js', import.meta.url), 'utf8');
