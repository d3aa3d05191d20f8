/** On a real API server, fake calls help no thief and leave no record, and no writer is shown the key. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { beforeAll, expect, test, vi } from 'vitest';

import { caBundlesOf } from '../../src/certificates/observed-bundle.ts';
import { getOrThrow, remove } from '../../src/kube-client/requests.ts';
import { apiVersion } from '../../src/policy/api.ts';
import { writeRejectedLogMessage } from '../../src/webhook/log/record.ts';
import { storedCallKeyOf } from '../../src/webhook/registration/call-key.ts';
import { webhookConfigurationPlace } from '../../src/webhook/registration/webhook-configuration.ts';
import { leaseReviewBody } from '../support/admission-review.ts';
import { Installation, patience } from './support/installation.ts';
import { Applier } from './support/manifests.ts';

const timeout = 200_000;
let installation: Installation;

beforeAll(async () => {
  installation = await Installation.start();
  return () => installation[Symbol.asyncDispose]();
}, timeout);

const configuration = () => getOrThrow(installation.cluster.client, webhookConfigurationPlace);
const storedKey = async () => storedCallKeyOf(await configuration());
const replica = () => installation.replicas.replicas[0]!;

function rejectedUsers(name: string): readonly unknown[] {
  const lines = replica().process.lines.filter((line) => line.msg === writeRejectedLogMessage);
  return lines.filter((line) => line['name'] === name).map((line) => line['requester']);
}

/** Tells the replica that `mallory` takes a lock of the namespace `default`. Resolves to the answer. */
async function fakeTheft(name: string, path: string, uid?: string): Promise<string> {
  const stored = (await installation.namespace('default').get('leases', name)) as Record<string, object>;
  const oldObject = { ...stored, metadata: { ...stored['metadata'], ...(uid && { uid }) } };
  const object = { ...oldObject, spec: { ...stored['spec'], holderIdentity: 'mallory' } };
  const userInfo = { username: 'mallory' };
  const body = leaseReviewBody({
    uid: randomUUID(),
    namespace: 'default',
    name,
    oldObject,
    object,
    userInfo,
  });
  const [ca] = caBundlesOf(await configuration()) ?? [];
  const headers = { 'content-type': 'application/json' };
  const call = request({ host: '127.0.0.1', port: replica().port, path, method: 'POST', headers, ca });
  const [response] = (await once(call.end(body), 'response')) as [IncomingMessage];
  return text(response);
}

test('a theft has one record and its message, and a fake one has neither', { timeout }, async () => {
  const spec = { failurePolicy: 'Fail', message: 'ask dana' };
  const metadata = { name: 'closed', namespace: 'default' };
  await new Applier(installation.cluster.client).apply({ apiVersion, kind: 'LockPolicy', metadata, spec });
  await vi.waitFor(
    async () => expect(JSON.stringify(await configuration())).toContain('fail.leases'),
    patience,
  );
  await installation.untilRejected('default', await installation.hold('default'), 'ask dana');
  const lock = await installation.hold('default');

  await fakeTheft(lock, '/validate');
  const answer = await fakeTheft(lock, '/validate', 'guessed');
  expect(answer).toContain('"allowed":false');
  expect(answer).not.toMatch(/leader`|dana|lockpolicy/);

  expect(await installation.steal('default', lock)).toMatch(/held by `leader`.*ask dana/);
  await vi.waitFor(() => expect(rejectedUsers(lock)).toEqual(['sandbox-admin']), patience);
});

test('a new configuration has a new key, and the former one is no longer believed', { timeout }, async () => {
  const former = await storedKey();
  const lock = await installation.hold('default');
  await remove(installation.cluster.client, webhookConfigurationPlace);
  await installation.applyManifests();
  await vi.waitFor(async () => expect([null, former]).not.toContain(await storedKey()), patience);

  await fakeTheft(lock, `/validate/${former}`);
  await installation.untilRejected('default', lock, 'denied the request');
  await vi.waitFor(() => expect(rejectedUsers(lock)).toEqual(['sandbox-admin']), patience);
  await fakeTheft(lock, `/validate/${await storedKey()}`);
  await vi.waitFor(() => expect(rejectedUsers(lock)).toContain('mallory'), patience);
});

test('the key is in no error, log, output or other object, also during an outage', { timeout }, async () => {
  const lock = await installation.hold('default');
  const { lines } = replica().process;
  await installation.killReplicas();
  const error = await installation.steal('default', lock);
  expect(error).toContain('/validate');

  const commands = [
    ['status'],
    ['status', '-o=json'],
    ['certs', 'status', '-o=json'],
    ['uninstall', '--dry-run'],
  ];
  const outputs = await Promise.all(commands.map((args) => installation.lockwarden(...args)));
  const paths = ['/api/v1/configmaps', '/api/v1/events', `/apis/${apiVersion}/lockpolicies`];
  const objects = await Promise.all(
    paths.map((path) => installation.cluster.client.request({ method: 'GET', path })),
  );
  const key = await storedKey();
  expect(key).toMatch(/^[0-9a-f]{32}$/);
  expect(JSON.stringify([error, lines, outputs, objects])).not.toContain(key);
});
