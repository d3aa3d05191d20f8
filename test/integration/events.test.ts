/** Reads Events through the core API, as `kubectl get events` and `kubectl describe` do. */
import { afterAll, beforeAll, expect, inject, test, vi } from 'vitest';

import { timerSleep } from '../../src/runtime/ports.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import { EventRecorder } from '../../src/kube-client/event-recorder.ts';
import type { EventContent } from '../../src/kube-client/event.ts';
import { listAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { Namespace } from '../support/kube-client/cluster.ts';
import { RecordingLogger } from '../support/kube-client/recorder.ts';
import { clientFor } from './support/requests.ts';

const client = clientFor(inject('kubeconfig'));
const name = `events-${process.pid}`;
const logger = new RecordingLogger();
const dropped: string[] = [];

beforeAll(async () => {
  await Namespace.create(client, name);
});

afterAll(() => client.close());

function createRecorder(): EventRecorder {
  return new EventRecorder(client, {
    instance: 'lockwarden-0',
    clock: systemClock(),
    sleep: timerSleep,
    nowMs: () => Date.now(),
    logger,
    onDrop: (why) => void dropped.push(why),
  });
}

async function eventsAbout(namespace: string, object: string): Promise<readonly JsonObject[]> {
  const { body } = await client.request({
    method: 'GET',
    path: `/api/v1/namespaces/${namespace}/events`,
    query: { fieldSelector: `involvedObject.name=${object}` },
  });
  return listAt(body, 'items') as readonly JsonObject[];
}

const lease = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', namespace: name, name: 'lockwarden' };
const elected: EventContent = {
  regarding: lease,
  type: 'Normal',
  reason: 'LeaderElected',
  action: 'Elect',
  note: 'lockwarden-0 leads',
};

test('an Event is found by its object, and counts repetitions', async () => {
  const recorder = createRecorder();
  recorder.record(elected);
  await vi.waitFor(async () => expect(await eventsAbout(name, 'lockwarden')).toHaveLength(1));
  recorder.record(elected);
  recorder.record(elected);
  await recorder.stop();
  expect(await eventsAbout(name, 'lockwarden')).toMatchObject([
    {
      type: 'Normal',
      reason: 'LeaderElected',
      action: 'Elect',
      message: 'lockwarden-0 leads',
      involvedObject: { kind: 'Lease', name: 'lockwarden' },
      reportingComponent: 'lockwarden.dev/lockwarden',
      reportingInstance: 'lockwarden-0',
      series: { count: 3 },
    },
  ]);
  expect([dropped, logger.lines]).toEqual([[], []]);
});

test('Events with overlong fields or about cluster-scoped objects are accepted', async () => {
  const recorder = createRecorder();
  const note = '🔒'.repeat(1_000);
  const regarding = {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    namespace: '',
    name: `lockwarden-${process.pid}`,
  };
  const word = 'R'.repeat(300);
  recorder.record({ ...elected, regarding, note, reason: word, action: word });
  for (const odd of ['system:Odd..name-', 'x'.repeat(253)]) {
    recorder.record({ ...elected, type: 'Warning', regarding: { ...lease, name: odd } });
  }
  await vi.waitFor(async () => expect(await eventsAbout(name, 'x'.repeat(253))).toHaveLength(1));
  await recorder.stop();
  expect([dropped, logger.lines]).toEqual([[], []]);
  const [event] = await eventsAbout('default', regarding.name);
  expect(Buffer.byteLength(textAt(event, 'message'))).toBeLessThanOrEqual(1_024);
  expect(await eventsAbout(name, 'system:Odd..name-')).toHaveLength(1);
});
