/** Builds archives that need no Node installation: a single executable application and its data files. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundle, root } from '../image/bundle.ts';
import { programFolder } from '../image/program.ts';

/** An archive for one system, as Node names it: `linux`, `x64`. */
export interface Archive {
  readonly os: string;
  readonly arch: string;
  readonly path: string;
}

/** The files that the command reads at run time (src/runtime/version.ts), and the licence. */
const dataFiles = ['policies', 'src/commands/sandbox/modules', 'LICENSE'];

/**
 * Builds an archive for this machine, and for each other system whose Node is in npm's cache or can be downloaded.
 * LIMIT: macOS runs only signed programs, and `codesign` is on macOS only.
 */
export async function buildExecutables(release: string, name: string): Promise<readonly Archive[]> {
  const work = mkdtempSync(join(tmpdir(), 'lockwarden-release-'));
  try {
    await bundle(work, { isOneFile: true });
    return nodes()
      .filter(({ os }) => os === 'linux' || process.platform === 'darwin')
      .flatMap((node) => {
        const executable = nodeOf(node.spec, work);
        if (executable === null) {
          console.warn(
            `no archive for ${node.os}-${node.arch}: ${node.spec} is not installed and cannot be downloaded`,
          );
          return [];
        }
        return [archive({ ...node, executable, work, release, name })];
      });
  } finally {
    rmSync(work, { recursive: true });
  }
}

interface Node {
  readonly os: string;
  readonly arch: string;
  /** npm's package with the binary, and its version. */
  readonly spec: string;
}

/** The platform packages that tools/node names. */
function nodes(): readonly Node[] {
  const { optionalDependencies } = JSON.parse(
    readFileSync(join(root, 'tools/node/package.json'), 'utf8'),
  ) as {
    readonly optionalDependencies: Readonly<Record<string, string>>;
  };
  return Object.entries(optionalDependencies).map(([name, version]) => {
    const [os = '', arch = ''] = name.split('-').slice(-2);
    return { os, arch, spec: `${name}@${version}` };
  });
}

/** Path of the binary in that package. */
function nodeOf(spec: string, work: string): string | null {
  const name = spec.split('@')[0] ?? '';
  if (name === `node-${process.platform}-${process.arch}`)
    return join(root, 'node_modules', name, 'bin/node');
  const folder = join(work, name);
  mkdirSync(folder);
  try {
    const pack = ['pack', '--silent', '--prefer-offline', '--pack-destination', folder, spec];
    execFileSync('npm', pack, { stdio: 'ignore' });
  } catch {
    return null;
  }
  execFileSync('tar', ['-xzf', join(folder, readdirSync(folder)[0] ?? ''), '-C', folder]);
  return join(folder, 'package/bin/node');
}

function archive(build: Node & { executable: string; work: string; release: string; name: string }): Archive {
  const { os, arch, executable, work, release, name } = build;
  const top = `${name}-${os}-${arch}`;
  const folder = join(work, top);
  mkdirSync(join(folder, 'bin'), { recursive: true });
  const output = join(folder, 'bin/lockwarden');
  const config = join(work, 'sea.json');
  const main = join(work, 'lockwarden.js');
  writeFileSync(
    config,
    JSON.stringify({ main, mainFormat: 'module', executable, output, disableExperimentalSEAWarning: true }),
  );
  execFileSync(process.execPath, ['--build-sea', config], { stdio: ['ignore', 'ignore', 'inherit'] });
  if (os === 'darwin') execFileSync('codesign', ['--sign', '-', '--force', output]);
  for (const path of dataFiles) cpSync(join(root, path), join(folder, path), { recursive: true });
  for (const file of ['package.json', 'THIRD_PARTY_LICENSES'])
    cpSync(join(root, programFolder, file), join(folder, file));
  writeFileSync(join(folder, 'sbom.cdx.json'), billWithNode(build.spec));
  const path = join(release, `${top}.tar.gz`);
  execFileSync('tar', ['-czf', path, '-C', work, top]);
  return { os, arch, path };
}

/** The SBOM of the bundle, with Node added. */
function billWithNode(spec: string): string {
  const bill = JSON.parse(readFileSync(join(root, programFolder, 'sbom.cdx.json'), 'utf8')) as {
    components: unknown[];
  };
  const version = spec.split('@')[1] ?? '';
  bill.components.push({ type: 'application', name: 'node', version, 'bom-ref': `node@${version}` });
  return `${JSON.stringify(bill, null, 2)}\n`;
}
