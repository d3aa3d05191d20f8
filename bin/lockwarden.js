#!/usr/bin/env node
// The files in this folder are plain JavaScript, because Node does not strip types below `node_modules`.
import { existsSync } from 'node:fs';
import './require-node.js';

// A checkout holds the sources, a package the bundled program.
const program = ['../tools/image/checkout.js', '../dist/lockwarden.js']
  .map((path) => new URL(path, import.meta.url))
  .find(existsSync);
if (program === undefined) {
  console.error('lockwarden: npm has not built this package; install it again with `--ignore-scripts=false`');
  process.exit(2);
}
await import(program.href);
