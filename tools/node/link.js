// Makes sure that `node_modules/.bin/node` exists. npm 10 links it, and deletes it again when it drops the packages of the other
// platforms, which name the same command. Plain JavaScript, because any Node may run it.
//
// `npm ci --ignore-scripts` does not run this, so the scripts that people begin with do. They run it in a subshell, because a
// shell remembers where it has found `node`.
import { existsSync, rmSync, symlinkSync } from 'node:fs';

const modules = new URL('../../node_modules/', import.meta.url);
const link = new URL('.bin/node', modules);
const system = `${process.platform}-${process.arch}`;
const binary = [`node-${system}/bin/node`, `node-bin-${system}/bin/node`].find((path) =>
  existsSync(new URL(path, modules)),
);

// A system without a package uses its own Node.
if (binary !== undefined && !existsSync(link)) {
  rmSync(link, { force: true });
  symlinkSync(`../${binary}`, link);
}
