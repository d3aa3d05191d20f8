/** The images of a kind cluster: lockwarden from this checkout, a second version of it to upgrade to, and election clients. */
import { copyFile, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pinnedBase } from '../image/dockerfile.ts';
import { buildArguments, buildProgram, manifest, programFolder } from '../image/program.ts';
import { labBase, labDebian, root, run, type Engine } from './engine.ts';
import { stateFolder } from './state.ts';
import { buildGoProgramIfNotCached } from '../go-program.ts';

export const images = {
  lockwarden: 'localhost/lockwarden:current',
  /** The same program with another version label, for upgrade tests. */
  next: 'localhost/lockwarden:next',
  elector: 'localhost/lockwarden-elector:current',
};

/** The program is built outside the container, which may have no network. */
export async function buildImages({ env, base }: Engine): Promise<void> {
  await buildProgram(join(root, programFolder));
  if (base === labBase) await buildLabBase(env);
  const { version } = manifest();
  const BASE = base ?? pinnedBase();
  const bases = { BASE, BUILDER: env['BUILDER'] ?? BASE };
  for (const [image, label] of [
    [images.lockwarden, version],
    [images.next, `${version}-next`],
  ] as const) {
    const args = buildArguments({ PROGRAM: 'prebuilt', VERSION: label, ...bases });
    await run('docker', ['build', ...args, '--tag', image, root], env);
  }
  await buildElector(env);
}

/** The lab's Debian with the Node that runs this script, and with its libatomic, which a minimal Debian lacks. */
async function buildLabBase(env: NodeJS.ProcessEnv): Promise<void> {
  const { sharedObjects } = process.report.getReport() as { sharedObjects: readonly string[] };
  const libatomic = sharedObjects.find((path) => path.endsWith('/libatomic.so.1'));
  if (libatomic === undefined) throw new Error(`${process.execPath} has not loaded libatomic`);
  const context = join(stateFolder, 'node');
  await mkdir(context, { recursive: true });
  await copyFile(process.execPath, join(context, 'node'));
  await copyFile(libatomic, join(context, 'libatomic.so.1'));
  await writeFile(
    join(context, 'Dockerfile'),
    `FROM ${labDebian}\nCOPY libatomic.so.1 /usr/lib/\nCOPY node /usr/local/bin/\nRUN node --version\n`,
  );
  await run('docker', ['build', '--tag', labBase, context], env);
}

const clients = [
  { name: 'elector', moduleDir: join(root, 'test/programs/client-go'), packagePath: './elector' },
  { name: 'manager', moduleDir: join(root, 'test/programs/controller-runtime'), packagePath: '.' },
];

/** Static binaries and nothing else. They run in kind's nodes, which are Linux also on a Mac. */
async function buildElector(env: NodeJS.ProcessEnv): Promise<void> {
  const context = join(stateFolder, 'elector');
  await mkdir(context, { recursive: true });
  for (const client of clients)
    await copyFile(
      await buildGoProgramIfNotCached({ ...client, os: 'linux' }, { env }),
      join(context, client.name),
    );
  await writeFile(
    join(context, 'Dockerfile'),
    'FROM scratch\nCOPY elector manager /\nUSER 65532:65532\nENTRYPOINT ["/elector"]\n',
  );
  await run('docker', ['build', '--tag', images.elector, context], env);
}
