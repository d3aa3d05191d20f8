/** `lockwarden status` as it is called, against an API server that answers what each test says. */
import { describe, expect, it } from 'vitest';
import { collectionPath, objectPath } from '../../../../src/kube-client/paths.ts';
import { textAt } from '../../../../src/general/json.ts';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { ownBindingLocation } from '../../../../src/inspect/cluster/reading/own-namespace.ts';
import { suspensionPlace } from '../../../../src/webhook/judge/suspension.ts';
import { webhooksForPolicies } from '../../../../src/inspect/admission/webhooks.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { withFrozenViews, type SeenHeartbeat } from '../../../../src/webhook/heartbeat/frozen-view.ts';
import { noOpStandInObjects, standInObjects } from '../../../../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import { runStatusCommand, type StatusOptions } from '../../../../src/commands/status/status.ts';
import type { ClusterStatus } from '../../../../src/commands/status/report.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { withServerReport, type ApiServerReport } from '../../../../src/webhook/heartbeat/server-report.ts';
import { webhookCopyOf } from '../../../../src/webhook/registration/webhook-copy.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { resultOf, type Result } from '../../../support/commands/io.ts';
import { isBinding } from '../../../../src/webhook/registration/admission-paths.ts';
import { admissionObjectPathOf } from '../../../support/paths.ts';

const own = '/api/v1/namespaces/lockwarden-system';
const leases = '/apis/coordination.k8s.io/v1';
const heartbeat = `${leases}/namespaces/lockwarden-system/leases/lockwarden-guard`;
const configuration = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/lockwarden';
const clusterPolicies = '/apis/lockwarden.dev/v1alpha1/clusterlockpolicies';

const wrongPolicy = { metadata: { name: 'wrong', resourceVersion: '1' }, spec: { tolerance: 'soon' } };

let cluster: Cluster;
let objects: Cluster['objects'];

const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  objects = cluster.objects.set(own, {}).set(heartbeat, proof(2));
  objects.set(configuration, {
    webhooks: [
      { name: 'leases', clientConfig: { url: 'https://localhost' }, rules: [{ resources: ['leases'] }] },
    ],
  });
});

/** The heartbeat, renewed so many seconds ago. */
function proof(agoSeconds: number, holderIdentity = 'replica-a'): JsonObject {
  const renewTime = new Date(t0 - agoSeconds * 1_000).toISOString().replace('Z', '000Z');
  return { spec: { holderIdentity, leaseDurationSeconds: 10, renewTime, leaseTransitions: 0 } };
}

function installStandIn(
  frozenViews: readonly SeenHeartbeat[] = [],
  managedFields: readonly JsonObject[] = [],
): void {
  const ownNamespace = 'lockwarden-system';
  const scope = standInScopeOf(new PolicyStore(ownNamespace), ownNamespace);
  for (const object of standInObjects({ scope, ownNamespace, username: 'lockwarden', frozenViews }))
    objects.set(admissionObjectPathOf(object), {
      ...object,
      metadata: { ...object.metadata, managedFields },
    });
}

/** `meanwhile` runs whenever the command waits. */
function run(options: Partial<StatusOptions> = {}, meanwhile?: () => void): Promise<Result> {
  const time = new ManualTime();
  const defaults = { kubeconfig, namespace: 'lockwarden-system', wait: false, timeout: '5s' };
  return resultOf((io) => runStatusCommand({ ...defaults, output: 'table', ...options }, io), {
    clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 },
    sleep: (ms) => {
      time.advance(ms);
      meanwhile?.();
      return Promise.resolve();
    },
  });
}

async function data(): Promise<ClusterStatus> {
  return JSON.parse((await run({ output: 'json' })).text) as ClusterStatus;
}

it('-A shows the whole cluster', async () => {
  expect(await run({ allNamespaces: true })).toEqual(await run());
  const service = { namespace: 'lockwarden-system' };
  objects.set(configuration, { webhooks: [{ name: 'leases', clientConfig: { service } }] });
  expect((await run({ allNamespaces: true, namespace: 'team' })).text).toBe((await run()).text);
});

it('leaves out the policies of a test', async () => {
  const name = 'locktest-801a276fbe';
  const status = { conditions: [{ type: 'LocksOut', status: 'True', message: 'a/b does not exist' }] };
  cluster.lists.set(clusterPolicies, [
    { ...wrongPolicy, metadata: { name: `${name}-0`, resourceVersion: '1' }, status },
  ]);
  objects.set(`/api/v1/namespaces/${name}`, {
    metadata: { name, resourceVersion: '1', labels: { 'lockwarden.dev/stands-for': 'pay' } },
  });
  expect((await run()).text).toContain(name);
  const markUntil = (until: string): unknown =>
    objects.set(own, {
      metadata: {
        name: 'lockwarden-system',
        resourceVersion: '1',
        labels: { [`test.lockwarden.dev/${name}`]: until },
      },
    });
  markUntil('9999999999');
  expect((await run()).text).not.toContain(name);
  markUntil('0');
  expect((await run()).text).toContain(name);
});

