/** The parts of libraries that lockwarden does not use, and that take long to load. The bundle and a checkout both leave them out. */

/** Maps the text of an import to the file that is loaded instead. */
export const replacements: ReadonlyMap<string, URL> = new Map(
  Object.entries({
    '@kubernetes/client-node': 'client-node.ts',
    './gen/index.js': 'no-models.ts',
    './oidc_auth.js': 'no-oidc.ts',
    undici: 'no-undici.ts',
    '../locales/index.js': 'no-locales.ts',
  }).map(([specifier, file]) => [specifier, new URL(file, import.meta.url)]),
);
