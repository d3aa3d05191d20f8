/** The packages of a release on an npm registry. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execaSync } from 'execa';
import { parseJson, textAt } from '../../src/general/json.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { run } from '../run.ts';
import { integrityOf } from './checksums.ts';
import { isPrerelease, otherContent, type NpmPackage } from './release.ts';

export interface NpmRegistry {
  /** The flags of npm that choose it, and the login. */
  readonly flags: readonly string[];
  /** @throws Error if this run may not publish the package */
  checkPublisher(name: string): Promise<void>;
}

/** The packages that the registry does not have in this version yet. @throws Error if one of them could not be published */
export async function unpublished(
  packages: readonly NpmPackage[],
  folder: string,
  registry: NpmRegistry,
): Promise<readonly NpmPackage[]> {
  const missing: NpmPackage[] = [];
  for (const each of packages) {
    const spec = `${each.name}@${ownVersion()}`;
    const stored = view(spec, 'dist.integrity', registry.flags);
    if (stored === integrityOf(join(folder, each.file))) continue;
    if (stored !== null) throw otherContent(spec);
    if (!exists(each.name, registry.flags))
      throw new Error(
        `npm has no package ${each.name} yet; run \`npm run release:reserve\` once, or set RELEASE_NPM to false`,
      );
    await registry.checkPublisher(each.name);
    missing.push(each);
  }
  return missing;
}

/** A trusted publisher adds provenance by itself. The flag for it would fail in a private repository. */
export function publishPackage(file: string, flags: readonly string[]): void {
  const channel = isPrerelease() ? 'next' : 'latest';
  run('npm', ['publish', file, '--access=public', `--tag=${channel}`, '--loglevel=warn', ...flags]);
}

/** Publishes an empty version 0.0.0, unless the package exists. npm accepts a trusted publisher only for a package that exists. */
export function reserve(name: string, flags: readonly string[]): void {
  if (exists(name, flags)) return;
  const folder = mkdtempSync(join(tmpdir(), 'lockwarden-reserve-'));
  try {
    const manifest = { name, version: '0.0.0', description: 'Empty until the first release' };
    writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
    run('npm', ['publish', folder, '--access=public', '--loglevel=warn', ...flags], { isInteractive: true });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/**
 * Asks the registry whether it trusts this workflow, as `npm publish` will. Its `--dry-run` ends with 0 if the answer is no.
 * SOURCE: https://github.com/npm/cli/blob/v11.19.1/lib/utils/oidc.js
 */
export async function checkTrustedPublisher(
  name: string,
  registry: string,
  variables = process.env,
): Promise<void> {
  const { ACTIONS_ID_TOKEN_REQUEST_URL: issuer, ACTIONS_ID_TOKEN_REQUEST_TOKEN: bearer = '' } = variables;
  if (issuer === undefined)
    throw new Error('only a workflow with the permission `id-token: write` can publish');
  const request = new URL(issuer);
  request.searchParams.append('audience', `npm:${new URL(registry).hostname}`);
  const identity = await fetch(request, { headers: { authorization: `Bearer ${bearer}` } });
  if (!identity.ok) throw new Error(`GitHub gave the workflow no identity (status ${identity.status})`);
  const exchange = new URL(`/-/npm/v1/oidc/token/exchange/package/${name.replace('/', '%2f')}`, registry);
  const headers = { authorization: `Bearer ${textAt(await identity.json(), 'value')}` };
  const { ok, status } = await fetch(exchange, { method: 'POST', headers });
  if (!ok)
    throw new Error(
      `npm does not trust this workflow with ${name} (status ${status}); run \`npm run release:reserve\``,
    );
}

function exists(name: string, flags: readonly string[]): boolean {
  return view(name, 'name', flags) !== null;
}

/** Null if the package or the version does not exist. @throws Error if the registry does not say */
function view(spec: string, field: string, flags: readonly string[]): string | null {
  const args = ['view', spec, field, '--json', '--prefer-online', ...flags];
  const { failed, stdout, stderr } = execaSync('npm', args, { reject: false });
  const answer = parseJson(stdout);
  if (textAt(answer, 'error', 'code') === 'E404') return null;
  const value: unknown = [answer].flat()[0];
  if (failed || typeof value !== 'string')
    throw new Error(`npm cannot tell whether ${spec} exists:\n${stderr}`);
  return value;
}
