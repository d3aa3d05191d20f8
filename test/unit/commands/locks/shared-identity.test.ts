/** What `locks`, `status` and the page make of the Event that replicas keep for a shared identity. */
import { expect, it, onTestFinished } from 'vitest';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { renderLockDetailPage } from '../../../../src/extras/live-page/lock-page.ts';
import { LiveLocks } from '../../../../src/extras/live-page/live-locks.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import { formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, ownNamespace } from '../../../support/inspect/installed.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.leases('team', { orders: { holder: 'node-0' } });
});

const evidence = '2 processes seem to renew it as `node-0`, so both lead';

function report({ seenAgoMs = 20_000, namespace = 'team', text = evidence } = {}): void {
  const annotations = { 'lockwarden.dev/evidence': text };
  const event = {
    metadata: { ...metadataOf('orders.1'), namespace, annotations },
    reason: 'SharedIdentity',
    involvedObject: { kind: 'Lease', namespace: 'team', name: 'orders' },
    eventTime: formatMicroTime(t0 - 600_000),
    series: { count: 9, lastObservedTime: formatMicroTime(t0 - seenAgoMs) },
  };
  for (const path of [`/api/v1/namespaces/${namespace}/events`, '/api/v1/events'])
    cluster.lists.set(path, [event]);
}

const clock = { monotonicMs: () => monotonicMs(0), wallMs: () => t0 };
const listing = { output: 'table', sortBy: 'name', allNamespaces: false, watch: false } as const;
const runLocks = () =>
  resultOf(
    (io) =>
      runLocksCommand(
        { ...listing, kubeconfig, lockwardenNamespace: ownNamespace, failOn: 'shared-identity' },
        io,
      ),
    { clock },
  );
const runStatus = (output: 'table' | 'json' = 'table') =>
  resultOf(
    (io) => runStatusCommand({ kubeconfig, namespace: ownNamespace, output, wait: false, timeout: '1s' }, io),
    {
      clock,
    },
  );

it('`locks` shows it without a watch, with the cure and the policy', async () => {
  report();
  const { exitCode, text } = await runLocks();
  expect(exitCode).toBe(3);
  await expect(text).toMatchFileSnapshot('../snapshots/locks-shared-identity.txt');
});

it('`status` names it in the first line, and keeps its exit code', async () => {
  report();
  const { exitCode, text } = await runStatus();
  expect(exitCode).toBe(0);
  expect(text).toMatch(/^.* Several processes seem to lead lease\/team\/orders\.\n/);
  expect(text).toContain(`lease/team/orders: ${evidence}`);
  expect(text).toMatch(/lockwarden locks -n team\n$/);
});

it('the page shows it with the cure and the policy', async () => {
  report({ text: '<b>twins</b>' });
  const options = {
    kubeconfig,
    lockwardenNamespace: ownNamespace,
    files: [],
    period: { fromMs: null, toMs: null, nowMs: Date.now() },
    cluster: false,
  };
  const live = await LiveLocks.start(options, {
    ...processIo(),
    clock,
    onCaveat: () => undefined,
  });
  onTestFinished(() => live.stop());
  expect(
    renderLockDetailPage(await live.content(60_000), '/lease/team/orders', new URLSearchParams()),
  ).toMatch(
    /shared-identity<\/i> &\S+twins&\S+<p>Give each process its own identity.*<pre tabindex="0">.*kind: LockPolicy/s,
  );
});

it.each([
  ['that replicas no longer update', { seenAgoMs: 61_000 }],
  ['in another namespace than the lock', { namespace: 'other' }],
])('an Event %s does not count', async (_, event) => {
  report(event);
  expect((await runLocks()).exitCode).toBe(0);
  expect((await runStatus()).text).not.toMatch(/processes seem/);
});

it('`locks` says where the rejections of a second pod are, if a policy can cause them', async () => {
  const remark = /Not checked: whether a policy rejects a second pod.*`lockwarden review --cluster`/;
  expect((await runLocks()).text).not.toMatch(remark);
  const spec = { inspectRenewals: true, rules: [{ reason: 'DuplicateIdentity', enforcement: 'Deny' }] };
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/namespaces/team/lockpolicies', [
    { metadata: { ...metadataOf('one-pod'), namespace: 'team' }, spec },
  ]);
  const { exitCode, text } = await runLocks();
  expect(exitCode).toBe(0);
  expect(text).toMatch(remark);
});

it('the text of an Event is escaped', async () => {
  report({ text: 'a\u001b[2Jb' });
  expect((await runLocks()).text).toMatch(/shared-identity: a\\\S+\[2Jb/);
});

it('`status` says if it may not read Events', async () => {
  report();
  cluster.forbidden.add('/api/v1/events');
  const { exitCode, text } = await runStatus();
  expect(exitCode).toBe(0);
  expect(text).toMatch(/^Not read .* were not checked: `eve` may not list events/m);
  expect((await runStatus('json')).text).toContain('shared identities were not checked');
});
