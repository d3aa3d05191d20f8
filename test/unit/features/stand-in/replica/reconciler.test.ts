/** Only failures and overload are tested here. test/integration/stand-in-policies.test.ts has the rest. */
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, test, vi, describe } from 'vitest';
import type { KubeClient } from '../../../../../src/kube-client/client.ts';
import { KubeError, kubeErrorFromStatus } from '../../../../../src/kube-client/errors.ts';
import { untilAborted } from '../../../../../src/runtime/ports.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { anchorObjects } from '../../../../../src/webhook/registration/anchors.ts';
import { StandInReconciler } from '../../../../../src/features/stand-in/replica/reconciler.ts';
import {
  isAdmissionPolicy,
  isBinding,
  type AdmissionObject,
} from '../../../../../src/webhook/registration/admission-paths.ts';
import { noOpStandInObjects } from '../../../../../src/features/stand-in/policies.ts';
import { admissionObjectPathOf } from '../../../../support/paths.ts';
import { ownNamespace, standIn } from '../../../../support/inspect/installed.ts';
import { failure } from '../../../../support/kube-client/fake-api-server.ts';
import {
  configure,
  logger,
  server,
  standalone,
  termOf,
  time,
  renewFixture,
} from '../../../webhook/fixture.ts';
import { patience } from '../../../../support/patience.ts';
import { shippedBindings, confining, withSpec, matching, except } from '../shipped.ts';

beforeEach(renewFixture);

test.each([
  [404, 'warn switch not available', '404 page not found'],
  [403, 'warn switch not written', failure(403, 'Forbidden', 'no')],
])('status %i is logged once, and retried each minute', async (status, line, body) => {
  const reconciler = new StandInReconciler(configure(standalone), new PolicyStore('own'));
  const term = new AbortController();
  const running = reconciler.run(termOf(term));
  reconciler.enable();
  (await server.next()).reply(201, { status: { userInfo: { username: 'lockwarden' } } });
  for (const waitMs of [0, 60_000]) {
    time.advance(waitMs);
    const request = await server.next();
    expect(request.method).toBe('GET');
    request.reply(status, body);
    await time.asleep(60_000, 60_000);
    reconciler.wake();
    await sleep(50);
    expect(server.waiting).toBe(0);
  }
  term.abort();
  await running;
  await reconciler.remove(new AbortController().signal);
  expect([logger.lines, server.waiting]).toEqual([[line], 0]);
});

test('the removal waits for a write that is under way, until it is aborted', async () => {
  const reconciler = new StandInReconciler(configure(standalone), new PolicyStore('own'));
  const term = new AbortController();
  const hurry = new AbortController();
  const running = reconciler.run(termOf(term));
  reconciler.enable();
  (await server.next()).reply(201, { status: { userInfo: { username: 'lockwarden' } } });
  (await server.next()).reply(200, { metadata: { resourceVersion: '1' } });
  const write = await server.next();
  term.abort();

  const removing = reconciler.remove(hurry.signal);
  expect(await Promise.race([removing, sleep(50, 'waiting')])).toBe('waiting');
  hurry.abort();
  await removing;
  write.reply(200, {});
  await running;
});

test('a change that comes while the reconciler rests is written after the rest', async () => {
  const store = new PolicyStore('own');
  const written: string[] = [];
  const client: KubeClient = {
    ...server.client,
    request: async ({ method, body, query, signal = new AbortController().signal }) => {
      // The lists of the watches never end, so they do not wake the reconciler.
      if (query?.['limit'] !== undefined) {
        await untilAborted(signal);
        throw new KubeError('aborted', 'the watch has stopped');
      }
      if (method === 'PUT') written.push(JSON.stringify(body));
      const managedFields = [{ manager: 'lockwarden', fieldsV1: { 'f:spec': { 'f:policyName': {} } } }];
      return {
        status: 200,
        dateMs: null,
        warnings: [],
        body: { metadata: { resourceVersion: '1', managedFields } },
      };
    },
  };
  const identity = { username: 'lockwarden' };
  const reconciler = new StandInReconciler({ ...configure(standalone), client, identity }, store);
  // The first scope takes a minute to compute.
  vi.spyOn(store, 'namespaces', 'get').mockImplementationOnce(() => {
    time.advance(60_000);
    return [];
  });
  const term = new AbortController();
  const running = reconciler.run(termOf(term));
  reconciler.enable();
  await expect.poll(() => reconciler.activeScope, patience).not.toBeNull();

  const ref = { kind: 'LockPolicy', namespace: 'latecomer', name: 'mild' } as const;
  store.put({ ref, generation: 1, spec: { enforcement: 'Audit' } });
  reconciler.wake();
  await time.asleep(10_000, 10_000);
  expect(written.join()).not.toContain('latecomer');
  time.advance(10_000);
  await expect.poll(() => written.join(), patience).toContain('latecomer');
  term.abort();
  await running;
});

