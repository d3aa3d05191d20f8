/** Externally managed certificates are served without a restart, while elections fail closed. */
import { mkdir, mkdtemp, rm, symlink, writeFile, rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';

import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';

import { splitBundle } from '../../src/certificates/bundle.ts';
import { fingerprintOf, parseCertificateChain } from '../../src/certificates/certificate.ts';
import type { ServingCertificate } from '../support/serving-certificate.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { collectionPath } from '../../src/kube-client/paths.ts';
import { secrets } from '../../src/kube-client/resources.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import { caBundlesOf } from '../../src/certificates/observed-bundle.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { failureOf, Namespace } from '../support/kube-client/cluster.ts';
import { ClusterAuthority, configurationPath } from './support/authority.ts';
import { startCluster } from './support/cluster.ts';
import { installCrds } from './support/crds.ts';
import { loopbackCertificate } from './support/https.ts';
import { Load } from './support/load.ts';
import { ownNamespace, ReplicaSet } from './support/replica-set.ts';
import { createPolicy } from './support/requests.ts';
import { onAnyPort, startServe } from './support/serve-process.ts';

const namespace = 'closed';
const secretName = 'lockwarden-tls';
/** LIMIT: what takes a second on an idle machine takes ten times that on one that runs everything else too. */
const patience = { timeout: 60_000, interval: 100 };

let controlPlane: ControlPlane;
let client: KubeClient;
let authority: ClusterAuthority;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  authority = new ClusterAuthority(client);
  await installCrds(client);
  await Namespace.create(client, namespace);
  const spec = { match: { kinds: ['Lease'] }, failurePolicy: 'Fail' };
  await createPolicy(client, { name: 'closed', namespace }, spec);
});

afterEach(async () => {
  await failureOf(client.request({ method: 'DELETE', path: configurationPath }));
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

const filesOf = ({ certPem, keyPem, caPem }: ServingCertificate): Readonly<Record<string, string>> => ({
  'tls.crt': certPem,
  'tls.key': keyPem,
  'ca.crt': caPem,
});

const leafOf = ({ certPem }: ServingCertificate): string =>
  parseCertificateChain(certPem)?.[0].fingerprint ?? '';

/** The fingerprint of the certificate that a port serves; empty if there is none. */
function served(port: number): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false }, () => {
      const certificate = socket.getPeerX509Certificate();
      resolve(certificate === undefined ? '' : fingerprintOf(certificate));
      socket.destroy();
    });
    socket.on('error', () => resolve(''));
  });
}

test(
  'a certificate in a Secret is loaded when it appears, and replaced with its CA without a failed call',
  { timeout: 200_000 },
  async () => {
    const replicas = await ReplicaSet.create({
      kubeconfig: controlPlane.kubeconfig,
      client,
      args: [`--tls-secret=${secretName}`, '--publish-dwell=1s'],
    });
    const write = (method: 'POST' | 'PATCH', issued: ServingCertificate): Promise<unknown> =>
      client.request({
        method,
        path: `${collectionPath({ ...secrets, namespace: ownNamespace })}${method === 'PATCH' ? `/${secretName}` : ''}`,
        contentType: method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
        body: { metadata: { name: secretName }, stringData: filesOf(issued) },
      });
    let load: Load | null = null;
    try {
      const [one, two] = await replicas.start(2);
      await vi.waitFor(async () => {
        const { status, text } = await one!.process.get('/readyz');
        expect({ status, text }).toMatchObject({
          status: 503,
          text: expect.stringContaining('[-]certificate the Secret does not exist') as string,
        });
      }, patience);
      const first = await loopbackCertificate();
      await write('POST', first);
      await replicas.untilReady();
      await authority.untilRegistered();
      await vi.waitFor(async () => {
        const names = listAt(await authority.configuration(), 'webhooks').map((each) => textAt(each, 'name'));
        expect(names).toContain('fail.leases.lockwarden.dev');
      }, patience);
      load = new Load(client, namespace, { workers: 4, pauseMs: 10 });
      const second = await loopbackCertificate();
      await write('PATCH', second);
      for (const { process } of [one!, two!]) {
        const wanted = leafOf(second);
        await process.untilLine('serving certificate replaced', ({ fingerprint }) => fingerprint === wanted);
      }
      await vi.waitFor(async () => {
        const bundles = caBundlesOf(await authority.configuration()) ?? [];
        expect(bundles.map((each) => splitBundle(each).map(({ pem }) => pem.trim()))).toEqual(
          bundles.map(() => [second.caPem.trim()]),
        );
      }, patience);
      // A mismatched key is logged, and the previous certificate stays in use.
      await write('PATCH', { ...first, keyPem: second.keyPem });
      await vi.waitFor(() => {
        const logged = replicas.history.flatMap(({ process }) => process.lines);
        expect(logged).toContainEqual(
          expect.objectContaining({
            msg: 'certificate that was brought cannot be used',
            reason: '`tls.key` is not the key of `tls.crt`',
          }),
        );
      }, patience);
      const { calls } = load;
      await vi.waitUntil(() => (load?.calls ?? 0) > Math.max(50, calls + 10), patience);
      await load.stop();
      expect(load.failures).toEqual([]);
      expect((await one!.process.get('/readyz')).status).toBe(200);
    } finally {
      await load?.stop();
      await replicas.close();
    }
  },
);

test(
  'a certificate in a folder is reloaded when a symlink is swapped, as in a mounted Secret',
  { timeout: 120_000 },
  async () => {
    const root = await mkdtemp(join(tmpdir(), 'lockwarden-tls-'));
    const place = async (name: string, issued: ServingCertificate): Promise<void> => {
      await mkdir(join(root, name));
      for (const [file, text] of Object.entries(filesOf(issued)))
        await writeFile(join(root, name, file), text);
      await symlink(name, join(root, 'new'));
      await rename(join(root, 'new'), join(root, 'tls'));
    };
    const [first, second] = await Promise.all([loopbackCertificate(), loopbackCertificate()]);
    await place('one', first);
    try {
      await using lockwarden = startServe({
        kubeconfig: controlPlane.kubeconfig,
        args: [...onAnyPort, `--tls-dir=${join(root, 'tls')}`, '--publish-dwell=1s'],
      });
      await lockwarden.untilReady();
      const port = Number((await lockwarden.untilLine('webhook listening'))['port']);
      expect(await served(port)).toBe(leafOf(first));
      await place('two', second);
      await vi.waitFor(async () => expect(await served(port)).toBe(leafOf(second)), patience);
      const withoutLeaf = { ...second, certPem: '' };
      await place('three', withoutLeaf);
      await lockwarden.untilLine('certificate that was brought cannot be used');
      expect(await served(port)).toBe(leafOf(second));
      expect((await lockwarden.get('/readyz')).status).toBe(200);
    } finally {
      await rm(root, { recursive: true });
    }
  },
);
