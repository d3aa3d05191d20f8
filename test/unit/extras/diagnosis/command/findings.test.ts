/** `diagnose` shows the findings of `locks` for its scope. */
import { expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import type { LockProblem } from '../../../../../src/inspect/locks/finding-codes.ts';
import { podObject } from '../../diagnosis/objects.ts';
import { a, Scene } from './support/scene.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { resultOf } from '../../../../support/commands/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => (cluster = started));
const { fileOf } = temporaryFiles();

async function textOf(options: Partial<DiagnoseOptions> = {}): Promise<string> {
  const usual = { log: [], auditLog: [], allNamespaces: false, output: 'text' } as const;
  const source = { lockwardenNamespace: 'lockwarden-system', ...(!options.auditLog && { kubeconfig }) };
  return (await resultOf((io) => runDiagnoseCommand({ ...usual, ...source, ...options }, io))).text;
}

async function findingsOf(options: Partial<DiagnoseOptions> = {}): Promise<readonly string[]> {
  const { findings } = JSON.parse(await textOf({ ...options, output: 'json' })) as {
    findings: LockProblem[];
  };
  return findings.map(({ lock, code }) => `${lock} ${code}`);
}

const endless = { durationS: 2 ** 31 - 1 };

it('a finding comes before "No incident"', async () => {
  cluster.leases('team', { orders: endless, healthy: {} });
  expect(await textOf()).toMatch(
    /^1 lock has a problem\. No incident[^]*^lease\/team\/orders durations: [^]*^Next: correct the problems/m,
  );
});

it('only the locks that are asked about have findings', async () => {
  cluster.leases('team', { orders: endless, healthy: {} });
  cluster.leases('other', { billing: { ...endless, holder: 'z' } });
  expect(await findingsOf()).toEqual(['lease/team/orders durations']);
  expect(await findingsOf({ lock: 'healthy' })).toEqual([]);
  expect(await textOf({ lock: 'healthy' })).toMatch(/^No incident/);
  expect(await findingsOf({ allNamespaces: true })).toHaveLength(2);
});

it('the findings come from the list of locks that the diagnosis has read', async () => {
  cluster.leases('team', { orders: endless });
  expect(await findingsOf()).toEqual(['lease/team/orders durations']);
  expect(cluster.asked.filter((each) => each.endsWith('/namespaces/team/leases'))).toHaveLength(1);
});

it('a lock that a pod of the namespace holds elsewhere has findings', async () => {
  cluster.lists.set('/api/v1/namespaces/team/pods', [podObject(a)]);
  cluster.leases('kube-system', { app: { ...endless, holder: `${a}_1` } });
  expect(await findingsOf()).toEqual(['lease/kube-system/app durations']);
});

it('a finding is left out only if an incident says the same', async () => {
  const expired = { holder: a, renewedAgoMs: 120_000 };
  cluster.lists.set('/api/v1/namespaces/team/pods', [podObject(a)]);
  cluster.leases('team', { elected: { ...expired, acquiredAgoMs: 600_000 }, taken: expired });
  expect(await findingsOf()).toEqual(['lease/team/taken expired']);
  expect(await textOf()).toMatch(
    /^1 incident.* 1 lock has another problem\.\n[^]*NoCandidate: lease\/team\/elected/,
  );
});

it('many findings of one code push no other code out', async () => {
  const leftovers = Array.from(
    { length: 50 },
    (_, index) => [`job-${index}`, { renewedAgoMs: 60_000 + 1_000 * index }] as const,
  );
  cluster.leases('team', { ...Object.fromEntries(leftovers), orders: endless });
  cluster.runElector('team');
  expect(await textOf()).toMatch(/^51 locks have problems[^]*orders durations.*\n47 more are left out/);
  expect(await findingsOf()).toHaveLength(51);
});

it('says which findings could not be looked for', async () => {
  cluster.leases('team', { orders: {} });
  cluster.forbidden.add('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations');
  expect(await textOf()).toMatch(/findings may be missing: .*validatingwebhookconfigurations/);
});

it('a free lock that nobody is known to have held is no time without a leader', async () => {
  cluster.leases('team', { task: { holder: null, renewedAgoMs: 60_000, acquiredAgoMs: 60_000 } });
  expect(await textOf()).toMatch(/^No incident[^]*free since then/);
});

it('an abandoned lock is not called "no outage" while logs are unread', async () => {
  const other = 'other-5c9f7b6d48-ddddd';
  cluster.leases('team', { old: { holder: `${a}_1`, renewedAgoMs: 120_000, acquiredAgoMs: 600_000 } });
  cluster.lists.set('/api/v1/namespaces/team/pods', [podObject(other)]);
  cluster.lists.set('/apis/apps/v1/replicasets', []);
  cluster.forbidden.add(`/api/v1/namespaces/team/pods/${other}/log`);
  const text = await textOf();
  expect(text).toMatch(/^Abandoned locks, .* unless a pod fails.*\n +lease\/team\/old/m);
  expect(text).not.toContain('no outage');
});

it('an audit log shows two workloads that take turns', async () => {
  const other = 'other-5c9f7b6d48-ddddd';
  const { log } = new Scene('RequestResponse')
    .leads(a, [0, 20])
    .leads(other, [40, 60], { transitions: 1, account: 'team:other' })
    .leads(a, [80, 100], { transitions: 2 });
  const auditLog = [fileOf(log)];
  expect(await findingsOf({ auditLog })).toEqual(['lease/team/app two-workloads']);
  expect(await findingsOf({ auditLog, lock: 'billing' })).toEqual([]);
});

it('counts a single finding that is left out in the singular', async () => {
  const leftovers = [0, 1, 2, 3].map(
    (index) => [`job-${index}`, { renewedAgoMs: 60_000 + 1_000 * index }] as const,
  );
  cluster.leases('team', Object.fromEntries(leftovers));
  cluster.runElector('team');
  expect(await textOf()).toContain('\n1 more is left out');
});
