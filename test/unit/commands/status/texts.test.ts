/** The text of the commands about an installation, in each of its states. Read every change of a file in `texts/` as an operator would. */
import { storeWith } from '../../../support/policy/policies.ts';
import { certainTheftsUnder } from '../../../support/certain-thefts.ts';
import { describe, expect, it, onTestFinished } from 'vitest';
import { collectionPath, objectPath } from '../../../../src/kube-client/paths.ts';
import { caBundleOfState, encodeCaSecretData } from '../../../../src/certificates/authority-state.ts';
import { caSecretName } from '../../../../src/certificates/secret-store.ts';
import { runCertsStatusCommand } from '../../../../src/commands/certs/status.ts';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import type { CommandIo } from '../../../../src/commands/cli/io.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import { statusTable } from '../../../../src/commands/status/table.ts';
import { runResumeCommand } from '../../../../src/commands/suspend/resume.ts';
import { runSuspendCommand } from '../../../../src/commands/suspend/suspend.ts';
import { LockHistoryStore } from '../../../../src/inspect/locks/lock-store.ts';
import { clusterStatusOf } from '../../../../src/commands/status/report.ts';
import { objectAt } from '../../../../src/general/json.ts';
import { formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { suspensionRoleBinding, suspensionPlace } from '../../../../src/webhook/judge/suspension.ts';
import { heartbeatLeaseName } from '../../../../src/webhook/heartbeat/heartbeat-record.ts';
import { noOpStandInObjects, standInObjects } from '../../../../src/features/stand-in/policies.ts';
import { withServerReport } from '../../../../src/webhook/heartbeat/server-report.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { readPolicyObject } from '../../../../src/policy/stored-object.ts';
import { setAdviceTarget } from '../../../../src/text/print/advice.ts';
import { messageOf } from '../../../../src/runtime/errors.ts';
import { ownElectionLeaseName } from '../../../../src/webhook/replica/names.ts';
import { replicasConfigMapName } from '../../../../src/webhook/replica/presence.ts';
import { formatRfc3339Seconds } from '../../../../src/text/print/words.ts';
import { failure, type Asked } from '../../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { day, stable } from '../../certificates/support/rotation.ts';
import { lease, t0 } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { found, missing, snapshotWith } from '../../inspect/support/snapshots.ts';
import { resultOf, testIo } from '../../../support/commands/io.ts';
import { ownWebhookConfigurationApiPath, admissionObjectPathOf } from '../../../support/paths.ts';
import { deploymentPlace } from '../../../../src/inspect/cluster/reading/installation.ts';

const namespace = 'lockwarden-system';
const own = `/api/v1/namespaces/${namespace}`;
const leases = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
const suspension = suspensionPlace(namespace);
const secret = `${own}/secrets/${caSecretName}`;
const authority = await stable(t0 - day);

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  cluster.objects.delete(ownWebhookConfigurationApiPath);
  cluster.objects.set('/api/v1/namespaces/team', {});
  cluster.leases('team', { orders: { holder: null } });
  cluster.leases('kube-system', { 'kube-scheduler': {} });
  cluster.onWrite = answerWrite;
});

/** Keeps the suspension, and lets dry runs pass. A replica that enforces warns of a stale creation. */
function answerWrite(asked: Asked): void {
  const { method, url, body } = asked;
  const { objects, forbidden } = cluster;
  const isSuspension = url.pathname.startsWith(collectionPath(suspension));
  if (url.pathname.endsWith('/selfsubjectreviews'))
    asked.reply(201, { status: { userInfo: { username: 'alex' } } });
  else if (forbidden.size > 0)
    asked.reply(
      403,
      failure(
        403,
        'Forbidden',
        `User "alex" cannot ${method === 'DELETE' ? 'delete' : 'create'} resource "rolebindings" in API group "rbac.authorization.k8s.io" in the namespace "${namespace}"`,
      ),
    );
  else if (
    isSuspension &&
    (!objects.has(own) || (method === 'DELETE' && !objects.has(objectPath(suspension))))
  )
    asked.reply(404, failure(404, 'NotFound', 'not found'));
  else if (isSuspension && method === 'DELETE') {
    objects.delete(objectPath(suspension));
    asked.reply(200, {});
  } else if (isSuspension) {
    const stored = {
      ...objectAt(body),
      metadata: { ...objectAt(body, 'metadata'), creationTimestamp: formatRfc3339Seconds(t0) },
    };
    objects.set(objectPath(suspension), stored);
    asked.reply(201, stored);
  } else if (url.pathname.endsWith('/subjectaccessreviews'))
    asked.reply(201, { status: { allowed: true, reason: suspension.name } });
  else
    asked.reply(
      201,
      {},
      objects.has(objectPath(suspension)) ? {} : { warning: '299 - "[lockwarden S1 StaleRenewTime]"' },
    );
}

