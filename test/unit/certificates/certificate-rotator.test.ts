import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { timerSleep } from '../../../src/runtime/ports.ts';
import { webCryptoIssuer } from '../../../src/certificates/issuer.ts';
import { objectAt, type JsonObject } from '../../../src/general/json.ts';
import { encodeCaSecretData } from '../../../src/certificates/authority-state.ts';
import { CertificateRotator } from '../../../src/certificates/certificate-rotator.ts';
import { TrustObserver } from '../../../src/certificates/observed-bundle.ts';
import { fencingTokenOf, rotationRequestIn, CaSecretStore } from '../../../src/certificates/secret-store.ts';
import type { Term } from '../../../src/election/term.ts';
import {
  failure,
  startFakeApiServer,
  type FakeApiServer,
} from '../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { RecordingLogger } from '../../support/kube-client/recorder.ts';
import { bundle, configuration, hosts, lifetimes, serving, stable, t0 } from './support/rotation.ts';

const first = await stable();
const collection = '/api/v1/namespaces/own/secrets';
let server: FakeApiServer;

beforeEach(async () => {
  server = await startFakeApiServer();
});
afterEach(() => server.close());

const backupLabel = 'velero.io/exclude-from-backup';
const ofLastRelease = {
  a: 'b',
  'app.kubernetes.io/managed-by': 'lockwarden',
  'lockwarden.dev/component': 'authority',
};

function secret(
  request: string,
  data = encodeCaSecretData(first),
  labels: object = { ...ofLastRelease, [backupLabel]: 'true' },
): JsonObject {
  const annotations = { 'lockwarden.dev/rotate': request };
  return {
    metadata: { name: 'lockwarden-certs', resourceVersion: '7', labels, annotations },
    data,
  };
}

function fenced(fence: unknown): JsonObject {
  return { metadata: { resourceVersion: '7', annotations: { 'lockwarden.dev/fence': fence } } };
}

/** Starts a term in the cluster `here`, in which one replica serves `first`. No watch runs. */
function lead(term: Partial<Term> = {}, isStandalone = false, nowMs: number | null = t0) {
  const clock = new ManualTime();
  const logger = new RecordingLogger();
  const hooks = { onPlan: vi.fn(), onStep: vi.fn(), onFailure: vi.fn(), onChange: vi.fn() };
  const options = { ...hooks, client: server.client, namespace: 'own', clock, sleep: timerSleep, logger };
  const store = new CaSecretStore({ ...options, isStandalone, identity: { cluster: 'here' } });
  const { replicas } = serving(first);
  const view = new TrustObserver({
    clock,
    hosts,
    lifetimes,
    nowMs: () => nowMs,
    replicas: () => replicas,
  });
  view.observe(configuration(bundle(first)));
  const rotator = new CertificateRotator({
    ...hooks,
    store,
    view,
    issuer: webCryptoIssuer,
    logger,
    sleep: clock.sleep,
  });

  const beginTerm = () => {
    const ending = new AbortController();
    const defaults = {
      signal: ending.signal,
      fence: 3,
      token: '3',
      guard: vi.fn(),
      remainingMs: () => 7_000,
    };
    void rotator.run({ ...defaults, ...term });
    onTestFinished(() => ending.abort());
    return ending;
  };
  const idle = () => clock.asleep(1_000, 1_000);
  return { ...hooks, store, clock, logger, idle, beginTerm, term: beginTerm() };
}

async function answerRead(stored: JsonObject | null): Promise<void> {
  const read = await server.next();
  expect([read.method, read.url.pathname]).toEqual(['GET', `${collection}/lockwarden-certs`]);
  read.reply(stored === null ? 404 : 200, stored ?? failure(404, 'NotFound'));
}

async function acceptWrite() {
  const write = await server.next();
  const metadata = { ...objectAt(write.body, 'metadata'), resourceVersion: '8' };
  write.reply(200, { ...(write.body as object), metadata });
  return write;
}

