/**
 * Downloads kube-apiserver and etcd from the official release that controller-runtime's envtest uses.
 *
 * SOURCE: in kubernetes-sigs/controller-tools, `envtest-releases.yaml` lists the sha512 of each archive, and the archives of the releases
 * `envtest-v*` hold `controller-tools/envtest/{etcd,kube-apiserver,kubectl}`.
 */
import { rm, writeFile } from 'node:fs/promises';
import http from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { extract } from 'tar';

import {
  proxyUrlFromVariable,
  environmentVariable,
  type EnvironmentVariables,
} from '../kube-client/proxy.ts';
import { fileDigest } from './cache-entry.ts';
import { envtestVersion } from './pins.ts';
import type { CommandOptions } from './run-command.ts';

const officialSource = {
  indexUrl: 'https://raw.githubusercontent.com/kubernetes-sigs/controller-tools/HEAD/envtest-releases.yaml',
  archiveFolderUrl: `https://github.com/kubernetes-sigs/controller-tools/releases/download/envtest-v${envtestVersion}`,
  /** LIMIT: without response headers by then, a firewall has probably dropped the request. */
  connectTimeoutMs: 5_000,
  /** LIMIT: a transfer that stalls for this long will not recover. */
  stallTimeoutMs: 15_000,
};

export interface EnvtestDownloadOptions extends Pick<CommandOptions, 'env' | 'signal'> {
  readonly source?: typeof officialSource;
}

/** Go's names for CPU architectures, where they differ from Node's. */
const goArch: Readonly<Record<string, string>> = { x64: 'amd64', ppc64: 'ppc64le' };

/** Downloads the archive for this machine, verifies its published digest, and unpacks the binaries into `folder`. */
export async function downloadEnvtest(folder: string, options: EnvtestDownloadOptions): Promise<void> {
  const { indexUrl, archiveFolderUrl } = options.source ?? officialSource;
  const archive = `envtest-v${envtestVersion}-${process.platform}-${goArch[process.arch] ?? process.arch}.tar.gz`;
  const [, indexEntry = ''] = (await text(download(indexUrl, options))).split(`${archive}:`);
  const published = /^[^\n]*\n\s*hash:\s*([0-9a-f]{128})\s/.exec(indexEntry)?.[1];
  if (published === undefined) throw new Error(`no digest is published for \`${archive}\``);

  const path = join(folder, archive);
  try {
    await writeFile(path, download(`${archiveFolderUrl}/${archive}`, options));
    const digest = await fileDigest(path, 'sha512');
    if (digest !== published)
      throw new Error(`\`${archive}\` has sha512 \`${digest}\`, but \`${published}\` was published`);
    await extract({ file: path, cwd: folder, strip: 2, strict: true, preserveOwner: false });
  } finally {
    await rm(path, { force: true });
  }
}

/** Makes `fetch` use the proxy in `HTTPS_PROXY`, which it ignores by default. Returns a function that undoes the setting. */
function useProxy(env: EnvironmentVariables): (() => void) | undefined {
  const proxy = proxyUrlFromVariable(env, 'HTTPS_PROXY');
  if (proxy === null) return undefined;
  try {
    return http.setGlobalProxyFromEnv({ HTTPS_PROXY: proxy, NO_PROXY: environmentVariable(env, 'NO_PROXY') });
  } catch {
    // Node's message would show the password in the proxy's URL.
    throw new Error('`HTTPS_PROXY` is not the URL of a proxy');
  }
}

async function* download(url: string, options: EnvtestDownloadOptions): AsyncGenerator<Uint8Array> {
  const { source = officialSource, signal, env = process.env } = options;
  const { host } = new URL(url);
  const request = new AbortController();
  const abortAfter = (ms: number, verb: string): NodeJS.Timeout =>
    setTimeout(() => request.abort(new Error(`\`${host}\` did not ${verb} within ${ms / 1_000} s`)), ms);
  const signals = signal === undefined ? [request.signal] : [request.signal, signal];

  const restore = useProxy(env);
  let timeout = abortAfter(source.connectTimeoutMs, 'answer');
  try {
    const response = await fetch(url, { signal: AbortSignal.any(signals) });
    if (!response.ok || response.body === null) throw new Error(`\`${url}\` answered ${response.status}`);
    clearTimeout(timeout);
    timeout = abortAfter(source.stallTimeoutMs, 'send more data');
    for await (const chunk of response.body) {
      timeout.refresh();
      yield chunk;
    }
  } finally {
    clearTimeout(timeout);
    // Closes the connection, in case the body was not read to the end.
    request.abort();
    restore?.();
  }
}