function apply(): void {
  cluster.objects.set(own, {}).set(ownWebhookConfigurationApiPath, { webhooks: [] });
  for (const object of noOpStandInObjects) cluster.objects.set(admissionObjectPathOf(object), object);
}

function run(
  agoMs = 2_000,
  store = new PolicyStore(namespace),
  certainThefts = certainTheftsUnder(store),
): void {
  apply();
  const { objects } = cluster;
  const classes = { renewals: 'skip', unguarded: ['kube-system', namespace], special: [] } as const;
  const address = { kind: 'service', namespace, name: 'lockwarden', port: 443, path: '/' } as const;
  const options = { address, leases: classes, records: classes, ownNamespace: namespace, notLocks: [] };
  objects.set(ownWebhookConfigurationApiPath, {
    ...desiredWebhookConfiguration({
      ...options,
      certainThefts,
      caBundle: caBundleOfState(authority, t0),
    }),
  });
  const scope = standInScopeOf(store, namespace);
  for (const object of standInObjects({ scope, ownNamespace: namespace, username: 'lockwarden' }))
    objects.set(admissionObjectPathOf(object), object);
  const spec = {
    holderIdentity: 'lockwarden-0',
    leaseDurationSeconds: 10,
    renewTime: formatMicroTime(t0 - agoMs),
  };
  const servers = { count: 1, proven: 1, uncalled: [], clockSkewMs: null, isViewStale: false };
  const heartbeat = withServerReport({ spec }, { ...servers, by: 'lockwarden-0', atMs: t0 - agoMs });
  objects
    .set(`${leases}/${heartbeatLeaseName}`, heartbeat)
    .set(`${leases}/${ownElectionLeaseName}`, { spec });
  const { fingerprint: servesLeaf, notAfterMs: leafNotAfterMs } = authority.leaf!.certificate;
  const report = JSON.stringify({ servesLeaf, leafNotAfterMs, version: '0.2.0-dev', saidAtMs: t0 - agoMs });
  objects.set(`${own}/configmaps/${replicasConfigMapName}`, { data: { 'lockwarden-0': report } });
  objects.set(secret, { data: encodeCaSecretData(authority) });
}

const states: Readonly<Record<string, () => void>> = {
  'not-installed': () => undefined,
  starting: apply,
  enforcing: () => run(),
  'partly-protected': () => {
    run();
    cluster.leases('team', { orders: { holder: 'laptop' }, billing: { holder: null } });
  },
  'audit-only': () => {
    run();
    const labelled = { metadata: { name: namespace, labels: { [enforcementLabel]: 'Audit' } } };
    cluster.objects.set(own, labelled);
    cluster.lists.set('/api/v1/namespaces', [{ metadata: { ...labelled.metadata, resourceVersion: '1' } }]);
  },
  suspended: () => {
    run();
    const object = suspensionRoleBinding(namespace, { by: 'sam', reason: 'INC-41', until: null });
    cluster.objects.set(objectPath(suspension), {
      ...object,
      metadata: { ...objectAt(object, 'metadata'), creationTimestamp: formatRfc3339Seconds(t0 - day) },
    });
  },
  down: () => {
    run(600_000);
    cluster.objects.set(objectPath(deploymentPlace(namespace)), { spec: { replicas: 2 } });
  },
  'without-permissions': () => {
    run();
    const lists = [
      ownWebhookConfigurationApiPath,
      secret,
      collectionPath(suspension),
      objectPath(suspension),
      `${own}/configmaps`,
      `${own}/configmaps/${replicasConfigMapName}`,
    ];
    const names = [heartbeatLeaseName, ownElectionLeaseName].map((name) => `${leases}/${name}`);
    for (const path of [...lists, ...names, ...noOpStandInObjects.map(admissionObjectPathOf)])
      cluster.forbidden.add(path);
  },
};

