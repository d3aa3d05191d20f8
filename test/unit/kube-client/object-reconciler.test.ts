import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../src/general/json.ts';
import {
  ObjectReconciler,
  type ReconcileResult,
  type ReconcileWriteOptions,
} from '../../../src/kube-client/object-reconciler.ts';
import { webhookConfigurationPlace } from '../../../src/webhook/registration/webhook-configuration.ts';
import { specDrift } from '../../../src/webhook/registration/webhook-drift.ts';
import {
  failure,
  startFakeApiServer,
  type FakeApiServer,
} from '../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { Store } from './support/store.ts';

let server: FakeApiServer;
let store: Store;
let time: ManualTime;
let kept: ObjectReconciler<JsonObject>;

const wanted = (size = 1): JsonObject => ({
  metadata: { name: 'lockwarden', labels: { ours: 'yes' } },
  spec: { size },
});
const written = { kind: 'kept', changed: ['spec.size'], wasEdited: false };
const repaired = { kind: 'kept', changed: ['spec.size'], wasEdited: true };
const unchanged = { kind: 'kept', changed: [], wasEdited: false };

beforeEach(async () => {
  server = await startFakeApiServer();
  store = new Store(server);
  time = new ManualTime();
  kept = new ObjectReconciler({
    client: server.client,
    clock: time,
    place: webhookConfigurationPlace,
    drift: specDrift,
    backoff: { random: () => 0 },
  });
});

afterEach(() => server.close());

function keep(desired = wanted(), terms: Partial<ReconcileWriteOptions> = {}): Promise<ReconcileResult> {
  const { signal } = new AbortController();
  return kept.keep(desired, { signal, writeTimeoutMs: () => 1_000, mayCreate: true, ...terms });
}

/** Somebody else changes the object, and that is noticed. */
function edit(size: number): void {
  store.set({ ...store.object, spec: { size } });
  kept.invalidate();
}

describe('an object that is kept', () => {
  test('is created if it is missing', async () => {
    expect(await keep()).toEqual({ kind: 'kept', changed: ['the whole object'], wasEdited: false });
    expect(store.object).toMatchObject(wanted());
  });

  test('is neither written nor read again if nothing has changed', async () => {
    store.set(wanted());
    expect(await keep()).toEqual(unchanged);
    store.hangs = true;
    expect(await keep()).toEqual(unchanged);
    expect(store.writes.lines).toEqual([]);
  });

  test('is replaced by compare-and-swap, and keeps foreign metadata', async () => {
    store.set({ metadata: { labels: { theirs: 'x' }, annotations: { a: 'b' } }, spec: { size: 5 } });
    expect(await keep()).toEqual({ ...written, changed: ['metadata.labels[ours]', 'spec.size'] });
    expect(store.writes.lines).toEqual(['PUT 2']);
    expect(store.object).toMatchObject({
      metadata: { labels: { theirs: 'x', ours: 'yes' }, annotations: { a: 'b' } },
      spec: { size: 1 },
    });
  });

  test.each(['flux', 'Helm'])('keeps the label of %s, which installed it', async (tool) => {
    const by = (manager: string): JsonObject => ({ 'app.kubernetes.io/managed-by': manager });
    store.set({ metadata: { labels: by(tool) }, spec: { size: 1 } }, tool);
    await keep({ metadata: { labels: by('lockwarden') }, spec: { size: 1 } });
    expect(store.writes.lines).toEqual([]);
    await keep({ metadata: { labels: by('lockwarden') }, spec: { size: 2 } });
    expect(store.object).toMatchObject({ metadata: { labels: by(tool) }, spec: { size: 2 } });
  });

  test.each([
    ['app.kubernetes.io/managed-by', 'argocd-controller', 'theirs'],
    ['app.kubernetes.io/version', 'helm', 'theirs'],
    ['app.kubernetes.io/name', 'kustomize-controller', 'theirs'],
    ['app.kubernetes.io/version', 'lockwarden', 'ours'],
    ['lockwarden.dev/enforcement-flag', 'kubectl-label', 'ours'],
  ])('has the label %s, after %s set it, as %s', async (key, manager, value) => {
    const annotations = { 'meta.helm.sh/release-name': 'earlier' };
    const labels = { 'app.kubernetes.io/managed-by': 'Helm', [key]: 'theirs' };
    store.set({ metadata: { labels, annotations }, spec: { size: 1 } }, manager);
    await keep({ metadata: { labels: { [key]: 'ours' } }, spec: { size: 1 } });
    expect(store.writes.lines).toEqual(value === 'ours' ? ['PUT 2'] : []);
    await keep({ metadata: { labels: { [key]: 'ours' } }, spec: { size: 2 } });
    expect(store.object).toMatchObject({ metadata: { labels: { [key]: value } }, spec: { size: 2 } });
  });

  test('is compared again after a conflict', async () => {
    store.set(wanted(5));
    store.rejection = { status: 409, body: failure(409, 'Conflict') };
    expect(await keep()).toEqual(written);
    expect(store.writes.lines).toEqual(['PUT 2']);
  });

  test('is written again after a failure', async () => {
    await keep();
    store.rejection = { status: 500, body: failure(500, 'InternalError') };
    await expect(keep(wanted(2))).rejects.toMatchObject({ kind: 'server-error' });
    expect(kept.applied).toEqual(wanted());
    expect(await keep(wanted(2))).toEqual(written);
  });

  test('is written only within the caller’s permission and timeout', async () => {
    const notLeading = new Error('not leading');
    const writeTimeoutMs = (): number => {
      throw notLeading;
    };
    await expect(keep(wanted(), { writeTimeoutMs })).rejects.toBe(notLeading);
    store.holdsNextWrite = true;
    await expect(keep(wanted(), { writeTimeoutMs: () => 50 })).rejects.toMatchObject({ kind: 'timeout' });
    expect(store.writes.lines).toEqual([]);
  });
});

