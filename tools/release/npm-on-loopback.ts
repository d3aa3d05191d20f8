/** An empty npm registry for a rehearsal. It knows no trusted publishers, so anybody may publish. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts, loopbackAddress } from '../../src/sandbox/free-port.ts';
import { startServer } from '../image/registry.ts';
import { run } from '../run.ts';
import type { NpmRegistry } from './npm.ts';

const verdaccio = 'verdaccio@6.10.4';

export interface LoopbackNpm extends NpmRegistry {
  /** The flag with which `npm install` takes the release's packages from it, and all others as usual. */
  readonly scopeFlag: string;
  stop(): void;
}

/** Installs Verdaccio into `folder`, and starts it. */
export async function startNpmRegistry(folder: string, scope: string): Promise<LoopbackNpm> {
  run('npm', [
    'install',
    `--prefix=${folder}`,
    '--ignore-scripts',
    '--prefer-offline',
    '--no-audit',
    '--loglevel=error',
    verdaccio,
  ]);
  const [port = 0] = await freePorts(1);
  const host = `${loopbackAddress}:${port}`;
  const config = join(folder, 'verdaccio.yaml');
  const npmrc = join(folder, 'npmrc');
  const packages = { '**': { access: '$all', publish: '$all' } };
  writeFileSync(config, JSON.stringify({ storage: './storage', packages, web: { enable: false } }));
  // npm publishes nothing without a token.
  writeFileSync(npmrc, `//${host}/:_authToken=rehearsal\n`);
  const program = join(folder, 'node_modules/.bin/verdaccio');
  const args = [program, `--config=${config}`, `--listen=${host}`];
  const stop = await startServer(process.execPath, args, `http://${host}/-/ping`);
  const scopeFlag = `--${scope}:registry=http://${host}`;
  return {
    // Without the user's own file, no setting or login can lead to a real registry.
    flags: [`--userconfig=${npmrc}`, `--registry=http://${host}`, scopeFlag],
    scopeFlag,
    checkPublisher: () => Promise.resolve(),
    stop,
  };
}