const commands: Readonly<Record<string, (io: CommandIo) => Promise<number>>> = {
  status: (io) =>
    runStatusCommand({ kubeconfig, namespace, output: 'table', wait: false, timeout: '5s' }, io),
  'explain lease/team/orders': (io) =>
    runExplainCommand(
      { kubeconfig, lock: 'lease/team/orders', lockwardenNamespace: namespace, output: 'table' },
      io,
    ),
  'certs status': (io) => runCertsStatusCommand({ kubeconfig, namespace, output: 'table' }, io),
  'suspend --reason INC-42': (io) => runSuspendCommand({ kubeconfig, namespace, reason: 'INC-42' }, io),
  'resume --timeout 1s': (io) => runResumeCommand({ kubeconfig, namespace, timeout: '1s' }, io),
};

it.each(Object.keys(states))('%s', async (state) => {
  states[state]!();
  const time = new ManualTime();
  const sleep = (ms: number): Promise<void> => {
    time.advance(ms);
    return Promise.resolve();
  };
  const shown: string[] = [];
  for (const [line, command] of Object.entries(commands)) {
    const io = testIo({ clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 }, sleep });
    const end = await command(io).then(
      (exitCode) => `[exit code ${exitCode}]`,
      (error: unknown) => `[fails] ${messageOf(error)}`,
    );
    shown.push(`$ lockwarden ${line}\n${io.text}${end}\n`);
  }
  const { current, leaf } = authority;
  const random = [
    leaf!.certificate.fingerprint.slice(0, 16),
    /CN=(.*)/.exec(current!.certificate.x509.subject)![1]!,
  ];
  const text = random.reduce((all, each) => all.replaceAll(each, 'x'.repeat(each.length)), shown.join('\n'));
  await expect(text.replaceAll(/\d\d(?= other rules)/g, 'NN')).toMatchFileSnapshot(`texts/${state}.txt`);
});

it('a mistyped lock or namespace is named in the first line', async () => {
  run();
  const ofLock = testIo();
  const ofCerts = testIo();
  await runExplainCommand(
    { kubeconfig, lock: 'lease/team/oders', lockwardenNamespace: namespace, output: 'table' },
    ofLock,
  );
  expect(ofLock.text).toMatch(
    /^lease\/team\/oders does not exist\. It would be protected[^]*lockwarden locks -A\n$/,
  );
  expect(await runCertsStatusCommand({ kubeconfig, namespace: 'team', output: 'table' }, ofCerts)).toBe(1);
  expect(ofCerts.text).toMatch(/^lockwarden is installed in lockwarden-system, not in team\./);
});

