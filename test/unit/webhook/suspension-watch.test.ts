import { setImmediate as settle } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';

import type { EventContent } from '../../../src/kube-client/event.ts';
import { suspensionRoleBinding } from '../../../src/webhook/judge/suspension.ts';
import { SuspensionWatch } from '../../../src/webhook/suspension-watch.ts';
import { t0 } from '../../support/locks.ts';
import { failure } from '../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { memoryClient, type MemoryRequest } from '../../support/kube-client/memory-client.ts';
import { RecordingLogger } from '../../support/kube-client/recorder.ts';
import { metricOf, testContext, untilListed } from '../../support/webhook/replica-context.ts';

const otherBinding = { metadata: { name: 'lockwarden', uid: 'other', resourceVersion: '1' } };

function bindingOf(until: string | null, namespace?: string, metadata: object = {}) {
  const binding = suspensionRoleBinding('own', { namespace, by: 'ann', reason: 'repair', until });
  return { ...binding, metadata: { ...binding.metadata, uid: 'u', resourceVersion: '100', ...metadata } };
}

/** The watch of this API server hangs, so only polls show a change. */
async function start({ isForbidden = false, binding = null as object | null } = {}) {
  const time = new ManualTime();
  const logger = new RecordingLogger();
  const record = vi.fn();
  const onChange = vi.fn();
  const api = { binding, version: 1, deletions: [] as unknown[] };
  const watches: ReturnType<MemoryRequest['stream']>[] = [];
  const answer = (asked: MemoryRequest): void => {
    const items = [otherBinding, ...(api.binding ? [api.binding] : [])];
    if (isForbidden) asked.reply(403, failure(403, 'Forbidden'));
    else if (asked.url.searchParams.has('watch')) watches.push(asked.stream());
    else if (asked.method === 'DELETE') {
      api.deletions.push({ path: asked.url.pathname, ...(asked.body as object) });
      api.binding = null;
      asked.reply(200, {});
    } else asked.reply(200, { metadata: { resourceVersion: String((api.version += 1)) }, items });
  };
  const context = testContext(memoryClient(answer), {}, time, logger);
  const nowMs = () => t0 + time.monotonicMs() - 1_000_000;
  const roster = { reportSuspensions: vi.fn() };
  const watch = new SuspensionWatch({ ...context, nowMs, events: { record }, roster, onChange });
  watch.start();
  onTestFinished(() => watch.stop());
  await settle();
  const wait = async (seconds: number): Promise<void> => {
    for (let each = 0; each < seconds; each += 1) {
      time.advance(1_000);
      await settle();
    }
  };
  const suspend = (until: string | null, namespace?: string): void => {
    api.version = 100;
    api.binding = bindingOf(until, namespace);
  };
  return { api, context, logger, record, onChange, wait, suspend, watches };
}

test('a suspension and its end are each reported once, within two seconds', async () => {
  const { api, context, logger, record, onChange, wait, suspend } = await start();
  const detail = () => context.readiness.details().find(({ name }) => name === 'suspension');
  suspend(null);
  await wait(2);
  expect(context.controls.suspension).toMatchObject({ by: 'ann', reason: 'repair', until: null });
  expect(detail()).toMatchObject({ fine: false, why: 'nothing is rejected' });
  expect(await metricOf(context, 'suspended')).toBe(1);
  expect(await context.metrics.registry.metrics()).toContain('until="somebody resumes"');
  await wait(10);
  api.binding = null;
  await wait(2);
  expect(detail()).toMatchObject({ fine: true, why: 'ended' });
  expect(await metricOf(context, 'suspended')).toBe(0);
  expect(await context.metrics.registry.metrics()).not.toContain('user="ann"');
  expect(logger.lines.filter((line) => line.includes('lockwarden'))).toEqual([
    'warn lockwarden suspended',
    'info lockwarden resumed',
  ]);
  expect(record.mock.calls).toMatchObject([[{ reason: 'Suspended' }], [{ reason: 'Resumed' }]]);
  expect([onChange.mock.calls.length, api.deletions]).toEqual([2, []]);
});

test('a suspension is deleted when its time has passed, unless somebody has changed it', async () => {
  const { api, wait, suspend } = await start();
  suspend(new Date(t0 + 5_000).toISOString());
  await wait(4);
  expect(api.deletions).toEqual([]);
  await wait(1);
  expect(api.deletions).toMatchObject([{ preconditions: { uid: 'u', resourceVersion: '100' } }]);
});

