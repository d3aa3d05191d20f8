import { Readable } from 'node:stream';
import { setImmediate as settle } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { BypassMonitor } from '../../../src/features/bypasses/replica/bypass-check.ts';
import { LockLossInvestigator } from '../../../src/extras/diagnosis/replica/investigator.ts';
import { LockoutReporter } from '../../../src/features/lockouts/replica/reporter.ts';
import type { CoverageGap } from '../../../src/features/summary/coverage.ts';
import { notedGaps } from '../../../src/features/summary/notes.ts';
import { parseSummary } from '../../../src/features/summary/summary.ts';
import { SummaryWriter } from '../../../src/features/summary/replica/writer.ts';
import { TheftReporter } from '../../../src/features/thefts/replica/reporter.ts';
import { LogCollector } from '../../../src/inspect/logs/collector.ts';
import { LockwardenError } from '../../../src/runtime/errors.ts';
import type { Parts, Replica } from '../../../src/webhook/feature.ts';
import { files, read } from '../../project/style/tree.ts';
import { metricOf } from '../../support/webhook/replica-context.ts';
import { configuration, leaseHeldBy, start, theft } from './plugged-server.ts';
import { addAllFeatures } from '../../support/features.ts';

describe('a feature that fails', () => {
  const lock = { kind: 'Lease', namespace: 'apps', name: 'controller' } as const;
  const policyKind = { group: 'lockwarden.dev', version: 'v1alpha1', kind: 'LockPolicy' };
  const throws = (): never => {
    throw new TypeError('a bug');
  };
  const rejects = () => Promise.reject(new TypeError('a bug')) as never;
  const nothing = () => undefined;
  const done = () => Promise.resolve();

  type Use = (replica: Replica, fail: () => never) => unknown;
  /** A new hook needs a row. A callback whose result is needed at once cannot return a promise, so it always throws. */
  const uses: Record<Exclude<keyof Replica, keyof Parts | 'named'> | 'gauge', Use[]> = {
    add: [(replica, start) => replica.add('background', { start })],
    lead: [
      (replica, run) => replica.lead({ run, wake: nothing }),
      (replica, wake) => replica.lead({ run: done, wake }),
    ],
    locks: [({ locks }, fail) => locks.onEvent(fail), ({ locks }, fail) => locks.onListed(fail)],
    recent: [({ recent }, fail) => recent.subscribe(fail)],
    onShown: [(replica, fail) => replica.onShown(fail)],
    onDecision: [(replica, fail) => replica.onDecision(fail)],
    onRecord: [
      (replica, violated) => replica.onRecord({ violated, changed: nothing }),
      (replica, changed) => replica.onRecord({ violated: nothing, changed }),
      (replica, answeredLate) => replica.onRecord({ violated: nothing, changed: nothing, answeredLate }),
    ],
    onUnregister: [(replica, fail) => replica.onUnregister(fail)],
    failClosedFor: [(replica) => replica.failClosedFor(throws)],
    serveTls: [(replica, reload) => replica.serveTls({ reload, withhold: nothing })],
    reviewDeclarations: [(replica) => replica.reviewDeclarations(throws)],
    describePolicies: [(replica, fail) => replica.describePolicies({ count: fail, of: fail })],
    guard: [({ guard, context }, fail) => context.sync.done.then(guard((): void => fail()))],
    onFeatureFailure: [(replica, fail) => replica.onFeatureFailure(fail)],
    gauge: [({ context }) => context.metrics.registry.computed('broken', 'Fails.').follow(throws)],
  };
  const features = Object.entries(uses).flatMap(([hook, all]) =>
    all.map((use, index) => [`${hook}-${index}`, use] as const),
  );

  test.each([
    ['throws', throws],
    ['rejects', rejects],
  ])('disturbs nothing if it %s on each hook, and is logged once', async (_, fail) => {
    const heard = vi.fn<() => void>();
    const shown = vi.fn<() => void>();
    const { cluster, context, server, review, pass, errors, warnings, failureLines } = await start(
      (replica) => {
        for (const [name, use] of features) use(replica.named(name), fail);
        const sound = replica.named('sound');
        sound.onDecision(heard);
        sound.onShown(({ name }) => name === lock.name && shown());
      },
    );
    expect(cluster.objects.has(configuration)).toBe(true);
    expect(await review(theft)).toMatchObject({ allowed: false });
    await review(theft, { isLate: true });
    const creation = { operation: 'CREATE', name: 'new', oldObject: null, object: leaseHeldBy('b', 'new') };
    expect(await review(creation)).toMatchObject({ allowed: true });
    expect(await review({ kind: policyKind })).toMatchObject({ allowed: true });
    await pass(6);
    cluster.put('leases', leaseHeldBy('c'));
    await settle();

    expect(context.memories.memoryOf(lock).stored?.state).toMatchObject({
      reading: { record: { holder: 'c' } },
    });
    expect([heard.mock.calls.length, shown.mock.calls.length]).toEqual([2, 2]);
    const warned = warnings.mock.calls.map(([, message]) => message);
    expect(warned).toContain('lock write rejected');
    expect(warned).not.toContain('watch on locks interrupted');
    expect(cluster.objects.get('clusterlockpolicies/all')?.['status']).toMatchObject({ rejections: 1 });
    expect(await metricOf(context, 'feature_errors_total{feature="onDecision-0"}')).toBe(2);
    expect(await metricOf(context, 'feature_errors_total{feature="sound"}')).toBe(0);
    expect(await metricOf(context, 'failing{task="Features"}')).toBe(1);

    await server.stop();
    expect(cluster.objects.has(configuration)).toBe(false);
    const logged = failureLines().map(({ feature }) => feature);
    expect(logged.toSorted()).toEqual(features.map(([name]) => name).toSorted());
    expect(errors).toHaveBeenCalledTimes(logged.length);
  });

  test('leaves the status of a policy as it is, apart from the rejections', async () => {
    const { cluster, review, pass, failureLines } = await start((replica) =>
      replica.describePolicies({ count: done, of: () => Promise.resolve(throws) }),
    );
    await review(theft);
    await pass(6);
    expect(cluster.objects.get('clusterlockpolicies/all')?.['status']).toMatchObject({ rejections: 1 });
    expect(failureLines()).toHaveLength(1);
  });

  test('is named for ten minutes, and for ever if it has not started', async () => {
    const { context, time, pass, review } = await start((replica) => {
      replica.named('once').onDecision(throws);
      replica.named('dead').add('background', { start: throws });
    });
    const reason = () => context.failures.current.find(({ task }) => task === 'Features')?.reason;
    await review(theft);
    expect(reason()).toBe('dead, once failed, last with: a bug');
    time.advance(601_000);
    await pass(6);
    expect(reason()).toBe('dead failed, last with: a bug');
    expect(await metricOf(context, 'feature_errors_total{feature="dead"}')).toBe(1);
  });

  test('still stops the start if its port is taken', async () => {
    const listen = () => Promise.reject(new LockwardenError('ListenFailed', 'the port is taken'));
    await expect(start((replica) => replica.add('ports', { start: listen }))).rejects.toThrow('is taken');
  });

  test.each([
    ['summary', () => vi.spyOn(SummaryWriter.prototype, 'violated'), 1, 1],
    ['bypasses', () => vi.spyOn(BypassMonitor.prototype, 'decided'), 1, 0],
    ['thefts', () => vi.spyOn(TheftReporter.prototype, 'decided'), 1, 0],
    ['diagnosis', () => vi.spyOn(LockLossInvestigator.prototype, 'decided'), 0, 1],
    ['lockouts', () => vi.spyOn(LockoutReporter.prototype, 'decided'), 0, 0],
  ])('leaves a gap only in the reports that need %s', async (feature, spy, violations, incidents) => {
    const broken = spy().mockImplementation(throws);
    onTestFinished(() => broken.mockRestore());
    const { cluster, context, server, review, failureLines } = await start(addAllFeatures);
    const atMs = context.nowMs();
    expect(await review(theft)).toMatchObject({ allowed: false });
    await server.stop();

    const { dropped } = parseSummary(cluster.objects.get('configmaps/lockwarden-summary')!)!;
    const collector = new LogCollector({ onEntry: nothing });
    const line = { level: 'error', time: new Date(atMs), ...failureLines()[0], msg: 'feature failed' };
    await collector.addLog(Readable.from([Buffer.from(`${JSON.stringify(line)}\n`)]));
    const logged = collector.coverage({ fromMs: atMs - 1_000, nowMs: atMs + 1_000, namespace: null }).gaps;
    const count = (gaps: readonly CoverageGap[]) =>
      gaps.filter(({ cause, fromMs, toMs }) => cause === 'FeatureFailed' && fromMs < atMs && atMs < toMs)
        .length;
    expect(failureLines()).toMatchObject([{ feature }]);
    expect(count(notedGaps(dropped, 'violations', 'apps'))).toBe(violations);
    expect(count(logged)).toBe(violations);
    expect(count(notedGaps(dropped, 'incidents', 'apps'))).toBe(incidents);
  });

  test('does not end the process from a timer', async () => {
    let roster!: Replica['roster'];
    const { pass, failureLines } = await start((replica) => {
      ({ roster } = replica);
      addAllFeatures(replica);
    });
    const living = vi.spyOn(roster, 'living').mockImplementation(throws);
    await pass(2);
    living.mockRestore();
    expect(failureLines().map(({ feature }) => feature)).toEqual(
      expect.arrayContaining(['summary', 'bypasses']),
    );
  });

  test('cannot have subscribed past the hooks', () => {
    const parts = 'memories|failures|store|roster|heartbeat|canary|holders|webhookWatch';
    const subscribes = new RegExp(String.raw`\b(?:${parts})\??\.on(?:[A-Z]\w*)?\(|\bmemories\.follow\(`);
    expect(read('src/webhook/facts/holders.ts')).toMatch(subscribes);
    const found = files('src/{features,extras}/*/replica/**/*.ts').filter((path) =>
      subscribes.test(read(path)),
    );
    expect(found).toEqual([]);
  });
});