describe('an edit by somebody else', () => {
  beforeEach(() => keep());

  test('is undone at once', async () => {
    edit(7);
    expect(await keep()).toEqual(repaired);
    store.set(null);
    kept.invalidate();
    time.advance(1_000);
    expect(await keep()).toMatchObject({ changed: ['the whole object'], wasEdited: true });
    expect(store.object).toMatchObject(wanted());
  });

  test('that repeats is undone with a back-off, which resets after a quiet minute', async () => {
    const waits: number[] = [];
    for (let round = 0; round < 5; round += 1) {
      edit(7);
      const first = await keep();
      if (first.kind === 'contested') {
        waits.push(first.waitMs);
        time.advance(first.waitMs);
        expect(await keep()).toEqual(repaired);
      }
    }
    expect(waits).toEqual([250, 500, 1_000, 2_000]);
    time.advance(60_001);
    edit(7);
    expect(await keep()).toEqual(repaired);
  });

  test('does not delay a new desired state', async () => {
    edit(7);
    await keep();
    edit(7);
    expect(await keep(wanted(2))).toEqual(written);
  });
});

describe('an object that does not exist', () => {
  const said =
    'things is forbidden: User "u" cannot create resource "things" in API group "" at the cluster scope';

  test('stays missing if it may not be created', async () =>
    expect(await keep(wanted(), { mayCreate: false })).toEqual({ kind: 'missing', rejection: null }));

  test('stays missing if RBAC forbids creating it, with a retry every ten seconds', async () => {
    store.rejection = { status: 403, body: failure(403, 'Forbidden', said) };
    const rejected = { kind: 'missing', rejection: { missing: { verb: 'create' } } };
    expect(await keep()).toMatchObject(rejected);
    time.advance(9_999);
    expect(await keep()).toMatchObject(rejected);
    expect(store.writes.lines).toEqual([]);
    time.advance(1);
    expect(await keep()).toMatchObject({ kind: 'kept' });
  });

  test('is updated as soon as somebody creates it', async () => {
    store.rejection = { status: 403, body: failure(403, 'Forbidden', said) };
    await keep();
    store.set({ metadata: {} });
    expect(await keep()).toMatchObject({ kind: 'kept', wasEdited: false });
  });

  test('causes an error if its creation is rejected for another reason', async () => {
    store.rejection = {
      status: 403,
      body: failure(403, 'Forbidden', 'admission webhook "x" denied the request'),
    };
    await expect(keep()).rejects.toMatchObject({ kind: 'forbidden' });
  });
});

describe('removing', () => {
  const { signal } = new AbortController();

  test('deletes the version that was read, and reads again when it has just changed', async () => {
    await keep();
    store.rejection = { status: 409, body: failure(409, 'Conflict') };
    expect(await kept.remove(() => true, signal)).toBe(true);
    expect(store.writes.lines).toEqual(['POST', 'DELETE 2']);
    expect(store.object).toBeNull();
    expect(await kept.remove(() => true, signal)).toBe(false);
  });

  test('spares an object that is not ours', async () => {
    await keep();
    expect(await kept.remove(() => false, signal)).toBe(false);
    expect(store.object).not.toBeNull();
  });
});