describe('a user who may not read the webhook configuration', () => {
  /** Stores a copy of version 7, and a report for each of these versions. */
  function publish(versions: readonly (string | null | undefined)[], agoMs = 0): void {
    cluster.forbidden.add(configuration);
    const copy = webhookCopyOf({ ...objects.get(configuration), metadata: { resourceVersion: '7' } });
    objects.set(`${own}/configmaps/lockwarden-webhook`, { data: copy });
    const lines = versions.map((webhookVersion) => JSON.stringify({ saidAtMs: t0 - agoMs, webhookVersion }));
    objects.set(`${own}/configmaps/lockwarden-replicas`, { data: Object.fromEntries(lines.entries()) });
  }

  it.each([
    ['the replicas report the version of the copy', ['7', '7'], 0, 'yes'],
    ['they report that it is deleted', [null], 0, 'no'],
    ['they report a later version', ['8'], 0, 'not known'],
    ['one has missed the deletion', ['7', null], 0, 'not known'],
    ['their reports are old', ['7'], 20_000, 'not known'],
    ['they are of a release that keeps no copy', [undefined], 0, 'not known'],
  ])(
    'takes a live heartbeat for a proof only with a current copy: %s',
    async (_, versions, agoMs, answer) => {
      publish(versions, agoMs);
      const { protection, called, lastProof } = await data();
      const isProven = answer === 'yes';
      expect([protection.answer, called, lastProof !== null]).toEqual([answer, isProven, isProven]);
      expect((await run({ wait: true })).exitCode).toBe(isProven ? 0 : 1);
    },
  );

  it('waits for the copy to catch up', async () => {
    installStandIn();
    publish(['7', '6']);
    expect((await run({ wait: true, enforcing: true }, () => publish(['7']))).exitCode).toBe(0);
  });
});

