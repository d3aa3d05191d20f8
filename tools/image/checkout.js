// Runs a checkout: the bundle that `npm ci` has made, or the sources if one of them has changed since. Plain JavaScript, because Node
// need not load its TypeScript parser for the bundle.
import { readFileSync, statSync } from 'node:fs';
import { enableCompileCache, registerHooks } from 'node:module';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');

/** Whether every file is as tools/package/checkout.ts has found it. */
function isBundleCurrent() {
  try {
    /** @type {unknown} */
    const listed = JSON.parse(readFileSync(join(root, '.bundle-checkout/sources.json'), 'utf8'));
    const sources = /** @type {[path: string, changedAtMs: number][]} */ (listed);
    return sources.every(([path, changedAtMs]) => statSync(`${root}/${path}`).ctimeMs === changedAtMs);
  } catch {
    return false;
  }
}

/** Runs src/main.ts with the same parts of libraries as the bundle. */
async function runSources() {
  // Node checks each cached file against its source, and works without the cache if it cannot write there. Its default folder is in /tmp,
  // where other users could plant code.
  enableCompileCache(join(root, 'node_modules/.cache/node'));
  const { replacementOf, urlOf } = await import('./replacements.ts');
  registerHooks({
    resolve(specifier, context, next) {
      const replacement = replacementOf(specifier, context.parentURL ?? '');
      return next(replacement ? urlOf(replacement) : specifier, context);
    },
  });
  await import('../../src/main.ts');
}

if (isBundleCurrent()) await import(new URL('../../.bundle-checkout/lockwarden.js', import.meta.url).href);
else await runSources();