test('a leader that cannot register the webhook reads the stored stand-in, and writes it only later', async () => {
  const objects = [...standIn, ...noOpStandInObjects.filter(isBinding)];
  const stored = new Map(objects.map((each) => [admissionObjectPathOf(each), each]));
  const written: string[] = [];
  const client: KubeClient = {
    ...server.client,
    request: async ({ method, path, query, signal = new AbortController().signal }) => {
      if (query?.['limit'] !== undefined) {
        await untilAborted(signal);
        throw new KubeError('aborted', 'the watch has stopped');
      }
      if (method !== 'GET') written.push(path);
      return { status: 200, dateMs: null, warnings: [], body: stored.get(path) ?? {} };
    },
  };
  const context = configure({});
  const options = { config: { ...context.config, namespace: ownNamespace }, identity: { username: 'other' } };
  const reconciler = new StandInReconciler({ ...context, ...options, client }, new PolicyStore(ownNamespace));
  const term = new AbortController();
  const running = reconciler.run(termOf(term));
  await time.asleep(15_000, 15_000);
  time.advance(15_000);
  await expect
    .poll(() => JSON.stringify(reconciler.activeScope?.selector ?? {}), patience)
    .toContain('kube-system');
  expect(written).toEqual([]);

  reconciler.enable();
  await expect.poll(() => written.join(), patience).toContain('policies/lockwarden-guard');
  term.abort();
  await running;
  expect(written.join()).not.toContain('bindings');
});

test('a stand-in that somebody keeps emptying is not claimed while its repair waits', async () => {
  // No write is stored, so each read finds the objects as the manifests have them.
  const stored = new Map(noOpStandInObjects.map((each) => [admissionObjectPathOf(each), each]));
  const listed = Promise.withResolvers<null>();
  const client: KubeClient = {
    ...server.client,
    request: async ({ path, body, query }) => {
      if (query?.['limit'] !== undefined) await listed.promise;
      const answer = body ?? stored.get(path) ?? { metadata: { resourceVersion: '1' }, items: [] };
      return { status: 200, dateMs: null, warnings: [], body: answer };
    },
  };
  const context = configure({});
  const options = { config: { ...context.config, namespace: ownNamespace }, identity: { username: 'other' } };
  const reconciler = new StandInReconciler({ ...context, ...options, client }, new PolicyStore(ownNamespace));
  const term = new AbortController();
  reconciler.enable();
  const running = reconciler.run(termOf(term));
  time.advance(await time.asleep(300_000, 300_000));
  await time.asleep(300_000, 300_000);
  expect(logger.lines).toContain('warn switch put back');
  expect(reconciler.activeScope).not.toBeNull();

  // The watches report the next edit right after that repair.
  listed.resolve(null);
  await expect.poll(() => reconciler.activeScope, patience).toBeNull();
  time.advance(30_000);
  await expect.poll(() => reconciler.activeScope, patience).not.toBeNull();
  term.abort();
  await running;
});

