/** Builds archives that need no Node installation: a single executable application and its data files. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execaSync } from 'execa';
import { packPaths, unpackArchive } from '../archive.ts';
import { findHome } from '../home.ts';
import { bundle, root } from '../image/bundle.ts';
import { programFolder } from '../image/program.ts';
import { buildReplica } from '../package/replica.ts';
import { nodeBuilds, type NodeBuild } from './node-builds.ts';
import { run } from '../run.ts';
import { integrityOf } from './checksums.ts';
import { nameManifests, namePages } from './names.ts';

/** An archive for one system, as Node names it: `linux`, `x64`. */
export interface Archive {
  readonly os: string;
  readonly arch: string;
  readonly path: string;
}

/** The files that the command reads at run time (src/runtime/version.ts), and the licence. */
const dataFiles = [
  'manifests',
  'certs/cert-manager',
  'policies',
  'src/sandbox/go-etcd',
  'src/sandbox/go-kube-apiserver',
  'LICENSE',
];

/**
 * Builds an archive for each system whose Node is in npm's cache or can be downloaded.
 * LIMIT: macOS runs only signed programs, and `codesign` is on macOS only.
 */
export async function buildExecutables(release: string, name: string): Promise<readonly Archive[]> {
  const work = mkdtempSync(join(tmpdir(), 'lockwarden-release-'));
  try {
    await bundle(work, { isOneFile: true });
    await buildReplica(join(work, 'dist'));
    const builder = builderNode(work);
    return executableNodes()
      .filter(({ os }) => os === 'linux' || process.platform === 'darwin')
      .flatMap((node) => {
        const nodeFolder = nodeOf(node.build, work);
        if (nodeFolder === null) {
          console.warn(`no archive for ${node.os}-${node.arch}: ${node.build.name} cannot be downloaded`);
          return [];
        }
        return [archive({ ...node, nodeFolder, builder, work, release, name })];
      });
  } finally {
    rmSync(work, { recursive: true });
  }
}

interface Node {
  readonly os: string;
  readonly arch: string;
  readonly build: NodeBuild;
}

/**
 * The pinned builds that can become a single executable.
 * LIMIT: Node supports none on Intel Macs, which use the npm package instead. SOURCE: https://github.com/nodejs/node/issues/62893
 */
export function executableNodes(): readonly Node[] {
  return Object.entries(nodeBuilds())
    .filter(([system]) => system !== 'darwin-x64')
    .map(([system, build]) => {
      const [os = '', arch = ''] = system.split('-');
      return { os, arch, build };
    });
}

/**
 * The path of the pinned Node for this machine, which builds the executables. The user's Node may prepare them in another version's format.
 *
 * @throws Error if there is none, or as `unpackNode`
 */
function builderNode(work: string): string {
  const system = `${process.platform}-${process.arch}`;
  const build = nodeBuilds()[system];
  if (build === undefined) throw new Error(`no build of Node is pinned for ${system}`);
  const folder = nodeOf(build, work);
  if (folder === null) throw new Error(`${build.name}@${build.version} cannot be downloaded`);
  return join(folder, 'bin/node');
}

/** Downloads a build into `work`, once. Returns its folder, or null if it cannot be downloaded. @throws Error as `unpackNode` */
function nodeOf(build: NodeBuild, work: string): string | null {
  const { name, version } = build;
  const folder = join(work, name);
  if (existsSync(folder)) return join(folder, 'package');
  mkdirSync(folder);
  const pack = ['pack', '--silent', '--prefer-offline', '--pack-destination', folder, `${name}@${version}`];
  if (execaSync('npm', pack, { stdio: 'ignore', reject: false }).failed) return null;
  return unpackNode(build, join(folder, readdirSync(folder)[0] ?? ''));
}

/**
 * Unpacks a download beside itself, and returns the package's folder. `npm pack` reads no lock file, and takes what the registry sends.
 *
 * @throws Error if the download has another digest than the lock file names
 */
export function unpackNode({ name, version, integrity }: NodeBuild, file: string): string {
  if (integrityOf(file) !== integrity)
    throw new Error(
      `the registry’s ${name}@${version} does not have the digest in tools/release/node/package-lock.json`,
    );
  const folder = dirname(file);
  unpackArchive(file, folder);
  return join(folder, 'package');
}

/** Writes a copy of Node that runs the bundle in `work`. SOURCE: https://nodejs.org/docs/latest-v26.x/api/single-executable-applications.html */
function writeExecutable(builder: string, nodeFolder: string, work: string, output: string): void {
  const config = join(work, 'sea.json');
  const files = { main: join(work, 'lockwarden.js'), executable: join(nodeFolder, 'bin/node'), output };
  mkdirSync(dirname(output), { recursive: true });
  writeFileSync(
    config,
    JSON.stringify({ ...files, mainFormat: 'module', disableExperimentalSEAWarning: true }),
  );
  run(builder, ['--build-sea', config]);
}

function archive(
  parts: Node & Record<'nodeFolder' | 'builder' | 'work' | 'release' | 'name', string>,
): Archive {
  const { os, arch, build, nodeFolder, builder, work, release, name } = parts;
  const top = `${name}-${os}-${arch}`;
  const folder = join(work, top);
  const executable = join(folder, 'bin/lockwarden');
  writeExecutable(builder, nodeFolder, work, executable);
  if (os === 'darwin') run('codesign', ['--sign', '-', '--force', executable]);
  // Node's licence covers V8, OpenSSL and ICU too, and must accompany every copy of Node.
  cpSync(join(nodeFolder, 'LICENSE'), join(folder, 'NODE_LICENSE'));
  for (const path of dataFiles) cpSync(join(root, path), join(folder, path), { recursive: true });
  // For `lockwarden install`.
  cpSync(join(work, 'dist'), join(folder, 'dist'), {
    recursive: true,
    filter: (path) => !path.endsWith('.map'),
  });
  const home = findHome();
  if (home !== null) {
    nameManifests(join(folder, 'manifests'), home);
    namePages(folder, '', home);
  }
  for (const file of ['package.json', 'THIRD_PARTY_LICENSES'])
    cpSync(join(root, programFolder, file), join(folder, file));
  writeFileSync(join(folder, 'sbom.cdx.json'), billWithNode(build.version));
  const path = join(release, `${top}.tar.gz`);
  packPaths(work, [top], path);
  return { os, arch, path };
}

/** The SBOM of the bundle, with Node added. Scanners look Node up by its CPE. */
function billWithNode(version: string): string {
  const bill = JSON.parse(readFileSync(join(root, programFolder, 'sbom.cdx.json'), 'utf8')) as {
    components: unknown[];
  };
  const cpe = `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`;
  bill.components.push({ type: 'application', name: 'node', version, cpe, 'bom-ref': `node@${version}` });
  return `${JSON.stringify(bill, null, 2)}\n`;
}
