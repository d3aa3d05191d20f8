import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { statfsSync } from 'node:fs';
import fs from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Server } from 'node:net';
import { dirname, join } from 'node:path';
import tls from 'node:tls';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { ensureControlPlaneBinaries } from '../../../src/sandbox/control-plane-binaries.ts';
import { LoadBalancer } from '../../support/load-balancer.ts';
import { issueServingCertificate } from '../../support/serving-certificate.ts';
import { Machine, versionScript } from '../../support/sandbox/machine.ts';

const advice = 'install Go >= 1.27, or set `KUBEBUILDER_ASSETS` to a folder with kube-apiserver and etcd';

let machine: Machine;
let releaseUrl: string;
/** How the release server answers. */
let answer: RequestListener;

beforeEach(async () => {
  machine = new Machine();
  vi.spyOn(process, 'platform', 'get').mockReturnValue('linux');
  vi.spyOn(process, 'arch', 'get').mockReturnValue('x64');
  setFreeGibibytes(1_000);
  answer = (_, response) => response.writeHead(404).end();
  const server = createServer((request, response) => answer(request, response)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  releaseUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return () => {
    server.close().closeAllConnections();
    vi.restoreAllMocks();
  };
});

function setFreeGibibytes(bavail: number): void {
  vi.spyOn(fs, 'statfs').mockResolvedValue(Object.assign(statfsSync('.'), { bavail, bsize: 2 ** 30 }));
}

function ensure({
  signal = new AbortController().signal,
  connectTimeoutMs = 9_000,
  stallTimeoutMs = 9_000,
  needsNewest = false,
} = {}) {
  const source = {
    indexUrl: `${releaseUrl}/index`,
    archiveFolderUrl: releaseUrl,
    connectTimeoutMs,
    stallTimeoutMs,
  };
  return ensureControlPlaneBinaries({
    env: machine.env,
    progress: machine.progress,
    source,
    signal,
    needsNewest,
  });
}

async function expectFailure(code: string, message: string | RegExp): Promise<void> {
  const result = ensure();
  await expect(result).rejects.toThrow(message);
  await expect(result).rejects.toMatchObject({ code });
}

function writeBinaries(folder: string, version: string): string {
  for (const name of ['etcd', 'kube-apiserver']) machine.script(`${folder}/${name}`, versionScript(version));
  return join(machine.home, folder);
}

describe('KUBEBUILDER_ASSETS', () => {
  let folder: string;

  beforeEach(() => {
    folder = machine.env['KUBEBUILDER_ASSETS'] = writeBinaries('assets', '1.35.0');
  });

  it('takes precedence over the cache', async () => {
    const paths = { kubeApiserver: `${folder}/kube-apiserver`, etcd: `${folder}/etcd` };
    expect(await ensure()).toEqual({ ...paths, version: '1.35.0' });
    expect(machine.builds).toBe(0);
  });

  it('may hold a release candidate', async () => {
    machine.script('assets/kube-apiserver', versionScript('1.38.0-rc.0'));
    expect(await ensure()).toMatchObject({ version: '1.38.0-rc.0' });
  });

  it('must have both binaries', async () => {
    await fs.rm(join(folder, 'kube-apiserver'));
    const message = `\`KUBEBUILDER_ASSETS\` names \`${folder}\`, which has no executable \`kube-apiserver\`; point it to a folder with kube-apiserver and etcd, or unset it`;
    await expectFailure('ToolMissing', message);
  });

  it.each([
    [
      'kube-apiserver',
      versionScript('1.29.9'),
      'has kube-apiserver `1.29.9`; lockwarden needs 1.30 or newer',
    ],
    ['etcd', 'echo "exec format error" >&2; exit 126', 'does not print its version (exec format error)'],
  ])('must have a usable %s', async (name, script, message) => {
    machine.script(`assets/${name}`, script);
    await expectFailure('ToolMissing', message);
  });
});

describe('the cache', () => {
  it('is filled once, even by concurrent runs, and is private', async () => {
    const runs = [...(await Promise.all([ensure(), ensure()])), await ensure()];
    const etcd = `${machine.cache}/control-plane-v1.36.3-etcd-v3.6.16-envtest-v1.36.2-linux-x64/etcd`;
    for (const run of runs) expect(run).toMatchObject({ etcd, version: '1.36.3' });
    expect(machine.builds).toBe(2);
    expect((await fs.stat(machine.cache)).mode & 0o777).toBe(0o700);
  });

  it.each<[string, (entry: string) => Promise<void>]>([
    ['without its manifest', (entry) => fs.rm(join(entry, 'manifest.json'))],
    ['with half a manifest', (entry) => fs.writeFile(join(entry, 'manifest.json'), '{"origin":')],
    ['without a binary', (entry) => fs.rm(join(entry, 'etcd'))],
    ['with a damaged binary', (entry) => fs.appendFile(join(entry, 'kube-apiserver'), '\n# damage')],
  ])('rebuilds an entry %s once', async (_, damage) => {
    await damage(dirname((await ensure()).etcd));
    await ensure();
    await ensure();
    expect(machine.builds).toBe(4);
  });

  it('keeps only the log of a failed build', async () => {
    machine.env['FAKE_GO_FAILURE'] = 'undefined: nothing';
    const message = `building \`go.etcd.io/etcd/server/v3\` failed (undefined: nothing; log in \`${machine.cache}/logs/etcd.log\`); ${advice}`;
    await expectFailure('ToolFailed', message);
    expect(await fs.readdir(machine.cache)).toEqual(['logs']);
    expect(machine.read('lockwarden/logs/etcd.log')).toBe('undefined: nothing\n');
  });

  it('must be writable', async () => {
    machine.write('lockwarden', 'a file in its place');
    await expectFailure('StorageFailed', /^the cache `.*` cannot be written \(.*\); set `LOCKWARDEN_CACHE`/);
  });
});

describe('a build', () => {
  it.each([
    [{ PATH: '/no/such/folder' }, 'Go was not found (spawn go ENOENT)'],
    [{ FAKE_GO_VERSION: 'go1.26.8' }, 'Go is too old (`go1.26.8`)'],
    [{ FAKE_GO_VERSION: 'go1.9' }, 'Go is too old (`go1.9`)'],
  ])('does not start with %j', async (env, problem) => {
    Object.assign(machine.env, env);
    await expectFailure('ToolMissing', `${problem}; ${advice}`);
    expect(machine.builds).toBe(0);
  });

  it('does not start on a full disk', async () => {
    setFreeGibibytes(2);
    const problem = `the disk of \`${machine.home}\` needs 4.3 GiB of free space and has 2.0 GiB`;
    await expectFailure('StorageFailed', `${problem}; make room, or ${advice}`);
    expect(machine.builds).toBe(0);
  });

  it('does not start on Windows', async () => {
    vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
    await expectFailure('ToolMissing', 'Linux and macOS, not on `win32`; name a cluster with --kubeconfig');
  });

  it('accepts a newer Go, and shows its progress', async () => {
    machine.env['FAKE_GO_VERSION'] = 'go1.28.0';
    await ensure();
    expect(machine.lines.map((line) => line.replace(/\d+ s$/, 'N s'))).toEqual([
      'downloading kube-apiserver and etcd (envtest 1.36.2)',
      `no download: \`${releaseUrl}/index\` answered 404; building from Go modules instead`,
      'building etcd 3.6.16 from Go modules (once, some minutes)',
      'building etcd 3.6.16 from Go modules (once, some minutes): done in N s',
      'building kube-apiserver 1.36.3 from Go modules (once, some minutes)',
      'building kube-apiserver 1.36.3 from Go modules (once, some minutes): done in N s',
    ]);
  });
});

describe('conda-forge', () => {
  it.each(['micromamba', 'mamba', 'conda'])('is used once through %s, and needs no Go', async (client) => {
    machine.installConda(client);
    await fs.rm(join(machine.home, 'bin/go'));
    const { etcd, version } = await ensure();
    expect(version).toBe('1.34.3');
    expect(machine.lines[1]).toMatch(/^no download: .*; using conda-forge instead$/);
    expect((await fs.readdir(dirname(etcd))).sort()).toEqual(['etcd', 'kube-apiserver', 'manifest.json']);
    machine.lines.length = 0;
    expect(await ensure()).toMatchObject({ etcd });
    expect(machine.lines).toEqual([]);
    const command = `^${client} create .*--override-channels --channel conda-forge .* kubernetes-server==1.34.3 etcd==3.4.16$`;
    expect(machine.installations).toEqual([expect.stringMatching(command)]);
  });

  it('is left out if the newest Kubernetes is needed, which is preferred from then on', async () => {
    machine.installConda('micromamba');
    const runs = [await ensure(), await ensure({ needsNewest: true }), await ensure()];
    expect(runs.map(({ version }) => version)).toEqual(['1.34.3', '1.36.3', '1.36.3']);
    expect(machine.installations).toHaveLength(1);
  });

  it.each([
    ['1.34.3', 'Error: no etcd\nPlease report it', '`conda create` failed (Error: no etcd; log in `'],
    ['1.33.0', '', 'has version `1.33.0` instead of `1.34.3`'],
  ])('is replaced by a build if it has %s and the error `%s`', async (version, failure, reason) => {
    machine.installConda('conda', version);
    machine.env['FAKE_CONDA_FAILURE'] = failure;
    expect(await ensure()).toMatchObject({ version: '1.36.3' });
    expect(machine.lines.find((line) => line.startsWith('nothing from conda-forge'))).toContain(reason);
    expect((await fs.readdir(machine.cache)).filter((name) => name.includes('conda'))).toEqual([]);
  });
});

it('one message lists the ways out if no source works', async () => {
  await fs.rm(join(machine.home, 'bin/go'));
  await expectFailure(
    'ToolMissing',
    `kube-apiserver and etcd could be neither downloaded nor built: Go was not found (spawn go ENOENT); ${advice}, or install micromamba, mamba or conda, or allow downloads from github.com, raw.githubusercontent.com and release-assets.githubusercontent.com, directly or through \`HTTPS_PROXY\``,
  );
});

describe('a download', () => {
  function publish({ version = '1.36.2', digest = '', arch = 'amd64' }): void {
    writeBinaries('controller-tools/envtest', version);
    const archive = execFileSync('tar', ['-czf', '-', '-C', machine.home, 'controller-tools']);
    const name = `envtest-v1.36.2-linux-${arch}.tar.gz`;
    const hash = digest || createHash('sha512').update(archive).digest('hex');
    const index = `releases:\n  v1.36.2:\n    ${name}:\n      hash: ${hash}\n      selfLink: x\n`;
    answer = ({ url }, response) => response.end(url === `/${name}` ? archive : index);
  }

  it('is used and cached if it has the published digest', async () => {
    publish({});
    machine.installConda('micromamba');
    expect(await ensure()).toMatchObject({ version: '1.36.2' });
    answer = ({ socket }) => socket.destroy();
    expect(await ensure()).toMatchObject({ version: '1.36.2' });
    expect(machine.builds).toBe(0);
    expect(machine.installations).toEqual([]);
  });

  it.each([
    [{ digest: '0'.repeat(128) }, /^no download: .* has sha512 .* was published; building/],
    [{ version: '1.35.0' }, 'has version `1.35.0` instead of `1.36.2`'],
    [{ arch: 's390x' }, 'no digest is published for `envtest-v1.36.2-linux-amd64.tar.gz`'],
  ])('is replaced by a build if the release has %j', async (release, reason) => {
    publish(release);
    expect(await ensure()).toMatchObject({ version: '1.36.3' });
    expect(machine.lines.find((line) => line.startsWith('no download'))).toMatch(reason);
  });

  it.each<[string, RequestListener, object]>([
    ['did not answer within 0.05 s', () => undefined, { connectTimeoutMs: 50 }],
    ['did not send more data within 0.05 s', (_, response) => response.write('r'), { stallTimeoutMs: 50 }],
    ['fetch failed: ', ({ socket }) => socket.destroy(), {}],
  ])('is replaced by a build after the error `%s`', async (reason, listener, timeouts) => {
    answer = listener;
    expect(await ensure(timeouts)).toMatchObject({ version: '1.36.3' });
    expect(machine.lines[1]).toContain(reason);
  });

  describe('with a proxy', () => {
    /** The target of each tunnel that the proxy has opened. */
    let tunnels: string[];
    let proxyHost: string;
    let releaseHost: string;
    const password = `Basic ${btoa('me:secret')}`;

    async function listen(server: Server): Promise<number> {
      await once(server.listen(0, '127.0.0.1'), 'listening');
      return (server.address() as AddressInfo).port;
    }

    beforeEach(async () => {
      const validity = { nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 };
      const { certPem, keyPem, caPem } = await issueServingCertificate({ hosts: ['127.0.0.1'], ...validity });
      const trusted = tls.getCACertificates();
      tls.setDefaultCACertificates([caPem]);
      const release = createTlsServer({ cert: certPem, key: keyPem }, (request, response) =>
        answer(request, response),
      );
      const connections = new LoadBalancer();
      connections.targets = [await listen(release)];
      const proxy = createServer().on('connect', ({ url = '', headers }, caller) => {
        if (headers['proxy-authorization'] !== password)
          return void caller.end('HTTP/1.1 403 Forbidden\r\n\r\n');
        tunnels.push(url);
        caller.write('HTTP/1.1 200 OK\r\n\r\n');
        connections.accept(caller);
      });
      tunnels = [];
      proxyHost = `127.0.0.1:${await listen(proxy)}`;
      releaseHost = `127.0.0.1:${connections.targets[0]!}`;
      releaseUrl = `https://${releaseHost}`;
      publish({});
      return () => {
        tls.setDefaultCACertificates(trusted);
        connections.hangUp();
        proxy.close();
        release.close().closeAllConnections();
      };
    });

    it.each([
      ['HTTPS_PROXY', 'http://'],
      ['https_proxy', ''],
    ])('gets the digest and the archive through %s', async (name, scheme) => {
      machine.env[name] = `${scheme}me:secret@${proxyHost}`;
      expect(await ensure()).toMatchObject({ version: '1.36.2' });
      expect(tunnels).toEqual([releaseHost, releaseHost]);
      await (await fetch(releaseUrl)).text();
      expect(tunnels, 'a later request has no proxy').toHaveLength(2);
    });

    it('goes directly to a host in NO_PROXY', async () => {
      Object.assign(machine.env, { HTTPS_PROXY: `me:secret@${proxyHost}`, NO_PROXY: '127.0.0.1' });
      expect(await ensure()).toMatchObject({ version: '1.36.2' });
      expect(tunnels).toEqual([]);
    });

    it.each([
      ['me:wrong', '(403)'],
      ['me:wrong#', '`HTTPS_PROXY` is not the URL of a proxy'],
    ])('says why the login %s has failed, without its password', async (login, reason) => {
      machine.env['HTTPS_PROXY'] = `http://${login}@${proxyHost}`;
      expect(await ensure()).toMatchObject({ version: '1.36.3' });
      expect(machine.lines[1]).toContain(reason);
      expect(machine.lines[1]).not.toContain('wrong');
    });
  });

  it('is not replaced by a build if it is aborted', async () => {
    const download = new AbortController();
    answer = () => download.abort();
    await expect(ensure({ signal: download.signal })).rejects.toMatchObject({ name: 'AbortError' });
    expect(machine.builds).toBe(0);
  });
});