describe('a task that fails at a replica', () => {
  const roster = `${own}/configmaps/lockwarden-replicas`;
  function report(task: string, agoMs = 0, reason = 'exceeded quota\u001b[2J'): void {
    const failures = [{ replica: 'b', task, reason }];
    objects.set(roster, {
      data: { a: JSON.stringify({ saidAtMs: t0 }), b: JSON.stringify({ saidAtMs: t0 - agoMs, failures }) },
    });
  }

  it.each([
    ['FactWrites', 1, 'Partly protected: a replica cannot write shared facts'],
    ['PolicyWatch', 1, 'Protection is not known: a replica cannot watch policies'],
    ['PolicyStatus', 0, 'Protected'],
    ['OfALaterRelease', 0, 'Protected'],
  ])('is shown with its reason: %s', async (task, code, headline) => {
    report(task);
    const { exitCode, text } = await run();
    expect([exitCode, text.slice(0, headline.length)]).toEqual([code, headline]);
    expect(text).toMatch(/Failing +b cannot [^:]+: exceeded\s+quota\\u\{1b\}/);
    expect(text).toContain('Remove the cause');
    expect((await data()).protected).toBe(code === 0);
  });

  it('names a feature that fails, and blames no permission', async () => {
    const failures = [{ replica: 'b', task: 'Features', reason: 'thefts failed, last with: a bug' }];
    objects.set(roster, { data: { b: JSON.stringify({ saidAtMs: t0, failures }) } });
    const { exitCode, text } = await run();
    expect(text).toMatch(/Failing +b cannot run all its features: thefts failed, last with: a bug/);
    expect(text).toContain('A feature has a defect');
    expect(exitCode).toBe(0);
  });

  it('heads the report if it is the worst of several', async () => {
    const failures = ['PodLookups', 'PolicyWatch'].map((task) => ({ replica: 'b', task, reason: 'no' }));
    objects.set(roster, { data: { b: JSON.stringify({ saidAtMs: t0, failures }) } });
    expect((await run()).text).toMatch(/^Protection is not known: a replica cannot watch policies/);
  });

  it('is not suspected of a replica that announced its shutdown, but could not remove its line', async () => {
    const line = (more: object) => JSON.stringify({ saidAtMs: t0, ...more });
    objects.set(roster, { data: { a: line({}), b: line({ saidAtMs: t0 - 120_000, leaves: true }) } });
    expect(await data()).toMatchObject({ replicas: [{ name: 'a' }] });
    expect(await data()).not.toHaveProperty('silentReplicas');
  });

  it('names a replica that has reported only its failures, and no version', async () => {
    const failures = [{ replica: 'b', task: 'PodLookups', reason: 'no' }];
    const [a, b] = [{ version: '0.8.0' }, { failures }].map((more) =>
      JSON.stringify({ saidAtMs: t0, ...more }),
    );
    objects.set(roster, { data: { a, b } });
    expect((await run()).text).toMatch(/^Replicas +a \(0\.8\.0\)\n +b$/m);
  });

  it('gives way to a note if that replica has stopped reporting', async () => {
    report('PolicyStatus');
    expect(await data()).not.toHaveProperty('silentReplicas');
    report('PolicyStatus', 20_000);
    expect(await data()).toMatchObject({ replicas: [{ name: 'a' }], silentReplicas: ['b'], failures: [] });
    expect((await run()).text).toContain('b (silent: it hangs, is cut off, or has died)');
  });

  it.each([
    ['PodLookups', 'It would be partly protected'],
    ['PolicyWatch', 'Its protection is not known'],
    ['Heartbeat', 'Its protection is not known'],
  ])('is named by explain too: %s', async (task, answer) => {
    if (task === 'Heartbeat') objects.set(heartbeat, proof(60));
    report(task);
    objects.set('/api/v1/namespaces/team', {});
    const options = { lock: 'lease/orders', kubeconfig, lockwardenNamespace: 'lockwarden-system' };
    const { text } = await resultOf((io) => runExplainCommand({ ...options, output: 'table' }, io));
    expect(text.replaceAll(/\s+/g, ' ')).toMatch(/a replica cannot [^:]+: exceeded quota/);
    expect(text).not.toContain('a theft is rejected until the lease is about to expire');
    expect(text).toContain(`lease/team/orders does not exist. ${answer}: `);
    expect(text).toMatch(/remove (?:that|the) cause.* recovers by itself\.\n$/i);
  });

  it.each([1, 60])(
    'calls for a new installation if its namespace is being deleted (proof %i s old)',
    async (age) => {
      objects.set(heartbeat, proof(age)).set(own, { status: { phase: 'Terminating' } });
      report(
        'FactWrites',
        0,
        'unable to create new content in namespace lockwarden-system because it is being terminated',
      );
      const text = (await run()).text.replaceAll(/\s+/g, ' ');
      expect(text).toMatch(/lockwarden-system is being deleted.*install lockwarden again/);
      expect(text).not.toMatch(/recovers by itself|does not answer/);
    },
  );

  it.each([false, true])(
    'follows from a ClusterRoleBinding for another namespace, unless pods may be read: %s',
    async (allowed) => {
      const clientConfig = { service: { namespace: 'lockwarden-system' } };
      objects.set(configuration, {
        webhooks: [{ name: 'leases', clientConfig, rules: [{ resources: ['leases'] }] }],
      });
      objects.set(objectPath(ownBindingLocation), {
        subjects: [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: 'second' }],
      });
      cluster.onWrite = (asked) => asked.reply(201, { status: { allowed } });
      expect((await data()).why).toEqual(allowed ? null : expect.stringContaining('second installation'));
    },
  );

  it('is the step for a lock that an outdated webhook configuration omits, and fails only --enforcing', async () => {
    const namespaceSelector = { matchLabels: { a: 'b' } };
    objects.set(configuration, {
      webhooks: [{ name: 'leases', namespaceSelector, rules: [{ resources: ['leases'] }] }],
    });
    cluster.leases('team', { orders: { holder: 'a', durationS: 15, renewedAgoMs: 1_000 } });
    report('WebhookConfiguration');
    const { text, exitCode } = await run();
    expect(text).toMatch(/^Not protected: 1 lock can be stolen[^]*\nRemove the cause/);
    expect([exitCode, (await run({ enforcing: true })).exitCode]).toEqual([0, 1]);
  });

  it('is the headline if it keeps lockwarden from starting', async () => {
    objects.set(configuration, {});
    report('Certificates');
    expect((await run()).text).toMatch(
      /^Not protected: a replica cannot keep the Secret[^]*exceeded\s+quota/,
    );
    expect((await run({ wait: true })).errors).toContain('exceeded quota');
  });

  it('is not taken for an outage if it only stops the heartbeat', async () => {
    objects.set(heartbeat, proof(60));
    expect((await run()).text).toMatch(/cause\s+is\s+not\s+known[^]*kubectl -n lockwarden-system logs/);
    report('Heartbeat');
    expect((await run()).text).toMatch(/^Protection is not known: a replica cannot renew the heartbeat/);
  });

  it.each([
    ['exceeded quota: standard', 1],
    ['ValidatingAdmissionPolicy `owner` denied request', 1],
    ['User "quota" cannot patch resource "configmaps" in API group ""', 0],
  ])('is looked for in a dry run if no replica can report: %s', async (message, count) => {
    objects.set(configuration, {});
    const dryRuns: unknown[] = [];
    cluster.onWrite = (asked) => {
      dryRuns.push(asked.url.searchParams.get('dryRun'));
      asked.reply(403, { message });
    };
    expect((await data()).failures).toHaveLength(count);
    expect(dryRuns).toEqual(['All']);
  });

  it('may be the reason why the heartbeat is missing', async () => {
    objects.delete(heartbeat);
    cluster.onWrite = (asked) => asked.reply(403, { message: 'the namespace is being terminated' });
    expect((await run()).text).toMatch(/replicas\s+cannot\s+create\s+it[^]*being\s+terminated/);
  });

  it('does not count once the replica is gone', async () => {
    report('PodLookups', 60_000);
    expect(await data()).toMatchObject({ protected: true, failures: [] });
  });

  it('is not ruled out without the canary or a recent report', async () => {
    objects.set(roster, { data: { a: JSON.stringify({ saidAtMs: t0 - 60_000 }) } });
    expect((await data()).why).toContain('none has written `configmap/lockwarden-replicas` lately');
    cluster.forbidden.add(roster);
    expect((await data()).why).toContain('whether the replicas work is not known');
  });
});