describe('the rotator', () => {
  it('creates the Secret, with its fence and cluster', async () => {
    const { store, logger, idle } = lead();
    expect(store.secret).toBeUndefined();
    await answerRead(null);
    const { method, url, body } = await acceptWrite();
    await idle();
    expect([method, url.pathname, body]).toMatchObject(['POST', collection, { type: 'Opaque' }]);
    expect(body).toHaveProperty(['metadata', 'labels', backupLabel], 'true');
    expect([fencingTokenOf(null), fencingTokenOf(store.secret!)]).toEqual([-1, 3]);
    expect(store.authority(t0)).toMatchObject({ state: { cluster: 'here' } });
    expect([logger.lines, logger.fields]).toMatchObject([
      ['info authority step'],
      [{ step: 'create', fence: 3 }],
    ]);
  });

  it('replaces the version that it read, keeps foreign fields, and drops its own stale keys', async () => {
    lead();
    const before = secret(
      'leaf:1',
      {
        ...encodeCaSecretData(first),
        'next-ca-cross.crt': 'b2xk',
        theirs: 'eA==',
      },
      { a: 'b' },
    );
    await answerRead({ ...before, type: 'kubernetes.io/tls' });
    const { method, body } = await acceptWrite();
    expect([method, body]).toMatchObject([
      'PUT',
      { type: 'kubernetes.io/tls', metadata: before['metadata'] },
    ]);
    expect(body).toHaveProperty(['metadata', 'labels', 'app.kubernetes.io/managed-by'], 'lockwarden');
    expect(Object.keys(objectAt(body, 'data'))).toEqual([
      ...Object.keys(encodeCaSecretData(first)),
      'theirs',
    ]);
  });

  it('keeps a stored Secret out of backups at once, and leaves its data alone', async () => {
    const { clock, idle, onStep } = lead();
    const before = secret('', undefined, ofLastRelease);
    await answerRead(before);
    const { body } = await acceptWrite();
    clock.advance(await idle());
    await idle();
    expect(objectAt(body, 'metadata')).toMatchObject({
      resourceVersion: '7',
      labels: { a: 'b', [backupLabel]: 'true' },
    });
    expect(objectAt(body, 'data')).toEqual(before['data']);
    expect([server.waiting, onStep.mock.calls]).toEqual([0, []]);
  });

  it('lets an administrator keep the Secret in backups', async () => {
    const { idle } = lead();
    await answerRead(secret('', undefined, { ...ofLastRelease, [backupLabel]: 'false' }));
    await idle();
    expect(server.waiting).toBe(0);
  });

  it('does not repeat a label that a mutating policy removes', async () => {
    const { clock, idle } = lead();
    const before = secret('', undefined, ofLastRelease);
    await answerRead(before);
    (await server.next()).reply(200, before);
    clock.advance(await idle());
    await idle();
    expect(server.waiting).toBe(0);
  });

  it('replaces the fence of an earlier term, and reports the read and the write', async () => {
    const { store, idle, onChange } = lead();
    await answerRead(fenced('2'));
    await acceptWrite();
    await idle();
    expect(fencingTokenOf(store.secret!)).toBe(3);
    expect(onChange).toHaveBeenCalledTimes(2);
  });

  it('reads the Secret at the start of each term', async () => {
    const { idle, term, beginTerm } = lead();
    await answerRead(secret(''));
    await idle();
    term.abort();
    beginTerm();
    await answerRead(secret(''));
  });

  it.each(['Conflict', 'AlreadyExists'])('plans again after %s, which is not a failure', async (reason) => {
    const { store, clock, idle, onStep, onFailure } = lead();
    await answerRead(secret('leaf:1'));
    (await server.next()).reply(409, failure(409, reason));
    clock.advance(await idle());
    await answerRead(secret('leaf:2'));
    await acceptWrite();
    await idle();
    expect(onStep.mock.calls).toEqual([['renewLeaf', 'a new leaf was asked for']]);
    expect(store.authority(t0)).toMatchObject({ state: { rotatedFor: '2', cluster: 'here' } });
    expect(onFailure).not.toHaveBeenCalled();
  });

  it('writes nothing if its term ended while it generated keys', async () => {
    const { clock, logger } = lead({ guard: () => AbortSignal.abort(new Error('ended')).throwIfAborted() });
    await answerRead(null);
    await clock.asleep(100, 200);
    expect(server.waiting).toBe(0);
    expect(logger.fields).toMatchObject([{ reason: 'ended', err: expect.any(Error) as Error }]);
  });

  it('abandons a write when leadership is no longer certain', async () => {
    const { store } = lead();
    const term = { fence: 3, guard: () => undefined, remainingMs: () => 20 } as Term;
    await expect(store.write(first, null, term)).rejects.toMatchObject({ kind: 'timeout' });
  });

  it('does not take a Secret that has not been read yet for a missing one', async () => {
    const refresh = vi.spyOn(CaSecretStore.prototype, 'refresh').mockResolvedValue();
    onTestFinished(() => refresh.mockRestore());
    const { idle, onPlan } = lead();
    await idle();
    expect([onPlan.mock.calls, server.waiting]).toEqual([[], 0]);
  });

  it('logs why it cannot read the Secret, and retries', async () => {
    const { store, clock, logger, onFailure } = lead();
    (await server.next()).reply(403, failure(403, 'Forbidden'));
    const retryInMs = await clock.asleep(100, 200);
    expect([store.secret, logger.lines]).toEqual([undefined, ['warn a step of the leader failed']]);
    expect(logger.fields).toEqual([{ reason: expect.any(String) as string, retryInMs }]);
    expect(onFailure).toHaveBeenCalledOnce();
    clock.advance(retryInMs);
    await answerRead(secret(''));
  });

  it.each([
    ['garbage', { 'state.json': btoa('{') }],
    ['the CA of another cluster', encodeCaSecretData({ ...first, cluster: 'there' })],
  ])('replaces %s, and issues no leaf before the new CA is trusted', async (_, data) => {
    const { store, logger, idle } = lead();
    await answerRead(secret('', data));
    await acceptWrite();
    await idle();
    expect(logger.fields).toMatchObject([{ step: 'replaceBroken' }]);
    expect(store.authority(t0)).toMatchObject({ state: { current: null, leaf: null, cluster: 'here' } });
  });

  it.each([
    ['keeps the CA of a standalone process in memory', t0, 'state', 1],
    ['does nothing until it knows the time', null, 'missing', 0],
  ])('%s', async (_, nowMs, kind, changes) => {
    const { store, idle, onChange } = lead({}, true, nowMs);
    await idle();
    expect([store.authority(t0).kind, server.waiting]).toEqual([kind, 0]);
    expect(onChange).toHaveBeenCalledTimes(changes);
  });
});

