import { describe, expect, test } from 'vitest';

import {
  eventName,
  buildEventObject,
  eventCollectionFor,
  eventSeriesKey,
  eventSeriesPatch,
  type EventContent,
} from '../../../src/kube-client/event.ts';
import { collectionPath } from '../../../src/kube-client/paths.ts';

const content: EventContent = {
  regarding: {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    namespace: 'team',
    name: 'lock',
    uid: 'u',
  },
  type: 'Normal',
  reason: 'LeaderElected',
  action: 'Elect',
  note: 'lockwarden-0 leads',
};
const series = {
  content,
  name: 'lock.0123456789abcdef',
  count: 1,
  firstMs: Date.parse('2026-03-01T12:00:00.250Z'),
  lastMs: Date.parse('2026-03-01T12:00:00.250Z'),
};
const about = (name: string, namespace = ''): EventContent => ({
  ...content,
  regarding: { ...content.regarding, namespace, name },
});

describe('an Event', () => {
  test('says what happened to which object, by whom, and when', () =>
    expect(buildEventObject(series, 'lockwarden-0')).toEqual({
      apiVersion: 'events.k8s.io/v1',
      kind: 'Event',
      metadata: { name: 'lock.0123456789abcdef', namespace: 'team' },
      eventTime: '2026-03-01T12:00:00.250000Z',
      reportingController: 'lockwarden.dev/lockwarden',
      reportingInstance: 'lockwarden-0',
      type: 'Normal',
      reason: 'LeaderElected',
      action: 'Elect',
      regarding: content.regarding,
      note: 'lockwarden-0 leads',
    }));

  test('that repeats has a count and a last time', () => {
    const often = { ...series, count: 3, lastMs: series.firstMs + 1_000 };
    const patch = { series: { count: 3, lastObservedTime: '2026-03-01T12:00:01.250000Z' } };
    expect(eventSeriesPatch(often)).toEqual(patch);
    expect(buildEventObject(often, 'x')).toMatchObject({
      ...patch,
      eventTime: '2026-03-01T12:00:00.250000Z',
    });
  });

  test('about an object of the whole cluster goes into the namespace `default`', () => {
    expect(collectionPath(eventCollectionFor(content))).toBe('/apis/events.k8s.io/v1/namespaces/team/events');
    expect(collectionPath(eventCollectionFor(about('x')))).toBe(
      '/apis/events.k8s.io/v1/namespaces/default/events',
    );
    expect(buildEventObject({ ...series, content: about('x') }, 'x').metadata).toMatchObject({
      namespace: 'default',
    });
  });

  test.for([
    ['x'.repeat(1024), 'x'.repeat(1024)],
    ['x'.repeat(1025), `${'x'.repeat(1021)}…`],
    // Two bytes each: an odd number of them fits.
    ['é'.repeat(600), `${'é'.repeat(510)}…`],
    ['🔒'.repeat(300), `${'🔒'.repeat(255)}…`],
  ] as const)('has a note of at most 1 KiB, in whole characters', ([note, kept]) => {
    const cut = buildEventObject({ ...series, content: { ...content, note } }, 'x').note;
    expect(cut).toBe(kept);
    expect(Buffer.byteLength(kept)).toBeLessThanOrEqual(1024);
  });

  test('truncates reason, action and instance', () => {
    const long = { ...content, reason: 'R'.repeat(200), action: 'A'.repeat(200) };
    expect(buildEventObject({ ...series, content: long }, 'i'.repeat(200))).toMatchObject({
      reason: 'R'.repeat(128),
      action: 'A'.repeat(128),
      reportingInstance: 'i'.repeat(128),
    });
  });

  test.for([
    ['lock', 'lock.s'],
    ['system:kube-Scheduler', 'system-kube-scheduler.s'],
    ['-a-.-b.', 'a.b.s'],
    [':::', 'lockwarden.s'],
    ['x'.repeat(253), `${'x'.repeat(236)}.s`],
  ] as const)('about %s has a valid name', ([name, expected]) =>
    expect(eventName({ ...about(name), id: 's' })).toBe(expected),
  );

  test('has the same key only if all fields are equal', () => {
    expect(eventSeriesKey(content)).toBe(eventSeriesKey({ ...content, regarding: { ...content.regarding } }));
    const others: readonly EventContent[] = [
      about('lock'),
      { ...content, note: 'x' },
      { ...content, reason: 'x' },
      { ...content, action: 'x' },
      { ...content, type: 'Warning' },
    ];
    expect(new Set([content, ...others].map(eventSeriesKey)).size).toBe(6);
  });
});
