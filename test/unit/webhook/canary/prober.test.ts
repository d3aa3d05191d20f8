/** The requests of single probes. test/simulation/prober.test.ts has the prober among several API servers. */
import { setImmediate as settle } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { untilAborted } from '../../../../src/runtime/ports.ts';
import { canaryWarning } from '../../../../src/core/names/canary.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { ApiServerProber } from '../../../../src/webhook/canary/prober.ts';
import { probeLoopIntervalMs } from '../../../../src/webhook/canary/probe-state.ts';
import { failure, type Asked } from '../../../support/kube-client/fake-api-server.ts';
import { context, logger, metric, server, time, renewFixture } from '../fixture.ts';
import { patience } from '../../../support/patience.ts';

beforeEach(renewFixture);

const serverMs = Date.parse('2026-03-01T12:00:00Z');
const path = '/apis/coordination.k8s.io/v1/namespaces/own/leases/lockwarden-canary';
const rejection = failure(
  403,
  'Forbidden',
  'admission webhook "canary.lockwarden.dev" denied the request: lease/own/lockwarden-canary: taken early; [lockwarden U15 PrematureTakeover, built-in canary]',
);

const recheck = vi.fn();
const proven = vi.fn();
let canary: ApiServerProber;
let requests: number;

/** Only the requests about the canary reach the server. */
const request: KubeClient['request'] = async (asked) => {
  if (asked.path.endsWith('/endpoints')) await untilAborted(asked.signal!);
  if (/^\/api(?:\/|$)/.test(asked.path)) throw new KubeError('forbidden', 'no');
  requests += 1;
  return server.client.request(asked);
};

beforeEach(() => {
  vi.clearAllMocks();
  requests = 0;
  const client: KubeClient = { ...server.client, request, close: vi.fn(), another: () => client };
  const writer = { recheck, registered: Promise.resolve(undefined), isWithdrawn: false };
  const heartbeat = { proven, failed: vi.fn(), setOwnReport: vi.fn(), isInDoubt: false, report: null };
  canary = new ApiServerProber({
    ...context,
    client,
    webhookWriter: writer,
    heartbeat,
  });
  canary.start();
});

const untilCounted = (outcome: string, count = 1) =>
  expect
    .poll(() => metric(`canary_attempts_total{outcome="${outcome}"}`), { ...patience, interval: 5 })
    .toBe(count);

async function ticksToNextRequest(): Promise<number> {
  let ticks = 0;
  for (const before = requests; requests === before && ticks < 20; ticks += 1) {
    time.advance(probeLoopIntervalMs);
    await settle();
  }
  return ticks;
}

const warning = `299 - "${canaryWarning}"`;

afterEach(() => canary.stop());

function leaseOf({ ageS = 0, spec = {}, stamped = true, owned = {} } = {}): JsonObject {
  const at = new Date(serverMs - ageS * 1000).toISOString();
  const entry = {
    manager: 'lockwarden',
    operation: 'Update',
    time: `${at.slice(0, 19)}Z`,
    fieldsV1: { ...owned, 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } },
  };
  return {
    metadata: { uid: 'uid-1', resourceVersion: '7', managedFields: stamped ? [entry] : [] },
    spec: {
      holderIdentity: 'lockwarden-canary',
      leaseDurationSeconds: 3_600,
      renewTime: at.replace('Z', '000Z'),
      ...spec,
    },
  };
}

const reply = (asked: Asked, status: number, body: object, headers = {}): void =>
  asked.reply(status, body, { date: new Date(serverMs).toUTCString(), ...headers });

async function expectNext(method: string, pathname = path): Promise<Asked> {
  const asked = await server.next();
  expect([asked.method, asked.url.pathname]).toEqual([method, pathname]);
  return asked;
}

async function expectAttempt(): Promise<Asked> {
  const asked = await expectNext('PUT');
  expect(asked.url.searchParams.get('dryRun')).toBe('All');
  return asked;
}

