/** Bundles the program. A pod then reads a few files instead of a thousand, and neither commands nor images carry unused code. */
import { fileURLToPath } from 'node:url';

import { build, type Metafile, type Plugin } from 'esbuild';
import { replacements } from './replacements.ts';

/** The checkout. */
export const root = fileURLToPath(new URL('../..', import.meta.url));

/** CommonJS packages `require` Node's modules, so an ES module bundle must define `require`. */
const requireForCommonJs =
  "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);";

const replacing: Plugin = {
  name: 'replacements',
  setup: (builder) =>
    builder.onResolve({ filter: /./ }, ({ path }) => {
      const file = replacements.get(path);
      return file && { path: fileURLToPath(file) };
    }),
};

/** Writes `lockwarden.js`, its chunks and their source maps to `folder`. Resolves to esbuild's list of inputs and outputs. */
export async function bundle(folder: string, { isOneFile = false } = {}): Promise<Metafile> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: { lockwarden: 'tools/image/entry.ts' },
    outdir: folder,
    // Chunks must be next to the entry point, because src/runtime/version.ts looks for package.json one folder up.
    chunkNames: '[name]-[hash]',
    bundle: true,
    splitting: !isOneFile,
    platform: 'node',
    format: 'esm',
    target: 'node22',
    // The `main` of jsonc-parser is a UMD module, whose imports a bundler cannot follow.
    mainFields: ['module', 'main'],
    plugins: [replacing],
    banner: { js: requireForCommonJs },
    // Not minified: names in a stack trace are worth a megabyte on a disk. `NODE_OPTIONS=--enable-source-maps` gives lines, too.
    sourcemap: 'linked',
    sourcesContent: false,
    // licences.ts collects the full licence texts instead.
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  });
  return metafile;
}