describe('a second installation', () => {
  function bindTo(...namespaces: readonly string[]): void {
    objects.set(configuration, {
      webhooks: webhooksForPolicies(new PolicyStore('lockwarden-system'), 'lockwarden-system'),
    });
    objects.set(objectPath(ownBindingLocation), {
      subjects: namespaces.map((namespace) => ({ kind: 'ServiceAccount', namespace })),
    });
    cluster.onWrite = (asked) => asked.reply(201, { status: { allowed: false } });
  }

  it.each(['lockwarden-system', 'second'])(
    'is named with the way out, when asked about %s',
    async (namespace) => {
      bindTo('second');
      const { text } = await run({ namespace });
      expect(text).toContain('two installations: lockwarden-system has the webhook, and second has taken');
      expect(text).toContain('kubectl -n second delete deployment lockwarden');
      expect(text).not.toContain('without -n');
    },
  );

  it('is the one to keep if the namespace of the first is gone', async () => {
    bindTo('second');
    objects.delete(own);
    expect((await run({ namespace: 'second' })).text).toContain(
      'install lockwarden again (with `lockwarden install -n second`, or with your own tool as in docs/install.md#repair).',
    );
  });

  it('is not concluded from one more subject of the binding', async () => {
    bindTo('second', 'lockwarden-system');
    expect(await data()).not.toHaveProperty('installations');
  });
});

describe('a write that bypassed lockwarden', () => {
  function reportBypass(agoMs: number): void {
    const bypass = { lock: 'lease/team/orders', change: 'takeover', holder: 'a', newHolder: 'b\u001b[2J' };
    const entry = { atMs: t0, notAllowed: [], found: [{ ...bypass, atMs: t0 - agoMs }] };
    objects.set(`${own}/configmaps/lockwarden-bypasses`, { data: { a: JSON.stringify(entry), b: '{' } });
  }

  it('outweighs the canary for ten minutes', async () => {
    reportBypass(20_000);
    const { exitCode, text } = await run({ enforcing: true });
    expect(exitCode).toBe(1);
    expect(text).toMatch(/^Partly protected: a write to lease\/team\/orders bypassed lockwarden at /);
    expect(text).not.toContain('\u001b');
    expect(await data()).toMatchObject({ protected: false, bypasses: [{ lock: 'lease/team/orders' }] });
  });

  it('is shown for an hour', async () => {
    reportBypass(3_000_000);
    expect(await data()).toMatchObject({ protected: true, bypasses: [{ lock: 'lease/team/orders' }] });
    reportBypass(4_000_000);
    expect((await data()).bypasses).toEqual([]);
  });
});