/** Proves the next attempt, which must be the only one that is counted. */
async function expectProof(): Promise<Asked> {
  const attempt = await expectAttempt();
  reply(attempt, 200, leaseOf(), { warning });
  await untilCounted('proven');
  const { values } = await context.metrics.canary.attempts.get();
  expect(values).toMatchObject([{ labels: { outcome: 'proven' }, value: 1 }]);
  return attempt;
}

async function expectCreation(): Promise<Asked> {
  reply(await expectNext('GET', '/version'), 200, {});
  const created = await expectNext('POST', path.replace('/lockwarden-canary', ''));
  expect(created.body).toMatchObject({ metadata: { name: 'lockwarden-canary' }, spec: leaseOf()['spec'] });
  return created;
}

const failedCall = (why: string) =>
  failure(500, '', `failed calling webhook "canary.lockwarden.dev": ${why}`);
const answers: Readonly<Record<string, readonly [number, object]>> = {
  allowed: [200, leaseOf()],
  notPossible: [403, failure(403, 'Forbidden')],
  timeout: [500, failedCall('context deadline exceeded')],
  untrusted: [500, failedCall('x509: unknown authority')],
};

describe('an attempt', () => {
  test('proves nothing any more after the replica has stood still', async () => {
    reply(await expectNext('GET'), 200, leaseOf());
    await expectProof();
    expect(canary.isProven).toBe(true);
    time.advance(12_000);
    expect(canary.isProven).toBeNull();
  });

  test('is a dry run of a takeover, and lockwarden’s warning is a proof', async () => {
    reply(await expectNext('GET'), 200, leaseOf({ ageS: 1_700 }));
    expect(await metric('canary_last_proof_age_seconds')).toBeUndefined();
    const attempt = await expectProof();
    expect(attempt.body).toMatchObject({
      metadata: { resourceVersion: '7' },
      spec: {
        holderIdentity: 'lockwarden-canary-probe-unless-suspended',
        renewTime: '2026-03-01T12:00:00.000000Z',
        leaseTransitions: 1,
      },
    });
    expect(proven.mock.calls).toEqual([[{ serverAt: serverMs, sentAt: time.monotonicMs() }]]);
    time.advance(2_500);
    expect(await metric('canary_last_proof_age_seconds')).toBe(2.5);
  });

  test.each([
    ['allowed', 1],
    ['untrusted', 1],
    ['timeout', 0],
    ['notPossible', 0],
  ])('that ends as %s causes %i checks of the configuration', async (outcome, rechecks) => {
    reply(await expectNext('GET'), 200, leaseOf());
    reply(await expectAttempt(), ...answers[outcome]!);
    if (outcome === 'allowed') reply(await expectAttempt(), 200, leaseOf());
    await untilCounted(outcome);
    expect(await ticksToNextRequest()).toBe(1);
    expect(recheck).toHaveBeenCalledTimes(rechecks);
    expect(proven).not.toHaveBeenCalled();
  });

  test.each([
    ['an outright rejection', rejection, {}],
    [
      'another webhook',
      failure(403, 'Forbidden', 'admission webhook "other" denied the request'),
      { warning },
    ],
  ])('that %s rejects is a proof too, and the next one needs no read', async (_, body, headers) => {
    reply(await expectNext('GET'), 200, leaseOf());
    reply(await expectAttempt(), 403, body, headers);
    await untilCounted('proven');
    expect(await ticksToNextRequest()).toBe(3);
    await expectAttempt();
  });

  test('that passes without a warning is repeated in the form that is rejected', async () => {
    reply(await expectNext('GET'), 200, leaseOf());
    reply(await expectAttempt(), 200, leaseOf());
    const second = await expectAttempt();
    expect(second.body).toMatchObject({ spec: { holderIdentity: 'lockwarden-canary-rogue' } });
    reply(second, 403, rejection);
    await untilCounted('proven');
  });

  test.each([
    [500, '0', 3 * probeLoopIntervalMs],
    [429, '7', 7_000],
  ])('that the API server answers with %i is not repeated sooner than usual', async (code, after, ms) => {
    (await expectNext('GET')).reply(code, failure(code, ''), { 'retry-after': after });
    await untilCounted('unreachable');
    expect(probeLoopIntervalMs * (await ticksToNextRequest()) - ms).toSatisfy(
      (lateMs: number) => lateMs >= 0 && lateMs < 3_000,
    );
  });

  test('is repeated at once after a conflict', async () => {
    reply(await expectNext('GET'), 200, leaseOf());
    reply(await expectAttempt(), 409, failure(409, 'Conflict'));
    reply(await expectNext('GET'), 200, leaseOf());
    await expectProof();
  });

  test('is not reported if the canary is stopped meanwhile', async () => {
    reply(await expectNext('GET'), 200, leaseOf());
    await expectAttempt();
    await canary.stop();
    expect([(await context.metrics.canary.attempts.get()).values, logger.lines]).toEqual([[], []]);
  });
});