describe('the entry that fails closed', () => {
  const named = 'not-expired.leases.lockwarden.dev is left over';
  const uninstall = 'lockwarden uninstall --context=prod';
  const patch = `kubectl --context=prod patch validatingwebhookconfiguration lockwarden -p '{"webhooks":[{"name":"not-expired.leases.lockwarden.dev","$patch":"delete"}]}'`;
  const policies = '/apis/lockwarden.dev/v1alpha1/lockpolicies';
  const ref = { kind: 'LockPolicy', namespace: 'team', name: 'strict' } as const;
  const strict = {
    metadata: { namespace: 'team', name: 'strict', resourceVersion: '1' },
    spec: { enforcement: 'Deny' },
  };

  function deleteNamespace(): void {
    for (const path of [
      own,
      secret,
      `${own}/configmaps/${replicasConfigMapName}`,
      `${leases}/${heartbeatLeaseName}`,
      `${leases}/${ownElectionLeaseName}`,
    ])
      cluster.objects.delete(path);
  }

  function applyAgain(enforcement: string): void {
    deleteNamespace();
    const metadata = { name: namespace, resourceVersion: '1', labels: { [enforcementLabel]: enforcement } };
    cluster.objects.set(own, { metadata });
    cluster.lists.set('/api/v1/namespaces', [
      { metadata },
      { metadata: { name: 'team', resourceVersion: '1' } },
    ]);
  }

  async function said(line: string): Promise<string> {
    setAdviceTarget({ context: 'prod' });
    onTestFinished(() => setAdviceTarget({}));
    const io = testIo();
    return commands[line]!(io).then(() => io.text, messageOf);
  }

  const answers = async () => [await said('status'), await said('suspend --reason INC-42')];

  it.each<[string, string, () => void]>([
    ['its namespace is gone', uninstall, deleteNamespace],
    [
      'its namespace is being deleted',
      uninstall,
      () => {
        cluster.objects.set(own, { status: { phase: 'Terminating' } });
        cluster.onWrite = (asked) =>
          asked.url.pathname.includes(namespace)
            ? asked.reply(403, failure(403, 'Forbidden', 'it is being terminated'))
            : answerWrite(asked);
      },
    ],
    [
      'the namespace of a Helm release is gone',
      patch,
      () => {
        deleteNamespace();
        const metadata = { annotations: { 'meta.helm.sh/release-name': 'lockwarden' } };
        cluster.objects.set(ownWebhookConfigurationApiPath, {
          ...cluster.objects.get(ownWebhookConfigurationApiPath),
          metadata,
        });
      },
    ],
    ['lockwarden is applied again, audit-only', patch, () => applyAgain('Audit')],
    ['lockwarden is applied again, and only warns', patch, () => applyAgain('Warn')],
    [
      'it covers all namespaces, and only one enforces',
      patch,
      () => {
        applyAgain('Audit');
        cluster.lists.set(policies, [strict]);
      },
    ],
  ])('is named with its remedy if %s', async (_, command, change) => {
    run(600_000);
    change();
    for (const text of await answers()) {
      expect(text).toContain(named);
      expect(text).toContain(command);
      expect(text).not.toContain('Thefts pass');
    }
  });

  const storeFor = (spec: object) => storeWith(readPolicyObject(ref, { ...strict, spec }));

  it.each([
    ['has the same settings', certainTheftsUnder(storeFor({})), true],
    ['is stricter', certainTheftsUnder(storeFor({ tolerance: '0s' })), true],
    ['exempts a further group', certainTheftsUnder(storeFor({ exempt: { groups: ['developers'] } })), false],
    ['has a longer tolerance', certainTheftsUnder(storeFor({ tolerance: '3s' })), false],
    [
      'skips the lock',
      certainTheftsUnder(storeFor({ match: { names: ['ord*'] }, enforcement: 'Warn' })),
      false,
    ],
    ['leaves the namespace out', certainTheftsUnder(storeFor({ enforcement: 'Warn' })), false],
    ['is missing', null, false],
  ])('is reported as it is stored, if it %s', async (_, stored, isAtOnce) => {
    run(2_000, storeWith(), stored);
    const metadata = {
      name: 'team',
      resourceVersion: '1',
      labels: { 'kubernetes.io/metadata.name': 'team' },
    };
    cluster.objects.set('/api/v1/namespaces/team', { metadata });
    cluster.lists.set('/api/v1/namespaces', [{ metadata }]);
    expect((await said('explain lease/team/orders')).includes('only about ten seconds')).toBe(!isAtOnce);
    expect(/first\s+seconds/.test(await said('status'))).toBe(!isAtOnce);
  });

  it('is not promised for a holder that is too long for it', async () => {
    run();
    cluster.leases('team', { orders: { holder: 'h'.repeat(513) } });
    expect(await said('explain lease/team/orders')).toContain('only about ten seconds');
  });

  it('is no reason to uninstall a new installation in another namespace', async () => {
    run();
    deleteNamespace();
    cluster.objects.set('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/lockwarden', {
      subjects: [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: 'team' }],
    });
    const { text } = await resultOf((io) =>
      runStatusCommand({ kubeconfig, namespace: 'team', output: 'json', wait: false, timeout: '5s' }, io),
    );
    expect(text).toContain(named);
    expect(text).not.toContain('uninstall');
    expect(await said('status')).toContain(named);
  });

  it.each<[string, () => void]>([
    ['lockwarden is applied again, and enforces', () => applyAgain('Deny')],
    [
      'the policies cannot be read',
      () => {
        applyAgain('Audit');
        cluster.forbidden.add(policies);
      },
    ],
    [
      'it was written for the one namespace that enforces',
      () => {
        const store = new PolicyStore(namespace, 'Audit');
        store.putNamespace('team', {});
        store.put(readPolicyObject(ref, strict));
        run(600_000, store);
        applyAgain('Audit');
        cluster.lists.set(policies, [strict]);
      },
    ],
  ])('is not called left over if %s', async (_, change) => {
    run(600_000);
    change();
    for (const text of await answers()) expect(text).not.toContain('left over');
  });
});