test('a RoleBinding suspends its subjects whatever its name is, and is deleted once when its time has passed', async () => {
  const binding = bindingOf(new Date(t0 + 3_000).toISOString(), 'shop', { name: 'incident' });
  const subjects = [...binding.subjects!, ...bindingOf(null, 'bank').subjects!];
  const { api, context, wait } = await start({ binding: { ...binding, subjects } });
  expect([...context.controls.suspendedNamespaces.keys()]).toEqual(['shop', 'bank']);
  await wait(6);
  expect(api.deletions).toMatchObject([{ path: expect.stringMatching(/\/incident$/) as string }]);
  expect(context.controls.suspendedNamespaces.size).toBe(0);
});

test('a starting replica records Events only for a recent suspension, under the names that any replica gives them', async () => {
  const idsAtStart = async (ageMs: number) => {
    const creationTimestamp = new Date(t0 - ageMs).toISOString();
    const { context, record } = await start({ binding: bindingOf(null, 'shop', { creationTimestamp }) });
    expect(context.controls.suspendedNamespaces.has('shop')).toBe(true);
    return record.mock.calls.map(([event]) => (event as EventContent).id);
  };
  expect(await idsAtStart(3_600_000)).toEqual([]);
  const ids = await idsAtStart(60_000);
  expect(ids).toEqual([expect.any(String), expect.any(String)]);
  expect(await idsAtStart(120_000)).toEqual(ids);
});

test('new terms replace the series of a suspension, and get an Event of their own', async () => {
  const { api, context, record, wait, suspend } = await start();
  suspend(null);
  await wait(2);
  api.binding = bindingOf('2099-01-01T00:00:00Z', undefined, { resourceVersion: '101' });
  await wait(2);
  const metrics = await context.metrics.registry.metrics();
  expect(metrics.match(/until="[^"]*"/g)).toEqual(['until="2099-01-01T00:00:00Z"']);
  expect(new Set(record.mock.calls.map(([event]) => (event as EventContent).id)).size).toBe(2);
});

test('many changes in a row count at once, and wake the other tasks only twice', async () => {
  const { context, onChange, wait, watches } = await start();
  for (let index = 0; index < 50; index += 1) {
    const object = bindingOf(null, `team-${index}`, { resourceVersion: String(100 + index) });
    watches[0]!.event('ADDED', object);
    await settle();
    expect(context.controls.suspendedNamespaces.size).toBe(index + 1);
  }
  expect(onChange).toHaveBeenCalledOnce();
  await wait(1);
  expect(onChange).toHaveBeenCalledTimes(2);
});

test('while probes show no suspension, the RoleBinding is read only once a minute', async () => {
  const { api, context, wait, suspend } = await start();
  suspend(null);
  for (let second = 0; second < 60; second += 1) {
    expect(context.controls.suspension).toBeNull();
    context.controls.seenNotSuspendedAt = context.clock.monotonicMs();
    await wait(1);
  }
  expect(context.controls.suspension).not.toBeNull();
  expect(api.deletions).toEqual([]);
});

test('a replica that may not read the RoleBinding still finishes its initial sync', async () => {
  const { context, wait } = await start({ isForbidden: true });
  const synced = vi.fn();
  void untilListed(context).then(synced);
  await wait(1);
  expect(synced).toHaveBeenCalledOnce();
});

test('a suspension whose end is no time lasts, and its Event says why', async () => {
  const { api, record, wait, suspend } = await start();
  suspend('2s');
  await wait(10);
  expect(api.deletions).toEqual([]);
  expect(JSON.stringify(record.mock.calls)).toContain('lockwarden.dev/until is ignored: it is `2s`');
});

test('a namespace is suspended within two seconds of a rejection, although probes show nothing, and resumed in time', async () => {
  const { api, context, logger, record, wait, suspend } = await start();
  const waitWithProbes = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) {
      context.controls.seenNotSuspendedAt = context.clock.monotonicMs();
      await wait(1);
    }
  };
  await waitWithProbes(5);
  suspend(new Date(t0 + 20_000).toISOString(), 'shop');
  context.controls.rejectedAt = context.clock.monotonicMs();
  await waitWithProbes(2);
  expect([context.controls.suspension, ...context.controls.suspendedNamespaces.keys()]).toEqual([
    null,
    'shop',
  ]);
  expect(await metricOf(context, 'suspended')).toBe(0);
  expect(await context.metrics.registry.metrics()).toContain('suspended_namespace="shop",user="ann"');
  expect(record.mock.calls).toMatchObject([
    [{ regarding: { name: 'lockwarden-suspended.shop' } }],
    [{ regarding: { namespace: 'shop' } }],
  ]);

  await waitWithProbes(16);
  expect([api.deletions.length, context.controls.suspendedNamespaces.size]).toEqual([1, 0]);
  expect(await context.metrics.registry.metrics()).not.toContain('shop');
  expect(logger.lines.filter((line) => line.includes('namespace'))).toEqual([
    'warn namespace suspended',
    'info namespace resumed',
  ]);
});
