/** How a replica writes the summary when answers are lost and others write too. */
import { expect, onTestFinished, test } from 'vitest';
import { createKubeClient } from '../../../../../src/kube-client/client.ts';
import { objectPath } from '../../../../../src/kube-client/paths.ts';
import { loadKubeconfig } from '../../../../../src/kube-client/login/kubeconfig.ts';
import { coverageOfCluster } from '../../../../../src/inspect/logs/coverage.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { timerSleep } from '../../../../../src/runtime/ports.ts';
import { SummaryWriter } from '../../../../../src/features/summary/replica/writer.ts';
import {
  parseSummary,
  summaryDataKey,
  summaryConfigMapRef,
} from '../../../../../src/features/summary/summary.ts';
import { kubeconfigText } from '../../../../support/kube-client/fake-api-server.ts';
import { tempFile } from '../../../../support/commands/review.ts';
import { record } from '../../../../support/webhook/log-records.ts';
import { ServedModel } from '../../../../simulation/api-server/http.ts';
import { testContext } from '../../../../support/webhook/replica-context.ts';
import { patience } from '../../../../support/patience.ts';

const path = objectPath(summaryConfigMapRef('own'));

async function setUp(overrides: Partial<ConstructorParameters<typeof SummaryWriter>[0]> = {}) {
  const model = await ServedModel.start();
  const client = createKubeClient(loadKubeconfig({ file: tempFile(kubeconfigText(model.server.url)) }));
  onTestFinished(() => {
    client.close();
    return model.server.close();
  });
  model.objects.set('/api/v1/namespaces/own', {});
  const start = (replicaName: string): SummaryWriter => {
    const writer = new SummaryWriter({
      ...testContext(client, { replicaName }),
      // The last save has three seconds, which a busy machine may need for one request.
      sleep: (ms, signal) => timerSleep(ms === 3_000 ? patience.timeout : ms, signal),
      store: new PolicyStore('own'),
      canary: { isProven: true },
      roster: { living: () => [] },
      ...overrides,
    });
    writer.start();
    return writer;
  };
  const summary = () => parseSummary(model.objects.get(path) ?? {});
  const total = () =>
    summary()
      ?.violations.flatMap(({ tally }) => tally)
      .reduce((sum, [, , n]) => sum + n, 0);
  return { model, start, summary, total };
}

const theft = (more = {}) => record({ firstSeen: new Date().toISOString(), ...more });

test('replicas that stop at the same moment keep each other’s counts, but no dry run', async () => {
  const { start, total } = await setUp();
  const writers = ['a', 'b', 'c'].map(start);
  for (const writer of writers) for (const dryRun of [false, false, true]) writer.violated(theft({ dryRun }));
  await Promise.all(writers.map((writer) => writer.stop()));
  expect(total()).toBe(6);
});

test('a write that was stored, but not answered, does not count twice', async () => {
  const { model, start, summary, total } = await setUp();
  const writer = start('a');
  await expect.poll(summary, patience).not.toBeNull();
  model.intercept = (asked) => {
    if (asked.method !== 'PUT') return false;
    model.intercept = () => false;
    void model.carryOut({ ...asked, reply: () => asked.destroy() });
    return true;
  };
  writer.violated(theft());
  await expect.poll(total, patience).toBe(1);
  writer.violated(theft());
  await writer.stop();
  expect(total()).toBe(2);
  expect(summary()?.runs).toMatchObject([{ replica: 'a', hasEnded: true }]);
});

test('tells the other replicas that all is saved only while that is so', async () => {
  const roster: ConstructorParameters<typeof SummaryWriter>[0]['roster'] = { living: () => [] };
  let ticks = 0;
  const sleep: typeof timerSleep = (ms, signal) => {
    ticks += Number(ms === 1_000);
    return timerSleep(ms === 1_000 || ms === 15_000 ? 5 : patience.timeout, signal);
  };
  const { model, start, summary, total } = await setUp({ roster, sleep });
  const writer = start('a');
  await expect.poll(() => summary() && roster.saved, patience).toBeTruthy();
  let failedAt = Infinity;
  model.intercept = (asked) => {
    if (asked.method !== 'PUT') return false;
    failedAt = Math.min(failedAt, ticks);
    asked.reply(403, {});
    return true;
  };
  const { saved } = roster;
  writer.violated(theft());
  await expect.poll(() => ticks - failedAt, patience).toBeGreaterThan(5);
  expect(roster.saved).toBe(saved);

  model.intercept = () => false;
  await expect.poll(() => roster.saved, patience).not.toBe(saved);
  expect(total()).toBe(1);
  await writer.stop();
});

test('a damaged summary is replaced, and other keys stay', async () => {
  const { model, start, summary } = await setUp();
  model.objects.set(path, { data: { [summaryDataKey]: '{"watched":', later: 'format' } });
  await start('a').stop();
  expect(summary()?.watched).toEqual([]);
  expect(model.objects.get(path)).toMatchObject({ data: { later: 'format' } });
});

test('a suspension is saved, and names its part of a gap', async () => {
  const controls = {
    suspension: { by: 'ann', reason: 'INC-42', since: '', until: null },
    suspendedNamespaces: new Map(),
    isTurnedOff: false,
    seenNotSuspendedAt: -Infinity,
    rejectedAt: -Infinity,
  };
  const { start, summary } = await setUp({ controls, nowMs: () => 60_000 });
  await start('a').stop();
  const question = { fromMs: 0, nowMs: 60_000, namespace: null, of: 'violations' } as const;
  expect(coverageOfCluster({ summary: summary()!, logs: [] }, question)).toMatchObject({
    seen: [],
    gaps: [
      { fromMs: 0, toMs: 53_000, cause: 'NoRecord' },
      { fromMs: 53_000, toMs: 60_000, cause: 'Suspended' },
    ],
  });
});

test.each([true, false])('notes that its replica checks only Leases: %s', async (isLeasesOnly) => {
  const { start, summary } = await setUp({ store: new PolicyStore('own', 'Deny', { isLeasesOnly }) });
  await start('a').stop();
  expect(summary()?.runs.map((run) => run.isLeasesOnly ?? false)).toEqual([isLeasesOnly]);
});