describe('the Lease', () => {
  test('is created with the API server’s time', async () => {
    reply(await expectNext('GET'), 404, failure(404, 'NotFound'));
    reply(await expectCreation(), 201, leaseOf());
    await expectProof();
  });

  test('may be created by another replica first', async () => {
    reply(await expectNext('GET'), 404, failure(404, 'NotFound'));
    reply(await expectCreation(), 409, failure(409, 'AlreadyExists'));
    reply(await expectNext('GET'), 200, leaseOf());
    await expectProof();
  });

  test('causes a warning at once if its namespace is missing', async () => {
    for (let attempt = 0; attempt < 3; attempt += 1) {
      reply(await expectNext('GET'), 404, failure(404, 'NotFound'));
      reply(await expectCreation(), 404, failure(404, 'NotFound', 'namespaces "own" not found'));
    }
    await logger.until('warn canary not proven');
    expect(logger.fields.at(-1)).toMatchObject({
      cause: 'notPossible',
      detail: 'namespaces "own" not found',
    });
  });

  test.for<[string, Parameters<typeof leaseOf>[0]]>([
    ['half expired', { ageS: 1_801 }],
    ['somebody else’s', { spec: { holderIdentity: 'somebody' } }],
    ['nobody’s', { spec: { holderIdentity: null } }],
    ['too short', { spec: { leaseDurationSeconds: 15 } }],
    ['without a time', { spec: { renewTime: null } }],
    [
      'stamped by a later label',
      { spec: { renewTime: '2026-03-01T11:00:00.000000Z' }, owned: { 'f:metadata': {} } },
    ],
  ])('that is %s is rewritten by compare-and-swap', async ([, found]) => {
    reply(await expectNext('GET'), 200, leaseOf(found));
    const written = await expectNext('PUT');
    expect(written.url.searchParams.has('dryRun')).toBe(false);
    expect(written.body).toMatchObject({
      metadata: { resourceVersion: '7' },
      spec: leaseOf()['spec'] as object,
    });
    reply(written, 200, leaseOf());
    await expectProof();
  });

  test('is recreated if the API server no longer stamps it', async () => {
    reply(await expectNext('GET'), 200, leaseOf({ stamped: false }));
    reply(await expectNext('PUT'), 200, leaseOf({ stamped: false }));
    const deleted = await expectNext('DELETE');
    expect(deleted.body).toEqual({ preconditions: { uid: 'uid-1', resourceVersion: '7' } });
    reply(deleted, 200, {});
    reply(await expectCreation(), 201, leaseOf());
    await expectProof();
  });

  test('is not checked if the response has no date', async () => {
    // The log says so once it has lasted for four seconds.
    for (let attempts = 1; attempts <= 6; attempts += 1) {
      (await expectNext('GET')).reply(200, leaseOf(), { date: '' });
      await untilCounted('unreachable', attempts);
      time.advance(probeLoopIntervalMs);
    }
    expect(logger.fields).toMatchObject([{ cause: 'unreachable', detail: 'the answer carries no date' }]);
  });
});
