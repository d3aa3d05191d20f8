/** The rejection of a second pod is what a policy asks for, so no command treats it as a fault. */
import { expect, it } from 'vitest';
import { runDiagnoseCommand } from '../../../src/extras/diagnosis/command/diagnose.ts';
import { runLocksCommand } from '../../../src/commands/locks/locks.ts';
import { runReviewShowCommand } from '../../../src/commands/review/show.ts';
import { withCaveatsPrinted } from '../../../src/commands/cli/review-io.ts';
import { runStatusCommand } from '../../../src/commands/status/status.ts';
import { ViolationCounts } from '../../../src/inspect/locks/verdicts.ts';
import { checkMayEnforce } from '../../../src/commands/review/may-enforce.ts';
import type { Decision } from '../../../src/core/decision.ts';
import { formatMicroTime } from '../../../src/core/locks/recorded-time.ts';
import { failure } from '../../support/kube-client/fake-api-server.ts';
import { diagnosed, klog } from '../../support/extras/diagnosis/diagnosis.ts';
import { t0 } from '../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../support/inspect/cluster.ts';
import { install, metadataOf, ownNamespace } from '../../support/inspect/installed.ts';
import { rejectionLine } from '../../support/inspect/log-lines.ts';
import { temporaryFiles } from '../../support/commands/files.ts';
import { resultOf } from '../../support/commands/io.ts';
import { processIo } from '../../../src/commands/cli/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
  cluster.leases('team', { orders: { holder: 'node-0' } });
  const annotations = { 'lockwarden.dev/evidence': '2 processes seem to renew it' };
  const event = {
    metadata: { ...metadataOf('orders.1'), namespace: 'team', annotations },
    reason: 'SharedIdentity',
    involvedObject: { kind: 'Lease', namespace: 'team', name: 'orders' },
    eventTime: formatMicroTime(t0 - 20_000),
  };
  cluster.lists.set('/api/v1/namespaces/team/events', [event]);
});
const { fileOf } = temporaryFiles();
const common = { kubeconfig, lockwardenNamespace: ownNamespace, namespace: 'team', allNamespaces: false };

function beTenant(): void {
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    if (/\/namespaces\/team\b|^\/version|selfsubject/.test(asked.url.pathname)) return intercept(asked);
    asked.reply(403, failure(403, 'Forbidden', 'forbidden'));
    return true;
  };
}

it.each([
  { rule: 'P5', reason: 'DuplicateIdentity' },
  { reason: 'ForeignRelease', alsoViolated: ['DuplicateIdentity'] },
])('`review` advises no exception for %j', async (fields) => {
  const files = [fileOf(`${rejectionLine('11:00:00', fields)}\n`)];
  const sources = {
    ...common,
    files,
    cluster: false,
    period: { fromMs: Date.now(), toMs: null, nowMs: Date.now() },
  };
  const answer = await checkMayEnforce(sources, {
    ...withCaveatsPrinted(processIo()),
    onCaveat: () => undefined,
  });
  expect(answer).toMatchObject({ refused: [], policies: '' });
  const { text } = await resultOf((io) =>
    runReviewShowCommand({ ...sources, uid: 'review', output: 'text' }, { ...processIo(), ...io }),
  );
  expect(text).toContain('This rejection is wanted');
  expect(text).not.toMatch(/exempt|enforcement: Warn/);
});

it('`preflight` and `replay` count no denial', () => {
  const verdicts = new ViolationCounts();
  const violations = [
    { enforcement: 'Deny', clause: 'U10', reason: 'ForeignRelease', message: '' },
    { enforcement: 'Deny', clause: 'P5', reason: 'DuplicateIdentity', message: '' },
  ];
  verdicts.add({ outcome: 'Deny', violations, question: null } as unknown as Decision, 'b', '', 'b');
  expect(verdicts).toMatchObject({ denied: 0, offences: [{ rule: 'P5' }] });
});

it.each([
  ['as earlier releases word it', 'two pods go by one identity, and pod `team/a` has the lock'],
  ['in other words', 'it is taken'],
  ['longer than `diagnose` keeps', `held by \`${'a'.repeat(300)}\`; ${'ask the team '.repeat(20)}`],
])('the log of a rejected standby shows no incident, and names its lock: %s', (_, words) => {
  const rejection = `Failed to update lease: admission webhook "inspect.leases.lockwarden.dev" denied the request: lease/team/orders: ${words}; [lockwarden P5 DuplicateIdentity, lockpolicy/team/one-pod]`;
  expect(diagnosed([Array.from({ length: 40 }, (_, turn) => klog(2 * turn, rejection))])).toMatchObject({
    incidents: [],
    otherFailures: [{ lock: 'lease/team/orders' }],
  });
});

it('`diagnose` reports the Event of a shared identity', async () => {
  const { text } = await resultOf((io) =>
    runDiagnoseCommand({ ...common, log: [], auditLog: [], output: 'text' }, io),
  );
  expect(text).toMatch(/^SharedIdentity: lease\/team\/orders\n.*\n.*2 processes seem to renew it/m);
});

it.each([false, true])('`locks` says that the policy is in force (for a tenant: %s)', async (isTenant) => {
  const spec = { inspectRenewals: true, rules: [{ reason: 'DuplicateIdentity', enforcement: 'Deny' }] };
  const policy = { metadata: { ...metadataOf('one-pod'), namespace: 'team', generation: 1 }, spec };
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/namespaces/team/lockpolicies', [policy]);
  if (isTenant) beTenant();
  const { text } = await resultOf((io) =>
    runLocksCommand({ ...common, watch: false, output: 'table', sortBy: 'name' }, io),
  );
  expect(text).toMatch(/shared-identity: .*is in force.*within a minute/);
  expect(text).not.toMatch(/kind: LockPolicy|--watch: shared-identity/);
});

it('`status` shows a tenant the locks of the namespace that -n names', async () => {
  beTenant();
  const { text } = await resultOf((io) =>
    runStatusCommand({ kubeconfig, namespace: 'team', output: 'table', wait: false, timeout: '5m' }, io),
  );
  expect(text).toMatch(/^Protection is not known: a dry run [^]*lease\/orders shared-identity/);
  expect(text).not.toMatch(/does not answer|move the program/);
});
