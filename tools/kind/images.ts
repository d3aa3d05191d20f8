/** The images of a kind cluster: lockwarden from this checkout, a second version of it to upgrade to, and election clients. */
import { copyFile, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pinnedBase } from '../image/dockerfile.ts';
import { buildArguments, buildProgram, manifest, programFolder } from '../image/program.ts';
import { root, run, type Engine } from './engine.ts';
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