it('parses rotation requests', () => {
  expect(rotationRequestIn(secret('authority:a.b_c:d-1'))).toEqual({ what: 'authority', token: 'a.b_c:d-1' });
  for (const text of ['', 'authority:', 'leaf', 'root:1', 'leaf:with space', `leaf:${'x'.repeat(101)}`])
    expect(rotationRequestIn(secret(text))).toBeNull();
});

it('parses fences', () => {
  expect(fencingTokenOf(fenced('0'))).toBe(0);
  for (const fence of [undefined, 'twelve', '-3', '9'.repeat(20), 12])
    expect(fencingTokenOf(fenced(fence))).toBe(-1);
});

it('a Secret that was valid is read again once the cluster is known, or the clock was set back', async () => {
  const identity: { cluster: string | null } = { cluster: null };
  const store = new CaSecretStore({
    client: server.client,
    namespace: 'own',
    clock: new ManualTime(),
    sleep: timerSleep,
    logger: new RecordingLogger(),
    onChange: vi.fn(),
    isStandalone: false,
    identity,
  });
  await Promise.all([
    store.refresh(),
    answerRead(secret('', encodeCaSecretData({ ...first, cluster: 'there' }))),
  ]);
  expect([t0, t0 - 86_400_000, t0].map((nowMs) => store.authority(nowMs).kind)).toEqual([
    'state',
    'broken',
    'state',
  ]);
  identity.cluster = 'here';
  expect(store.authority(t0).kind).toBe('broken');
});
