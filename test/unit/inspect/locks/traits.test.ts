/** The clock and the client of a holder, each by itself. */
import { describe, expect, it } from 'vitest';
import type { JsonObject } from '../../../../src/general/json.ts';
import type { LockRef } from '../../../../src/core/lock.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { serverMs } from '../../../../src/core/time/time.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { leaderAnnotation } from '../../../../src/core/locks/annotation.ts';
import {
  detectClient,
  type ElectionClient,
  type ClientEvidence,
} from '../../../../src/inspect/locks/client-form.ts';
import { ClockOffsetEstimator, clockOffsetOf } from '../../../../src/inspect/locks/clock-offset.ts';

describe('the clock offset', () => {
  const time = (raw: string, ms: number | null) => ({ raw, at: ms === null ? null : serverMs(ms) });

  it('is a second wide by one renewal, and two by a time in whole seconds', () => {
    const readAt = { min: 10_000, max: 11_000 };
    expect(clockOffsetOf(time('x.000001Z', 13_500), readAt)).toEqual({ min: 2_500, max: 3_500 });
    expect(clockOffsetOf(time('xZ', 13_000), readAt)).toEqual({ min: 2_000, max: 4_000 });
    expect(clockOffsetOf(time('x', null), readAt)).toBeNull();
  });

  it('is narrowed by renewals that agree, and starts again with another holder', () => {
    const offset = new ClockOffsetEstimator();
    expect(offset.bounds()).toBeNull();
    offset.renewed('a', { min: 0, max: 1_000 }, 2_000);
    offset.renewed('a', { min: 600, max: 1_600 }, 4_000);
    expect(offset.bounds()).toEqual({ min: 600, max: 1_000 });
    offset.renewed('b', { min: -5_000, max: -4_000 }, 6_000);
    expect(offset.bounds()).toEqual({ min: -5_000, max: -4_000 });
  });

  it('is not moved by one slow request, and follows a clock that was set', () => {
    const offset = new ClockOffsetEstimator();
    offset.renewed('a', { min: 0, max: 1_000 }, 8_000);
    offset.renewed('a', { min: -5_000, max: -4_000 }, 10_000);
    expect(offset.bounds()).toEqual({ min: -5_000, max: 1_000 });
    offset.renewed('a', { min: 0, max: 900 }, 12_000);
    expect(offset.bounds()).toEqual({ min: 0, max: 900 });
    offset.renewed('a', { min: 60_000, max: 61_000 }, 14_000);
    offset.renewed('a', { min: 60_100, max: 61_100 }, 16_000);
    expect(offset.bounds()).toEqual({ min: 60_100, max: 61_000 });
  });
});

describe('the client', () => {
  const lock: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };
  const spec = {
    holderIdentity: 'a-0',
    leaseDurationSeconds: 15,
    acquireTime: '2026-01-02T03:04:05.123456Z',
    renewTime: '2026-01-02T03:04:05.123456Z',
    leaseTransitions: 3,
  };

  function formOf(object: JsonObject, traits: Partial<ClientEvidence> = {}): ElectionClient | null {
    const record = lockRecordOf(readLock(traits.lock?.kind ?? 'Lease', object))!;
    return detectClient({
      lock,
      object,
      record,
      agents: [],
      onlyMilliseconds: false,
      ...traits,
    });
  }

  it.each([
    ['fabric8-kubernetes-client/7.9.0', 'fabric8 (Java)'],
    ['Kubernetes Java Client', 'official Java client'],
    ['OpenAPI-Generator/37.0.2/python', 'official Python client'],
    ['kube-lease-manager-a-0', 'kube-lease-manager (Rust)'],
    ['controller-runtime', 'controller-runtime'],
    ['my-operator/v0.0.0 (linux/amd64) kubernetes/$Format/leader-election', 'client-go'],
  ])('that calls itself %s is %s', (agent, name) =>
    expect(formOf({ spec }, { agents: [agent] })).toMatchObject({ name, by: 'name' }),
  );

  it.each<[string | undefined, JsonObject]>([
    ['client-go', { spec }],
    ['coordinated leader election', { spec: { ...spec, strategy: 'OldestEmulationVersion' } }],
    ['API server heartbeat', { spec, metadata: { labels: { 'apiserver.kubernetes.io/identity': 'x' } } }],
    ['Apache Camel', { spec, metadata: { labels: { provider: 'camel' } } }],
    ['Istio', { spec, metadata: { annotations: { 'leader.istio.io/holder-key': 'default' } } }],
    ['Python, JavaScript or Elixir', { spec: { ...spec, leaseTransitions: null } }],
    ['Pekko or Akka', { spec: { ...spec, renewTime: null } }],
    [undefined, { spec: { holderIdentity: 'a' } }],
  ])('is identified as %s by its Lease', (name, object) => {
    expect(formOf(object)?.name).toBe(name);
    if (name !== undefined) expect(formOf(object)?.by).toBe('form');
  });

  it('that writes milliseconds alone is the Java client', () =>
    expect(formOf({ spec }, { onlyMilliseconds: true })?.name).toBe('official Java client'));

  it.each([
    ['{"holderIdentity":"a","leaseDuration":"PT15S","renewTime":"2026-01-02T03:04:05Z"}', 'fabric8 (Java)'],
    [
      '{"holderIdentity":"a","leaseDurationSeconds":"15","renewTime":"2026-01-02 03:04:05"}',
      'official Python client',
    ],
    [
      '{"holderIdentity":"a","leaseDurationSeconds":15,"renewTime":"2026-01-02T03:04:05Z","acquireTime":"2026-01-02T03:04:05Z","leaderTransitions":0}',
      'client-go',
    ],
  ])('is known by the record %s', (text, name) => {
    const object = { metadata: { annotations: { [leaderAnnotation]: text } } };
    expect(formOf(object, { lock: { ...lock, kind: 'ConfigMap' } })?.name).toBe(name);
  });
});
