import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { DesiredWebhook } from '../../../../src/webhook/replica/desired-webhook.ts';
import { WebhookWatch } from '../../../../src/webhook/replica/webhook-watch.ts';
import { WebhookWriter } from '../../../../src/webhook/replica/webhook-writer.ts';
import { listAt, objectAt, textAt } from '../../../../src/general/json.ts';
import { Store } from '../../kube-client/support/store.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import {
  configure,
  context,
  logger,
  metric,
  server,
  standalone,
  termOf,
  time,
  renewFixture,
} from '../fixture.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { patience } from '../../../support/patience.ts';
import { untilListed } from '../../../support/webhook/replica-context.ts';

beforeEach(renewFixture);

const tickMs = 1_000;

let store: Store;
let policies: PolicyStore;
let term: AbortController;
let running: Promise<void>;
let writer: WebhookWriter;
let webhookWatch: WebhookWatch;
let caBundle: string | null;
const certificates = {
  isServing: true,
  serving: { caBundle: () => caBundle },
  refresh: () => Promise.resolve(),
};

beforeEach(async () => {
  store = new Store(server);
  policies = new PolicyStore('own');
  caBundle = 'one';
  createWriter();
  // The watch is stopped, so that the tests decide when the writer notices a change.
  context.identity.port = 4711;
  webhookWatch.start();
  await Promise.all([webhookWatch.stop(), untilListed(context)]);
});

afterEach(endTerm);

function createWriter(): void {
  const options = { ...configure(standalone), store: policies };
  webhookWatch = new WebhookWatch(options);
  writer = new WebhookWriter({
    ...options,
    desired: new DesiredWebhook(options),
    callKey: { toWriteInto: () => '0'.repeat(32) },
    webhookWatch,
    certificates,
  });
}

function endTerm(): Promise<void> {
  term.abort();
  return running;
}

function startTerm(): void {
  term = new AbortController();
  running = writer.run(termOf(term));
}

const readiness = () => context.readiness.states().find(({ name }) => name === 'webhook');

async function lead(): Promise<void> {
  startTerm();
  await time.asleep(tickMs, tickMs);
}

/** One more check, after something has changed. */
async function check(): Promise<void> {
  writer.wake();
  await time.asleep(tickMs, tickMs);
}

const entry = () => listAt(store.object, 'webhooks')[0];
const trusted = (): string => atob(textAt(objectAt(entry(), 'clientConfig'), 'caBundle'));
const putBack = 'warn webhook configuration put back';