describe('lockwarden status', () => {
  it('ends with 0 if an API server has just asked lockwarden', async () => {
    const { exitCode, text } = await run();
    expect(exitCode).toBe(0);
    expect(text).toMatch(/^Protected: .*^Webhook +an API server called it 2s ago$/ms);
  });

  it.each<[string, () => void, RegExp]>([
    [
      'its namespace is missing',
      () => [own, heartbeat].forEach((path) => objects.delete(path)),
      /namespace `lockwarden-system` does not exist/,
    ],
    [
      'it is not registered',
      () => objects.delete(configuration),
      /configuration `lockwarden` does not exist/,
    ],
    ['its registration is empty', () => objects.set(configuration, { webhooks: [] }), /has no entries yet/],
    ['there is no proof', () => objects.delete(heartbeat), /`lease\/lockwarden-guard` does not exist/],
    ['the proof is old', () => objects.set(heartbeat, proof(11)), /has asked lockwarden for 11s/],
    [
      'calls fail on and off',
      () => {
        const lease = proof(5, '');
        const until = new Date(Date.parse(textAt(lease, 'spec', 'renewTime')) + 30_000).toISOString();
        return objects.set(heartbeat, {
          ...lease,
          metadata: { annotations: { 'lockwarden.dev/awake-until': until } },
        });
      },
      /calls have failed on and off/,
    ],
    ['it was stopped', () => objects.set(heartbeat, proof(5, '')), /the last replica was stopped 5s ago/],
    ['the proof may not be read', () => cluster.forbidden.add(heartbeat), /the last proof cannot be read: /],
  ])('ends with 1 if %s', async (_, change, why) => {
    change();
    const { exitCode, text } = await run();
    expect(exitCode).toBe(1);
    expect(text).toMatch(/^(Not protected|Protection is not known)/);
    expect(text.replaceAll(/\s+/g, ' ')).toMatch(why);
  });

  it('names invalid policies and locks with problems, which leave the cluster protected', async () => {
    cluster.lists.set(clusterPolicies, [wrongPolicy]);
    cluster.leases('team', { orders: { renewedAgoMs: 3_600_000 } });
    // The lease had expired before the installation, so its holder says nothing about the protection.
    const metadata = { name: 'lockwarden', creationTimestamp: new Date(t0 - 60_000).toISOString() };
    cluster.objects.set(configuration, { ...cluster.objects.get(configuration), metadata });
    cluster.runElector('team');
    const { protected: isProtected, invalidPolicies, locks } = await data();
    expect(isProtected).toBe(true);
    expect(invalidPolicies).toMatchObject([{ policy: 'clusterlockpolicy/wrong' }]);
    expect(locks).toMatchObject({ count: 1, problems: [{ lock: 'lease/team/orders', code: 'expired' }] });
  });

  it('names an invalid fence, but none that only has a gap', async () => {
    const fenceWith = (name: string, reason: string) => ({
      metadata: { namespace: 'team', name, resourceVersion: '1' },
      status: {
        conditions: [{ type: 'Ready', status: 'False', reason, message: 'spec.enforcment: dropped' }],
      },
    });
    const fences = [fenceWith('misspelt', 'Invalid'), fenceWith('other', 'OtherLock')];
    cluster.lists.set('/apis/lockwarden.dev/v1alpha1/lockfences', fences);
    expect((await data()).invalidFences).toMatchObject([{ fence: 'lockfence/team/misspelt' }]);
    const { text } = await run();
    expect(text).toMatch(/^Fences +lockfence\/team\/misspelt is invalid: spec.enforcment: dropped$/m);
    expect(text.replaceAll(/\s+/g, ' ')).toContain('orrect lockfence/team/misspelt.');
  });

  it('names a policy that would lock out a holder, before that happens', async () => {
    const conditions = [{ type: 'LocksOut', status: 'True', message: 'team/shced does not exist' }];
    cluster.lists.set(clusterPolicies, [{ ...wrongPolicy, spec: {}, status: { conditions } }]);
    expect((await run()).text).toMatch(
      /^Policies +clusterlockpolicy\/wrong can lock out: team\/shced does not exist$/m,
    );
    expect((await run()).text.replaceAll(/\s+/g, ' ')).toMatch(
      /^Protected: [^.]+\. clusterlockpolicy\/wrong may leave a lock without a leader\..*orrect clusterlockpolicy\/wrong\./,
    );
  });

  it('counts no states for somebody who may not read the suspension', async () => {
    const place = suspensionPlace('lockwarden-system');
    cluster.forbidden.add(objectPath(place)).add(collectionPath(place));
    cluster.leases('team', { orders: {} });
    expect((await run()).text).toMatch(
      /^Protection is not known: .*^Locks +\d+, whose protection is not known$/ms,
    );
  });

  it('blames no holder if the user may not read which pods hold locks', async () => {
    cluster.leases('team', { orders: {} });
    expect((await data()).protection).toMatchObject({ answer: 'partly', isEnforced: true });
    cluster.forbidden.add(`${own}/configmaps`);
    expect((await data()).protection).toMatchObject({ answer: 'not known', isEnforced: false });
  });

  it('shows the rest to somebody who may not list locks', async () => {
    for (const path of [`${leases}/leases`, '/api/v1/configmaps', '/api/v1/endpoints'])
      cluster.forbidden.add(path);
    cluster.lists.set(clusterPolicies, [wrongPolicy]);
    const { protected: isProtected, limits, invalidPolicies } = await data();
    expect(isProtected).toBe(false);
    expect(limits.join()).toMatch(/locks are left out: /);
    expect(invalidPolicies).toHaveLength(1);
  });

  it.each([
    [2, 'Ready'],
    [11, 'Awake'],
  ])('uses the last proof for the stand-in: after %i s it is %s', async (agoSeconds, state) => {
    installStandIn();
    objects.delete(configuration);
    objects.set(heartbeat, proof(agoSeconds));
    expect(await data()).toMatchObject({ protected: false, switch: state });
  });

  it('does not call a new stand-in ready that it cannot ask', async () => {
    installStandIn([], [{ time: new Date(t0 - 5_000).toISOString() }]);
    expect(await data()).toMatchObject({ protected: true, switch: 'Unproven' });
    expect([(await run()).exitCode, (await run({ enforcing: true })).exitCode]).toEqual([0, 1]);
    const { exitCode, text, errors } = await run({ wait: true });
    expect(exitCode).toBe(1);
    expect(errors).toContain('timed out while waiting for proof that the stand-in sees the heartbeat');
    expect(text).toMatch(/^Stand-in +not known yet[^]*ask again/m);
  });

  it('waits until the cluster is protected', async () => {
    objects.set(heartbeat, proof(60));
    const { exitCode, errors } = await run({ wait: true }, () => objects.set(heartbeat, proof(1)));
    expect(exitCode).toBe(0);
    expect(errors).toMatch(/^waiting for /);
  });

  it('says after the wait why the cluster is still not protected', async () => {
    objects.delete(configuration);
    const { exitCode, text } = await run({ wait: true });
    expect(exitCode).toBe(1);
    expect(text).toMatch(/configuration `lockwarden` does not exist/);
  });
});

