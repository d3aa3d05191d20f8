// npm runs this when it installs lockwarden from a git address, and runs nothing else then, so the program is built here. It also
// runs this after `npm ci` in a checkout, which works without a build, but starts faster with a bundle.
import { execSync, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import '../../bin/require-node.js';

const { INIT_CWD = process.cwd(), _PACOTE_NO_PREPARE_: isInstallingForTheBuild } = process.env;
// The npm that runs this script passes on its own settings, which may be those of a global installation.
const here = '--global=false --location=project --prefix=.';
// npm also passes on `allow-scripts`, and then refuses it in a project. The commands below run no scripts anyway.
for (const name of Object.keys(process.env))
  if (/^npm_config_allow[-_]scripts$/i.test(name)) Reflect.deleteProperty(process.env, name);
const isCheckout = !relative(process.cwd(), INIT_CWD).startsWith('..');

/** @param {string} message */
function fail(message) {
  console.error(`lockwarden: ${message}`);
  process.exit(1);
}

const isGlobal = process.env['npm_config_global'] === 'true';
// With this flag, npm installs a packed copy of a checkout or a clone. Without it, npm links to the folder.
const isCopied = isGlobal && process.env['npm_config_install_links'] === 'true';
// npm clones a git address into its cache.
const isClone = /\/_cacache\/tmp\/git-clone[^/]*$/.test(process.cwd());
// A linked checkout needs no build. `npm update --global` runs this there too, from any folder.
const needsBuild = isGlobal ? isCopied || isClone : !isCheckout;
// npm runs this twice for a git address, and the first time it still sets that variable.
if (needsBuild && !isInstallingForTheBuild) {
  // Otherwise npm reports success, and leaves only a link to its temporary clone.
  if (isGlobal && !isCopied) fail('to install it globally from a git address, add --install-links');
  // With `--global`, npm does not install the packages that the build needs.
  if (!existsSync('node_modules/esbuild'))
    execSync(`npm ci ${here} --include=dev --include=optional --ignore-scripts`, { stdio: 'inherit' });
  process.exitCode =
    spawnSync(process.execPath, ['tools/package/build.ts'], { stdio: 'inherit' }).status ?? 1;
}
// If this fails, the checkout runs its sources.
if (!needsBuild && existsSync('node_modules/esbuild'))
  spawnSync(process.execPath, ['tools/package/checkout.ts'], { stdio: 'inherit' });