describe('the webhook writer', () => {
  it('writes the configuration from policies and certificates', async () => {
    await lead();
    expect(trusted()).toBe('one');
    expect(textAt(objectAt(entry(), 'clientConfig'), 'url')).toBe(
      `https://127.0.0.1:4711/validate/${'0'.repeat(32)}`,
    );
    expect(JSON.stringify(objectAt(entry(), 'namespaceSelector'))).toContain('kube-system');
    expect(logger.take()).toEqual(['info webhook registered']);
    expect(readiness()).toMatchObject({ ready: true, why: 'ok' });
  });

  it('waits for a certificate and a CA bundle', async () => {
    certificates.isServing = false;
    await lead();
    certificates.isServing = true;
    caBundle = null;
    await check();
    expect(store.object).toBeNull();
    caBundle = 'one';
    await check();
    expect(store.object).not.toBeNull();
  });

  it('waits for the initial sync', async () => {
    createWriter();
    await lead();
    expect(store.object).toBeNull();
    await untilListed(context);
    await check();
    expect(store.object).not.toBeNull();
  });

  it('follows changes of policies and certificates', async () => {
    await lead();
    logger.take();
    const ref = { kind: 'ClusterLockPolicy', namespace: '', name: 'p' } as const;
    policies.put({ ref, generation: 1, spec: { match: { namespaces: ['kube-system'] } } });
    await check();
    expect(JSON.stringify(objectAt(entry(), 'namespaceSelector'))).not.toContain('kube-system');
    expect(logger.take()).toEqual([]);
    caBundle = 'two';
    await check();
    expect(trusted()).toBe('two');
    expect(logger.take()).toEqual(['info trust published']);
  });

  it('restores an edited configuration, and logs the changed paths', async () => {
    await lead();
    store.set({ ...store.object, webhooks: [] });
    writer.recheck();
    await logger.until(putBack);
    expect(logger.fields.at(-1)).toMatchObject({
      configuration: 'lockwarden',
      changed: ['webhooks[0]', 'webhooks[1]', 'webhooks[2]', 'webhooks[3]', 'webhooks[4]'],
    });
    expect(trusted()).toBe('one');
  });

  it('reports a writer that keeps emptying the configuration, and logs that once', async () => {
    await lead();
    logger.take();
    const stored = vi.spyOn(webhookWatch, 'configuration', 'get');
    const failing = [1, 2, 3, 4].map(() => {
      for (const webhooks of [[{ name: 'a' }], []]) {
        stored.mockReturnValue({ webhooks });
        webhookWatch.events.emit('change');
      }
      return context.failures.current.length;
    });
    expect(failing).toEqual([0, 0, 1, 1]);
    expect(logger.take()).toEqual(['error webhook configuration contested']);
    time.advance(60_000);
    expect(context.failures.current).toEqual([]);
  });

  it('drops the description for a writer that leaves no name', async () => {
    await lead();
    const stored = vi.spyOn(webhookWatch, 'configuration', 'get');
    const annotations = () => Object.keys(objectAt(store.object, 'metadata', 'annotations'));
    for (const expected of [['kubernetes.io/description'], []]) {
      for (const webhooks of [[{ name: 'a' }], []]) {
        stored.mockReturnValue({ webhooks });
        webhookWatch.events.emit('change');
      }
      caBundle = `bundle ${expected.length}`;
      writer.wake();
      await vi.waitUntil(() => trusted() === caBundle, patience);
      expect(annotations()).toEqual(expected);
    }
  });

  it('reports a failed write, and retries', async () => {
    store.rejection = { status: 500, body: failure(500, 'InternalError', 'no space') };
    startTerm();
    time.advance(await time.asleep(100, 200));
    expect(readiness()).toMatchObject({ ready: false, why: 'the API server failed: no space' });
    await time.asleep(tickMs, tickMs);
    expect(logger.take()).toEqual(['warn webhook not registered', 'info webhook registered']);
    expect(readiness()).toMatchObject({ ready: true, why: 'ok' });
    expect(await metric('certificate_failures_total')).toBe(1);
    store.rejection = { status: 500, body: failure(500, 'InternalError', 'no space') };
    store.set(null);
    writer.recheck();
    await time.asleep(100, 200);
    expect(logger.take()).toEqual(['error webhook configuration not put back']);
  });

  it('logs once if the configuration is missing and may not be created', async () => {
    const message =
      'validatingwebhookconfigurations.admissionregistration.k8s.io is forbidden: User "u" cannot create resource "validatingwebhookconfigurations" in API group "admissionregistration.k8s.io" at the cluster scope';
    store.rejection = { status: 403, body: failure(403, 'Forbidden', message) };
    await lead();
    await check();
    expect(logger.take()).toEqual(['error webhook configuration missing']);
    expect(logger.fields).toEqual([
      {
        reason: expect.stringMatching(/does not exist.*install lockwarden again/) as string,
      },
    ]);
    expect(await metric('certificate_failures_total')).toBe(0);
    store.set({ metadata: {} });
    await check();
    expect(logger.take()).toEqual(['info webhook registered']);
  });
});

describe('unregistering', () => {
  const { signal } = new AbortController();

  it('deletes the configuration, which the end of a term does not', async () => {
    await lead();
    await endTerm();
    expect(store.object).not.toBeNull();
    await writer.remove(signal);
    expect(store.object).toBeNull();
    expect(logger.lines.at(-1)).toBe('info webhook removed');
  });

  it('only empties a configuration that this process did not create', async () => {
    store.set({ metadata: {} });
    await lead();
    await endTerm();
    await writer.remove(signal);
    expect(listAt(store.object, 'webhooks')).toEqual([]);
    expect(logger.lines.at(-1)).toBe('info webhook removed');
  });

  it('includes a write that was under way at the end of the term', async () => {
    store.holdsNextWrite = true;
    startTerm();
    await store.hanging;
    term.abort();
    const removing = writer.remove(signal);
    expect(await Promise.race([removing, sleep(50, 'waiting')])).toBe('waiting');
    store.held?.();
    await removing;
    expect(store.writes.lines).toEqual(['POST', 'DELETE 2']);
  });

  it('can be aborted', async () => {
    store.holdsNextWrite = true;
    startTerm();
    await store.hanging;
    term.abort();
    await expect(writer.remove(AbortSignal.timeout(20))).rejects.toMatchObject({ kind: 'aborted' });
    store.held?.();
  });

  it('leaves the configuration of another lockwarden unchanged', async () => {
    await lead();
    await endTerm();
    const webhooks = [{ name: 'x', clientConfig: { url: 'https://another' } }];
    store.set({ ...store.object, webhooks });
    await writer.remove(signal);
    expect(store.object).not.toBeNull();
  });
});
