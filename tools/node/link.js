// Makes `node_modules/.bin/node` a Node that starts on this machine. Plain JavaScript, because any Node may run it.
//
// npm must not make that link itself: if the binary does not start, neither does any install script, this one included. So
// package-lock.json leaves out the `bin` of the packages of Node.
//
// `npm ci --ignore-scripts` does not run this, so the scripts that people begin with do. They run it in a subshell, because a
// shell remembers where it has found `node`.
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const modules = fileURLToPath(new URL('../../node_modules', import.meta.url));
const link = join(modules, '.bin/node');
const system = `${process.platform}-${process.arch}`;
/** LIMIT: the oldest Node that runs the TypeScript of the tools, as in the Dockerfile. It is also the last without libatomic. */
const fallbackMajor = 24;

function binaryIn(folder) {
  return [`node-${system}`, `node-bin-${system}`]
    .map((name) => join(folder, name, 'bin/node'))
    .find((path) => existsSync(path));
}

/** Why the binary does not start; null if it does. */
function faultOf(binary) {
  const { status, signal, error, stderr } = spawnSync(binary, ['--version'], { encoding: 'utf8' });
  return status === 0 ? null : (error?.message ?? (stderr.trim() || `it ended with ${signal ?? status}`));
}

/** Installs the Node of the folder `fallback`. Returns its path; null if that has failed. */
function installFallback() {
  // npm leaves a name with a dot alone, until `npm ci` empties the folder.
  const folder = join(modules, '.fallback-node');
  for (const name of ['package.json', 'package-lock.json'])
    cpSync(fileURLToPath(new URL(`fallback/${name}`, import.meta.url)), join(folder, name));
  // The npm that runs this script passes on its own settings, which may be those of a global installation.
  const place = ['--global=false', '--location=project', `--prefix=${folder}`];
  const flags = ['--include=optional', '--ignore-scripts', '--no-audit', '--no-fund'];
  spawnSync('npm', ['ci', ...place, ...flags], { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] });
  const binary = binaryIn(join(folder, 'node_modules'));
  return binary !== undefined && faultOf(binary) === null ? binary : null;
}

function fail(message) {
  console.error(`lockwarden: ${message}`);
  process.exit(1);
}

/** What the link is to point to. A path inside the checkout is relative, so that the checkout can be moved. */
function targetFor(packaged) {
  const fault = faultOf(packaged);
  if (fault === null) return relative(dirname(link), packaged);
  const lacksLibatomic = fault.includes('libatomic');
  const problem = `the checkout's Node ${lacksLibatomic ? 'needs libatomic, which this system lacks' : `does not start (${fault})`}`;
  if (Number.parseInt(process.versions.node) >= fallbackMajor) {
    console.error(`lockwarden: ${problem}; using Node ${process.versions.node} instead`);
    return process.execPath;
  }
  if (!lacksLibatomic) fail(`${problem}. Install Node ${fallbackMajor} or later, and try again`);
  console.error(`lockwarden: ${problem}; installing Node ${fallbackMajor} instead`);
  const fallback = installFallback();
  if (fallback === null)
    fail(
      `Node ${fallbackMajor} could not be installed. Install the package libatomic1 (Debian, Ubuntu) or libatomic (Fedora, RHEL), and try again`,
    );
  return relative(dirname(link), fallback);
}

const packaged = binaryIn(modules);
// A system without a package uses its own Node.
if (packaged !== undefined && !existsSync(link)) {
  const target = targetFor(packaged);
  mkdirSync(dirname(link), { recursive: true });
  rmSync(link, { force: true });
  symlinkSync(target, link);
}
