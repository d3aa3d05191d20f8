import { readFileSync } from 'node:fs';

/** The text of the script that keeps the page up to date in the browser. In a bundle, tools/image/bundle.ts puts the text itself here. */
export const refreshScript = readFileSync(new URL('browser/refresh.js', import.meta.url), 'utf8');
