/** The parts of libraries that lockwarden does not use, and that take long to load. The bundle and a checkout both leave them out. */

export interface Replacement {
  /** The file that has the import, as a path below `node_modules`. Null stands for lockwarden's own files. */
  readonly importer: string | null;
  /** The text of the import. */
  readonly specifier: string;
  /** The file in this folder that is loaded instead. */
  readonly file: string;
  /** Only an extra's command loads the importer, so a bundle may lack it. */
  readonly isOptional?: true;
}

const clientNode = '@kubernetes/client-node';

export const replacements: readonly Replacement[] = [
  { importer: null, specifier: clientNode, file: 'client-node.ts' },
  { importer: null, specifier: 'express', file: 'express.js' },
  { importer: `${clientNode}/dist/config.js`, specifier: './gen/index.js', file: 'no-models.ts' },
  { importer: `${clientNode}/dist/config.js`, specifier: 'undici', file: 'no-undici.ts' },
  { importer: `${clientNode}/dist/config.js`, specifier: './oidc_auth.js', file: 'no-oidc.ts' },
  { importer: `${clientNode}/dist/config.js`, specifier: 'js-yaml', file: 'no-yaml.ts' },
  { importer: `${clientNode}/dist/exec_credential_policy.js`, specifier: 'js-yaml', file: 'no-yaml.ts' },
  {
    importer: `${clientNode}/dist/portforward.js`,
    specifier: './gen/index.js',
    file: 'no-models.ts',
    isOptional: true,
  },
  { importer: 'zod/v4/classic/external.js', specifier: '../locales/index.js', file: 'no-locales.ts' },
  { importer: 'zod/v4/core/index.js', specifier: '../locales/index.js', file: 'no-locales.ts' },
];

/** `importerUrl` is the file that has the import. */
export function replacementOf(specifier: string, importerUrl: string): Replacement | undefined {
  const isOwn = importerUrl.startsWith(new URL('../../src/', import.meta.url).href);
  return replacements.find(
    (each) =>
      each.specifier === specifier &&
      (each.importer === null ? isOwn : importerUrl.endsWith(`/node_modules/${each.importer}`)),
  );
}

export function urlOf({ file }: Replacement): string {
  return new URL(file, import.meta.url).href;
}
