/** `lockwarden review` on the log of a replica that rejected a takeover on a real API server. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { writeRejectedLogMessage } from '../../src/webhook/log/record.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { createOwnNamespace } from './support/requests.ts';
import { runLockwarden, startServe, untilInCharge, type ServeProcess } from './support/serve-process.ts';

let controlPlane: ControlPlane;
let client: KubeClient;
let namespace: TestNamespace;
let lockwarden: ServeProcess;
let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-review-'));
  ({ controlPlane, client } = await startCluster());
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'review');
  await createOwnNamespace(client);
  await namespace.serviceAccount('candidate');
  lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
  await untilInCharge(client);
});

afterAll(async () => {
  await lockwarden.kill();
  client.close();
  await controlPlane.stop();
  await rm(folder, { recursive: true });
});

test('a rejected takeover appears in the list, in `review show` and in the timeline', async () => {
  const alice = await createCandidate(namespace, 'candidate', 'alice');
  const rogue = await createCandidate(namespace, 'candidate', 'rogue');
  expect(await alice.create('orders', 15)).toBeNull();
  expect(await rogue.take('orders')).toMatchObject({ status: 403 });
  const { reviewUid } = await lockwarden.untilLine(writeRejectedLogMessage, ({ name }) => name === 'orders');
  const log = join(folder, 'replica.log');
  await writeFile(log, lockwarden.output);

  const listed = await runLockwarden(['review', log, '--since', '10m', '-n', namespace.name, '-o', 'json']);
  expect(listed).toMatchObject({ code: 0, stderr: '' });
  expect(JSON.parse(listed.stdout)).toMatchObject({
    rejections: [
      {
        lockKind: 'Lease',
        namespace: namespace.name,
        name: 'orders',
        holder: 'alice',
        wouldBeHolder: 'rogue',
        pod: 'rogue',
        reason: 'PrematureTakeover',
        rule: 'U15',
        enforcement: 'Deny',
        count: 1,
        reviewUid,
      },
    ],
    leftOut: 0,
  });

  const story = await runLockwarden(['review', 'show', String(reviewUid).slice(0, 13), log]);
  expect(story).toMatchObject({ code: 0, stderr: '' });
  expect(story.stdout).toContain('rejected, PrematureTakeover');
  expect(story.stdout).toContain('(pod rogue)');
  expect(story.stdout).toContain(`lockwarden explain lease/orders -n ${namespace.name}`);

  const page = await runLockwarden([
    'review',
    'timeline',
    'lease/orders',
    log,
    '-n',
    namespace.name,
    '-o',
    'html',
  ]);
  expect(page).toMatchObject({ code: 0, stderr: '' });
  expect(page.stdout).toContain('alice');
  expect(page.stdout).toContain('<polygon class="Deny"');
  for (const each of [alice, rogue]) each.close();
});

test('an unknown uid or a missing log exits with 1, and an invalid flag with 2', async () => {
  const log = join(folder, 'empty.log');
  await writeFile(log, 'nothing\n');
  expect(await runLockwarden(['review', 'show', 'ffffffff', log])).toMatchObject({ code: 1, stdout: '' });
  expect(await runLockwarden(['review', join(folder, 'none.log')])).toMatchObject({ code: 1, stdout: '' });
  expect(await runLockwarden(['review', log, '--limit', 'many'])).toMatchObject({ code: 2, stdout: '' });
});