describe('`status -n team`', () => {
  const statusOfTeam = () =>
    resultOf((io) =>
      runStatusCommand({ kubeconfig, namespace: 'team', output: 'table', wait: false, timeout: '5s' }, io),
    );

  it('shows the locks of that team', async () => {
    run();
    const { text, exitCode } = await statusOfTeam();
    expect(text).toMatch(/^.*1 lock of team[^]*lease\/orders/);
    expect(text).not.toMatch(/not installed|kube-scheduler/);
    expect(exitCode).toBe(0);
  });

  it.each([true, false])('says that lockwarden is suspended (the team has a lock: %s)', async (hasLock) => {
    states['suspended']!();
    if (!hasLock) cluster.leases('team', {});
    const { text, exitCode } = await statusOfTeam();
    expect(text).toMatch(/^Not protected: lockwarden is suspended/);
    expect(exitCode).toBe(1);
  });
});

it.each([
  ['the heartbeat has expired', 'replica-a', {}],
  ['calls have failed on and off', '', { 'lockwarden.dev/awake-until': formatMicroTime(t0 + 9_000) }],
])(
  'just after an outage in which %s, it says what the replicas wait for',
  (_, holderIdentity, annotations) => {
    const locks = new LockHistoryStore();
    locks.addClockSample({ sentAt: monotonicMs(0), receivedAt: monotonicMs(0), dateMs: t0 });
    const spec = { holderIdentity, renewTime: formatMicroTime(t0 - 15_000) };
    const heartbeat = found({ metadata: { annotations }, spec });
    const snapshot = snapshotWith({ locks, objects: { canary: 'proven', heartbeat } });
    const report = clusterStatusOf(snapshot, { secret: missing, lease: missing });
    expect(statusTable(report, false, 1_000)).not.toContain('cause is not known');
    expect(report.summary.next).toMatch(/until calls have worked.*status --wait/);
    expect(report.summary.causes[0]?.awaited).toContain('calls');
  },
);

it('a replica that answers without a heartbeat is starting or stopping', () => {
  const lock = { kind: 'Lease', namespace, name: heartbeatLeaseName } as const;
  const locks = new LockHistoryStore();
  locks.addClockSample({ sentAt: monotonicMs(0), receivedAt: monotonicMs(0), dateMs: t0 });
  locks.found(lock, lease(lock, { renewedAgoMs: 60_000 }), monotonicMs(0));
  const heartbeat = found({ spec: { holderIdentity: '', renewTime: formatMicroTime(t0 - 2_000) } });
  const snapshot = snapshotWith({ locks, objects: { canary: 'proven', heartbeat } });
  const report = clusterStatusOf(snapshot, { secret: missing, lease: missing });
  const text = statusTable(report, false, 100);
  expect(text).toMatch(/^Protected: .* But it is starting or stopping\.\n[^]*get pods\n$/);
  expect(report.locks.problems).toMatchObject([{ code: 'expired' }]);
  expect(text).not.toMatch(/its lease of .* expired/);
});

it('prints each of two steps on a line of its own', () => {
  const locks = new LockHistoryStore();
  locks.addClockSample({ sentAt: monotonicMs(0), receivedAt: monotonicMs(0), dateMs: t0 });
  const heartbeat = found({ spec: { holderIdentity: '', renewTime: formatMicroTime(t0 - 2_000) } });
  const store = new PolicyStore(namespace, 'Audit');
  const snapshot = snapshotWith({ locks, store, objects: { canary: 'proven', heartbeat } });
  const report = clusterStatusOf(snapshot, { secret: missing, lease: missing });
  expect(statusTable(report, false, 100)).toMatch(
    /: kubectl -n lockwarden-system get pods\nAsk .*To enforce: .*\n$/,
  );
});
