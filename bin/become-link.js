// Replaces a globally installed copy of this package by a link, and moves the copy out of npm's folder. npm runs this after each
// installation. `npm update --global` leaves a link alone, but replaces a copy by whatever the registry has under the same name.
import fs from 'node:fs';
import { dirname, join, relative } from 'node:path';

/**
 * The prefix of npm's global folder, if this package is a copy in it.
 * @param {string} folder
 */
function globalPrefixOf(folder) {
  const prefix = process.env['npm_config_global_prefix'];
  if (prefix === undefined || !fs.existsSync(prefix)) return null;
  const real = fs.realpathSync(prefix);
  const place = join(real, 'lib/node_modules', process.env['npm_package_name'] ?? '');
  return place === folder ? real : null;
}

/**
 * @param {string} folder
 * @param {string} target
 */
function moveAndLink(folder, target) {
  fs.rmSync(target, { recursive: true, force: true });
  // A rename would fail if the two folders are on different file systems.
  fs.cpSync(folder, target, { recursive: true });
  fs.rmSync(folder, { recursive: true });
  fs.symlinkSync(relative(dirname(folder), target), folder);
}

const folder = process.cwd();
const prefix = globalPrefixOf(folder);
// Below `lib`, npm would take the target for a part of its own tree, and install its development dependencies.
if (prefix !== null) moveAndLink(folder, join(prefix, 'share/lockwarden-command'));
