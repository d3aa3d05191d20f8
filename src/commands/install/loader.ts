/** The command with which a pod checks the program in its Secrets, and runs it from memory. So the pod needs no writable volume. Pure. */
import type { Program } from './program.ts';

/** Where the pod mounts the Secrets. The image has its program there too, so stack traces look the same. */
export const programFolder = '/app';

/**
 * A module for `node --eval`, whose arguments are the digest, the program's entry point, and the program's own arguments. It is part of
 * the pod, so nothing from the Secrets runs before it is checked. It needs no shell, which some images lack.
 *
 * INVARIANT: the program imports only its checked files and Node's own modules. Node's resolver would look for an optional package in the
 * volume, where an altered Secret could supply one. The script has no dollar sign, which the kubelet and Flux would expand.
 */
const script = `const fail = (message) => { console.error(message); process.exit(1); };
if (parseInt(process.versions.node) < 26) fail('lockwarden needs Node 26 or later, and this image has ' + process.version + '; install again with --node-image, and name a newer one');
const [fs, zlib, crypto, modules, urls] = ['fs', 'zlib', 'crypto', 'module', 'url'].map((name) => process.getBuiltinModule(name));
const [digest] = process.argv.splice(1, 1);
const entry = urls.pathToFileURL(process.argv[1]);
const folder = new URL('..', entry);
function readChecked() {
  const parts = fs.readdirSync(folder).filter((name) => !name.startsWith('.')).sort().map((name) => fs.readFileSync(new URL(name, folder)));
  let whole = '';
  try { whole = zlib.gunzipSync(Buffer.concat(parts)); } catch {}
  if (crypto.hash('sha256', whole) !== digest) fail('the program in the Secrets was altered');
  return Object.entries(JSON.parse(whole));
}
const sources = new Map(readChecked().map(([name, text]) => [new URL(name, folder).href, text]));
modules.registerHooks({
  resolve(specifier, context, next) {
    const url = URL.parse(specifier, context.parentURL)?.href;
    if (sources.has(url)) return { url, shortCircuit: true };
    if (sources.has(context.parentURL) && !modules.isBuiltin(specifier)) throw new Error(specifier + ' is not part of the program');
    return next(specifier, context);
  },
  load(url, context, next) {
    if (!sources.has(url)) return next(url, context);
    return { format: url.endsWith('.json') ? 'json' : 'module', source: sources.get(url), shortCircuit: true };
  },
});
await import(entry.href);
`;

/** The image's own command, with the loader in front of its last word, which is the entry point. */
export function loaderCommand({ digest, runtime: { command } }: Program): readonly string[] {
  return command.toSpliced(-1, 0, '--input-type=module', '--eval', script, '--', digest);
}
