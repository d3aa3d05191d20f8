/** Bundles the program. A pod then reads a few files instead of a thousand, and neither commands nor images carry unused code. */
import { readFileSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

import { build, type BuildOptions, type Metafile, type Plugin } from 'esbuild';
import { replacementOf, replacements, urlOf } from './replacements.ts';

/** The checkout. */
export const root = fileURLToPath(new URL('../..', import.meta.url));

/** CommonJS packages `require` Node's modules, so an ES module bundle must define `require`. */
const requireForCommonJs =
  "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);";

const chunks: BuildOptions = {
  entryPoints: { lockwarden: 'tools/image/packed.ts' },
  format: 'esm',
  splitting: true,
  // Chunks must be next to the entry point, because src/runtime/version.ts looks for package.json one folder up.
  chunkNames: '[name]-[hash]',
  banner: { js: requireForCommonJs },
};

/** A pod's file system is read-only, so this one needs no compile cache. */
const replicaOnly = (name: string): BuildOptions => ({
  entryPoints: { [name]: 'src/commands/serve/main.ts' },
});

/** A single executable holds only one file. */
const oneFile: BuildOptions = { entryPoints: { lockwarden: 'src/main.ts' }, splitting: false };

/** Fails the build if a replacement is not used: its library has then changed, and the bundle may have the large part again. */
export const replacing = (): Plugin => ({
  name: 'replacements',
  setup(builder) {
    const unused = new Set(replacements.filter((each) => each.isOptional !== true));
    builder.onResolve({ filter: /./ }, ({ path, importer }) => {
      const replacement = replacementOf(path, pathToFileURL(importer).href);
      if (replacement === undefined) return undefined;
      unused.delete(replacement);
      return { path: fileURLToPath(urlOf(replacement)) };
    });
    builder.onEnd(() => ({
      errors: [...unused].map(({ importer, specifier }) => ({
        text: `${importer ?? 'src'} does not import ${specifier}: correct tools/image/replacements.ts`,
      })),
    }));
  },
});

/** To import one of its own modules, Node evaluates all its lazy exports. For `node:http`, that loads undici. */
const lazyBuiltIns: Plugin = {
  name: 'lazy built-ins',
  setup(builder) {
    builder.onResolve({ filter: /^[\w:/]+$/ }, ({ path, kind }) =>
      kind === 'import-statement' && isBuiltin(path) ? { path, namespace: 'built-in' } : undefined,
    );
    builder.onLoad({ filter: /./, namespace: 'built-in' }, ({ path }) => ({
      contents: `module.exports = require('${path}');`,
    }));
  },
};

/** A module named `*-script.ts` reads a script for the browser from a file. The bundle gets the text instead. */
const browserScripts: Plugin = {
  name: 'browser scripts',
  setup(builder) {
    builder.onLoad({ filter: /\/src\/extras\/.*-script\.ts$/ }, async ({ path }) => {
      const texts = Object.entries((await import(pathToFileURL(path).href)) as object);
      return {
        contents: texts.map(([name, text]) => `export const ${name} = ${JSON.stringify(text)};`).join('\n'),
      };
    });
  },
};

/** The list of extras also names their commands, which a replica never loads. */
const withoutCommands: Plugin = {
  name: 'without commands',
  setup(builder) {
    builder.onResolve({ filter: /^\.\/[\w-]+\/commands\.ts$/ }, () => ({ external: true }));
  },
};

/**
 * Writes `lockwarden.js`, its chunks and their source maps to `folder`. A replica's entry point can have another `name`. Resolves to
 * esbuild's list of inputs and outputs.
 */
export async function bundle(
  folder: string,
  { isOneFile = false, isReplicaOnly = false, name = 'lockwarden', hasMaps = true } = {},
): Promise<Metafile> {
  const { metafile } = await build({
    absWorkingDir: root,
    ...chunks,
    ...(isOneFile && oneFile),
    ...(isReplicaOnly && replicaOnly(name)),
    outdir: folder,
    bundle: true,
    platform: 'node',
    target: 'node26',
    // The `main` of jsonc-parser is a UMD module, whose imports a bundler cannot follow.
    mainFields: ['module', 'main'],
    plugins: [...(isReplicaOnly ? [withoutCommands] : []), replacing(), lazyBuiltIns, browserScripts],
    // Comments and indentation go, but names stay for stack traces. `NODE_OPTIONS=--enable-source-maps` gives lines, too.
    minifyWhitespace: true,
    // Node prints the whole line of an uncaught error.
    lineLimit: 200,
    sourcemap: hasMaps && 'linked',
    sourcesContent: false,
    // licences.ts collects the full licence texts instead.
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  });
  for (const file of Object.keys(metafile.outputs)) if (file.endsWith('.js')) toAscii(resolve(root, file));
  return metafile;
}

/**
 * Escapes the other characters of a script. V8 keeps its text, and needs two bytes for every character if one is not ASCII. esbuild escapes
 * them in strings, but not in regular expressions.
 */
function toAscii(file: string): void {
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  writeFileSync(file, readFileSync(file, 'utf8').replaceAll(/[\u0080-\uffff]/g, escape));
}
