import { afterEach, beforeEach, expect, test } from 'vitest';

import { splitBundle } from '../../../src/certificates/bundle.ts';
import { caBundlesOf } from '../../../src/certificates/observed-bundle.ts';
import { CaBundleRepair } from '../../../src/certificates/ca-bundle-repair.ts';
import { isObject } from '../../../src/general/json.ts';
import {
  failure,
  startFakeApiServer,
  type FakeApiServer,
} from '../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { RecordingLogger } from '../../support/kube-client/recorder.ts';
import { bundle, configuration, stable } from './support/rotation.ts';
import { webhookConfigurationPlace } from '../../../src/webhook/registration/webhook-configuration.ts';

const ours = bundle(await stable());
const theirs = bundle(await stable());

let server: FakeApiServer;
let time: ManualTime;
let logger: RecordingLogger;
let repair: CaBundleRepair;

beforeEach(async () => {
  server = await startFakeApiServer();
  time = new ManualTime();
  logger = new RecordingLogger();
  repair = new CaBundleRepair({
    client: server.client,
    clock: time,
    logger,
    place: webhookConfigurationPlace,
  });
});

afterEach(() => server.close());

function startRepair(): void {
  repair.check(ours);
  time.advance(2_000);
  repair.check(ours);
}

test('gives the leader two seconds first', async () => {
  repair.check(ours);
  time.advance(1_999);
  repair.check(ours);
  repair.check(null);
  time.advance(1_999);
  repair.check(ours);
  await repair.stop();
  expect(server.waiting).toBe(0);
});

test('adds the missing CA to every entry with a compare-and-swap, and removes nothing', async () => {
  startRepair();
  (await server.next()).reply(200, configuration(theirs, '', ours));
  const put = await server.next();
  expect(put.method).toBe('PUT');
  const body = isObject(put.body) ? put.body : {};
  expect(body['metadata']).toMatchObject({ resourceVersion: '7' });
  expect(caBundlesOf(body)?.map((each) => splitBundle(each).length)).toEqual([2, 1, 1]);
  expect(caBundlesOf(body)?.every((each) => each.includes(ours.trim()))).toBe(true);
  expect(body['webhooks']).toMatchObject([{ name: 'entry-0', clientConfig: { service: {} } }, {}, {}]);
  put.reply(200, body);
  await repair.stop();
  expect(logger.lines).toEqual(['warn trust widened in the place of a leader']);
});

test('writes nothing if the bundle was repaired meanwhile', async () => {
  startRepair();
  (await server.next()).reply(200, configuration(ours));
  await repair.stop();
  expect(server.waiting).toBe(0);
  expect(logger.lines).toEqual([]);
});

test('ignores a conflict, and logs other errors', async () => {
  startRepair();
  (await server.next()).reply(200, configuration(''));
  (await server.next()).reply(409, failure(409, 'Conflict'));
  await repair.stop();
  expect(logger.lines).toEqual([]);
  startRepair();
  (await server.next()).reply(403, failure(403, 'Forbidden', 'no'));
  await repair.stop();
  expect(logger.lines).toEqual(['warn trust not widened']);
});