describe('lockwarden status with several API servers', () => {
  const well: ApiServerReport = {
    count: 3,
    proven: 3,
    uncalled: [],
    clockSkewMs: null,
    isViewStale: false,
  };
  const note = (report: Partial<ApiServerReport>, ageMs = 0, lease = proof(2)): unknown =>
    objects.set(
      heartbeat,
      withServerReport(lease, { ...well, ...report, by: 'replica-a', atMs: t0 - ageMs }),
    );
  const cut = { proven: 2, uncalled: [{ name: '10.0.0.2:6443', cause: 'timeout' as const }] };

  it.each<[Partial<ApiServerReport>, RegExp, number, number]>([
    [{}, /^Protected: .*^API servers +3 of 3 proven/ms, 0, 0],
    [{ proven: 2 }, /^Protection is not known: only 2 of 3 API servers are proven/, 0, 1],
    [
      { proven: 2, unanswered: ['10.0.0.9:6443'] },
      /^API servers .*10\.0\.0\.9:6443,\s+which.*former address/ms,
      0,
      1,
    ],
    [{ isViewStale: true }, /^Protection is not known: a replica’s view is stale/, 0, 1],
    [{ clockSkewMs: { min: 19_000, max: 21_000 } }, /^Not protected: the clocks .*at least 19s/s, 1, 1],
    [
      cut,
      /^Not protected: an API server does not call .*2 of 3 proven.*10\.0\.0\.2:6443.*NetworkPolicy/s,
      1,
      1,
    ],
  ])('reports %j', async (report, expected, plain, enforcing) => {
    installStandIn();
    note(report);
    const { text, exitCode } = await run();
    expect(text).toMatch(expected);
    expect([exitCode, (await run({ enforcing: true })).exitCode]).toEqual([plain, enforcing]);
    expect((await data()).protected).toBe(enforcing === 0);
  });

  it('does not take a heartbeat that was released for one server for an outage', async () => {
    installStandIn();
    note(cut, 0, proof(30, ''));
    expect(await data()).toMatchObject({
      state: 'Running',
      switch: 'Awake',
      protection: { answer: 'no', byDefault: 'StandInOnly', remedy: null },
      apiServers: { count: 3, proven: 2, uncalled: ['10.0.0.2:6443'] },
    });
    expect((await run()).text).not.toMatch(/starting or stopping/);
  });

  it('does not count on a stand-in whose tolerance is as long as the lease, while lockwarden is down', async () => {
    installStandIn();
    note({}, 60_000, proof(60));
    expect((await data()).protection.byDefault).toBe('StandInOnly');
    note({ clockSkewMs: { min: 19_000, max: 21_000 } }, 60_000, proof(60));
    expect((await data()).protection.byDefault).toBe('Nothing');
  });

  it('ignores findings that are out of date', async () => {
    note(cut, 21_000);
    expect(await data()).toMatchObject({ protected: true, apiServers: null });
  });
});

