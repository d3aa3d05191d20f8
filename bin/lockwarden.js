#!/usr/bin/env node
// The files in this folder are plain JavaScript, because a Node that is too old for the program runs them.
import { existsSync, writeSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** @param {string} name */
const pathOf = (name) => fileURLToPath(new URL(`../${name}`, import.meta.url));
/** @param {string} message */
const say = (message) => writeSync(2, `lockwarden: ${message}\n`);

/** @param {string} message */
function fail(message) {
  say(message);
  process.exit(2);
}

// A package holds the bundled program, a checkout its sources.
const source = pathOf('tools/image/checkout.js');
const isCheckout = existsSync(source);
const program = isCheckout ? source : pathOf('dist/lockwarden.js');
if (!existsSync(program))
  fail('npm has not built this package; install it again with `--ignore-scripts=false`');

async function newerNode() {
  if (isCheckout) {
    const own = pathOf('node_modules/.bin/node');
    if (existsSync(own)) return own;
    throw new Error(`the checkout has no Node of its own yet; run \`npm ci\` in ${pathOf('')}`);
  }
  const { pinnedNode } = await import('./pinned-node.js');
  return pinnedNode(pathOf('dist/node-builds.json'), say);
}

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major > 22 || (major === 22 && minor >= 19)) {
  await import(pathToFileURL(program).href);
} else {
  const { handOver } = await import('./hand-over.js');
  try {
    await handOver(await newerNode(), [...process.execArgv, program, ...process.argv.slice(2)]);
  } catch (error) {
    fail(/** @type {Error} */ (error).message);
  }
}