describe('a leader with the policies of the stand-in in place', () => {
  interface Given {
    readonly flags?: Parameters<typeof configure>[0];
    readonly policies?: readonly AdmissionObject[];
    /** By default, the leader has registered the webhook. */
    readonly isEnabled?: boolean;
    readonly isTurnedOff?: boolean;
    /** The frozen views that are found after the first pass, and cause a second. */
    readonly frozenViews?: readonly string[];
  }

  /** Runs a pass over these bindings, and returns what the reconciler wrote and claims. No write is stored. */
  async function passOver(bindings: readonly AdmissionObject[], given: Given = {}) {
    const { flags = {}, policies = standIn.filter((each) => !isBinding(each)), isEnabled = true } = given;
    const stored = new Map([...policies, ...bindings].map((each) => [admissionObjectPathOf(each), each]));
    const written: string[] = [];
    const client: KubeClient = {
      ...server.client,
      request: async ({ method, path, body, query, signal = new AbortController().signal }) => {
        if (query?.['limit'] !== undefined) {
          await untilAborted(signal);
          throw new KubeError('aborted', 'the watch has stopped');
        }
        if (!stored.has(path)) throw kubeErrorFromStatus(404, failure(404, 'NotFound'));
        if (method !== 'GET') written.push(path);
        return { status: 200, dateMs: null, warnings: [], body: body ?? stored.get(path) };
      },
    };
    const context = configure(flags);
    const options = {
      config: { ...context.config, namespace: ownNamespace },
      identity: { username: 'other' },
      controls: { isTurnedOff: given.isTurnedOff ?? false },
      heartbeat: { frozenViews: new Array<string>() },
    };
    const reconciler = new StandInReconciler(
      { ...context, ...options, client },
      new PolicyStore(ownNamespace),
    );
    const term = new AbortController();
    if (isEnabled) reconciler.enable();
    const running = reconciler.run(termOf(term));
    await time.asleep(1_000, Infinity);
    if (given.frozenViews) {
      written.length = 0;
      options.heartbeat.frozenViews.push(...given.frozenViews);
      reconciler.wake();
      await expect.poll(() => written, patience).not.toEqual([]);
    }
    const { activeScope, supportsCacheProbe } = reconciler;
    term.abort();
    await running;
    return { written: written.join(), isActive: activeScope !== null, supportsCacheProbe };
  }
  const others = shippedBindings.filter((each) => each !== confining);
  const isMissed = () => logger.lines.includes('warn switch missing');

  test('claims the stand-in under the bindings of the manifests, without a warning', async () => {
    expect(await passOver(shippedBindings)).toMatchObject({ isActive: true, supportsCacheProbe: true });
    expect(isMissed()).toBe(false);
  });

  test.each([
    ['is missing', []],
    [
      'looks for the heartbeat in another namespace',
      [withSpec({ paramRef: { name: 'lockwarden-guard', namespace: 'other' } })],
    ],
  ])('claims none, and warns, if the confining binding %s', async (_, binding) => {
    expect(await passOver([...others, ...binding])).toMatchObject({
      isActive: false,
      supportsCacheProbe: false,
    });
    expect(isMissed()).toBe(true);
  });

  test('expects no answer to its probe if the binding leaves out its own namespace', async () => {
    const binding = matching({ namespaceSelector: { matchExpressions: [except(ownNamespace)] } });
    expect(await passOver([...others, binding])).toMatchObject({ isActive: true, supportsCacheProbe: false });
  });

  test.each([
    ['a standalone process restores one that such a process has made', standalone, 'lockwarden', true],
    ['a standalone process leaves one of the manifests alone', standalone, 'kubectl', false],
    ['a replica writes none', {}, 'lockwarden', false],
  ])('of the bindings, %s', async (_, flags, manager, isWritten) => {
    const managedFields = [{ manager, fieldsV1: { 'f:spec': { 'f:policyName': {} } } }];
    const auditing = withSpec({ validationActions: ['Audit'] });
    const edited = { ...auditing, metadata: { ...auditing.metadata, managedFields } };
    const anchors = [...anchorObjects('Validating'), ...anchorObjects('Mutating')];
    const { written, isActive } = await passOver([...others, edited, ...anchors], { flags });
    expect([written.includes('bindings/lockwarden-stand-in'), isActive]).toEqual([isWritten, isWritten]);
  });

  test('claims none if a policy of the stand-in is missing, although its binding is there', async () => {
    const result = await passOver(shippedBindings, { policies: [] });
    expect([result.isActive, isMissed()]).toEqual([false, true]);
  });

  test('reads them at once, and writes nothing, if it may not generate policies', async () =>
    expect(
      await passOver(shippedBindings, { flags: { generatePolicies: false }, isEnabled: false }),
    ).toMatchObject({
      written: '',
      isActive: true,
    }));

  test('claims none while lockwarden is turned off', async () =>
    expect(await passOver(shippedBindings, { isTurnedOff: true })).toMatchObject({ isActive: false }));

  test('writes it again, and claims none, once an API server’s cache is frozen', async () =>
    expect(await passOver(shippedBindings, { frozenViews: ['2026-03-01T12:00:00.000000Z'] })).toMatchObject({
      written: expect.stringContaining('policies/lockwarden-switch') as string,
      isActive: false,
    }));

  test('expects an answer to its probe from policies that it only reads, if one of them gives that', async () => {
    const flags = { generatePolicies: false };
    const mute = standIn.filter(isAdmissionPolicy).map((each) => {
      const validations = (each.spec?.validations ?? []).map(({ expression }) => ({ expression }));
      return { ...each, spec: { ...each.spec, validations } } as AdmissionObject;
    });
    const results = [
      await passOver(shippedBindings, { flags }),
      await passOver(shippedBindings, { flags, policies: mute }),
    ];
    expect(results).toMatchObject([
      { isActive: true, supportsCacheProbe: true },
      { isActive: true, supportsCacheProbe: false },
    ]);
  });

  test('empties them at once if the stand-in is off, and misses no binding', async () => {
    expect((await passOver(others, { flags: { standIn: false }, isEnabled: false })).written).toContain(
      'policies/lockwarden-switch',
    );
    expect(isMissed()).toBe(false);
  });
});