describe('under a frozen view of Leases', () => {
  const old = '2020-01-01T00:00:00.000000Z';

  it.each([
    ['an old heartbeat that the stand-in ignores', [old], [old], 'Frozen'],
    ['no heartbeat', [null], [], 'Frozen'],
    ['an old heartbeat that a rendered or earlier stand-in goes by', [old], [], 'Stuck'],
  ])('with %s, it says what is lost, and fails only --enforcing', async (_, noted, ignored, state) => {
    installStandIn(ignored);
    objects.set(heartbeat, withFrozenViews(proof(2), noted));
    const { text, exitCode } = await run();
    expect([exitCode, (await run({ enforcing: true })).exitCode]).toEqual([0, 1]);
    expect(text).toMatch(/frozen view[^]*fences/);
    expect(await data()).toMatchObject({ switch: state });
  });

  it.each([
    [
      'the dry run passes',
      null,
      'admin',
      200,
      /Policy is off.*does not apply them.*--disable-admission-plugins/s,
    ],
    [
      'it is rejected',
      null,
      'admin',
      403,
      /^Turn on the admission plugin .* if it is off; otherwise, restart/m,
    ],
    ['the user may write the heartbeat', null, 'lockwarden', 200, /if it is off/],
    ['the stand-in has answered', old, 'admin', 200, /^Restart the API servers/m],
  ])('it blames the admission plugin only with proof: %s', async (_, seen, username, code, expected) => {
    installStandIn([seen]);
    objects.set(heartbeat, withFrozenViews(proof(2), [seen]));
    cluster.onWrite = (asked) => {
      if (asked.method === 'POST') asked.reply(201, { status: { userInfo: { username } } });
      else asked.reply(asked.url.searchParams.get('dryRun') === 'All' ? code : 500, {});
    };
    const { text, exitCode } = await run();
    expect(text).toMatch(expected);
    expect(/restart|frozen/i.test(text)).toBe(!text.includes('Policy is off'));
    expect([exitCode, (await run({ enforcing: true })).exitCode]).toEqual([0, 1]);
  });

  it.each([[[]], [[old]]])('--enforcing fails without a binding, with the frozen views %j', async (views) => {
    installStandIn();
    const binding = noOpStandInObjects.find(({ metadata }) => metadata?.name === 'lockwarden-stand-in')!;
    expect((await run({ enforcing: true })).exitCode).toBe(0);
    objects.delete(admissionObjectPathOf(binding));
    objects.set(heartbeat, withFrozenViews(proof(2), views));
    expect([(await run()).exitCode, (await run({ enforcing: true })).exitCode]).toEqual([0, 1]);
  });
});

describe('the bindings of the manifests', () => {
  const bindings = noOpStandInObjects.filter(isBinding);
  const standIn = 'lockwarden-stand-in';
  const guard = 'lockwarden-heartbeat';
  const named = (name: string) => bindings.find((each) => each.metadata?.name === name)!;
  const text = async () => (await run()).text.replaceAll(/\s+/g, ' ');
  const [rule] = named(standIn).spec!.matchResources!.resourceRules!;
  const without = (...values: string[]) => ({
    matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'NotIn', values }],
  });

  function install(name = standIn, spec: object = {}, match: object = {}): void {
    installStandIn();
    for (const each of bindings) objects.set(admissionObjectPathOf(each), each);
    const binding = named(name);
    const matchResources = { ...binding.spec?.matchResources, ...match };
    objects.set(admissionObjectPathOf(binding), {
      ...binding,
      spec: { ...binding.spec, ...spec, matchResources },
    });
  }

  it.each([
    [standIn, 'objectSelector', 'Off', {}, { objectSelector: { matchLabels: { a: 'b' } } }],
    [
      standIn,
      'objectSelector',
      'Off',
      {},
      { objectSelector: { matchExpressions: [{ key: 'a', operator: 'Exists' }] } },
    ],
    [standIn, 'validationActions', 'Off', { validationActions: ['Audit'] }, {}],
    [standIn, 'policyName', 'Off', { policyName: 'other' }, {}],
    [standIn, 'paramRef', 'Off', { paramRef: { name: 'other' } }, {}],
    [standIn, 'excludeResourceRules', 'Off', {}, { excludeResourceRules: [rule] }],
    [standIn, 'resourceRules', 'Off', {}, { resourceRules: [{ ...rule, operations: ['CREATE'] }] }],
    [standIn, 'resourceRules', 'Off', {}, { resourceRules: [{ ...rule, resourceNames: ['a'] }] }],
    [standIn, 'namespaceSelector', 'Ready', {}, { namespaceSelector: without('kube-node-lease', 'team') }],
    [guard, 'validationActions', 'Ready', { validationActions: ['Warn'] }, {}],
    [guard, 'resourceRules', 'Ready', {}, { resourceRules: [rule] }],
  ])('an edit of %s in %s is named, with a step that ends it', async (name, field, state, spec, match) => {
    install(name, spec, match);
    const printed = await text();
    expect(printed).toMatch(/^Protected: [^.]+\. But a binding of the stand-in was edited/);
    expect(printed).toContain(`Stand-in weakened: the binding ${name} was edited in \`${field}\``);
    expect(printed).toContain(
      `delete validatingadmissionpolicybinding ${name}\`, and install lockwarden again`,
    );
    expect([(await run()).exitCode, (await data()).switch]).toEqual([0, state]);
  });

  it('names the way to move a stand-in that looks for the heartbeat in another namespace', async () => {
    install(standIn, { paramRef: { name: 'lockwarden-guard', namespace: 'former' } });
    const printed = await text();
    expect(printed).toMatch(/^Protected: [^.]+\. But the stand-in was installed for another namespace/);
    expect(printed).toMatch(
      /heartbeat in `former`.* manifests\/base, or print it with `--namespace lockwarden-system`/,
    );
    expect(printed).not.toContain('kubectl delete');
  });

  it.each([
    ['Off', [standIn]],
    ['Missing', [standIn, 'lockwarden-switch']],
  ])('with emptied policies, the stand-in is %s without %j', async (state, absent) => {
    install();
    for (const each of noOpStandInObjects)
      if (absent.includes(each.metadata?.name ?? '')) objects.delete(admissionObjectPathOf(each));
      else objects.set(admissionObjectPathOf(each), each);
    expect((await data()).switch).toBe(state);
  });

  it.each([standIn, guard])('the deletion of %s is in the headline', async (name) => {
    install();
    objects.delete(admissionObjectPathOf(named(name)));
    expect(await text()).toMatch(/^Protected: [^.]+\. But a part of the stand-in was deleted.*To restore/);
  });

  it.each([
    ['a lock can be stolen', {}, /To restore the stand-in.* lockwarden explain lease\/team\/vip $/],
    ['lockwarden only audits', { [enforcementLabel]: 'Audit' }, /To restore the stand-in.*--may-enforce/],
  ])('the repair is named although %s', async (_, labels, steps) => {
    install();
    objects.delete(admissionObjectPathOf(named(standIn)));
    objects.set(own, { metadata: { name: 'lockwarden-system', resourceVersion: '1', labels } });
    cluster.leases('team', { vip: { holder: 'node-1', durationS: 15, renewedAgoMs: 1_000 } });
    expect(await text()).toMatch(steps);
  });

  it.each([{}, { namespaceSelector: without('kube-node-lease') }])(
    'cause no alarm with %j',
    async (match) => {
      install(standIn, {}, match);
      expect(await text()).toMatch(/^Protected: [^.]+\. Locks .*Stand-in ready/);
    },
  );

  it('cause no alarm while the stand-in is off on purpose', async () => {
    install(standIn, { validationActions: ['Audit'] });
    for (const policy of noOpStandInObjects.filter((each) => !isBinding(each)))
      objects.set(admissionObjectPathOf(policy), policy);
    expect(await text()).toMatch(
      /^Protected: [^.]+\. Locks .*Stand-in off.*These checks found nothing to do/,
    );
  });
});

function installAccount(): void {
  objects.set('/apis/apps/v1/namespaces/lockwarden-system/deployments/lockwarden', {
    spec: { template: { spec: { serviceAccountName: 'lockwarden' } } },
  });
  for (const plural of ['validatingadmissionpolicies', 'validatingadmissionpolicybindings'])
    objects.set(`/apis/admissionregistration.k8s.io/v1/${plural}/lockwarden-limits`, {});
}

it.each([true, false])(
  'does not take a person behind a proxy for the account (allowed: %s)',
  async (allowed) => {
    installAccount();
    cluster.onWrite = (asked) => asked.reply(201, { status: { allowed, userInfo: { username: 'eve' } } });
    expect((await data()).account).toEqual({
      state: 'Unknown',
      why: expect.stringMatching(/answered as `eve`, so a proxy/) as string,
    });
  },
);

it('sends a user who may not impersonate the account to an administrator', async () => {
  installAccount();
  const denial = 'User "eve" cannot impersonate resource "serviceaccounts" in API group ""';
  cluster.onWrite = (asked) =>
    'impersonate-user' in asked.headers
      ? asked.reply(403, failure(403, 'Forbidden', denial))
      : asked.reply(500, {});
  expect((await data()).account).toEqual({
    state: 'Unknown',
    why: 'you may not impersonate it; ask an administrator to run this command',
  });
});
