import { describe, expect, it } from 'vitest';
import { emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { CandidateLogReader } from '../../../../../src/extras/diagnosis/logs/candidate-log.ts';
import {
  identifyKnownProgram,
  programProfiles,
} from '../../../../../src/extras/diagnosis/remedies/programs.ts';
import { diagnosed, klog, startMs } from '../../../../support/extras/diagnosis/diagnosis.ts';
import {
  commandsOf,
  ended,
  expired,
  flags,
  incidentOf,
  outage,
  settingOf,
  textOf,
  uuid,
  type Case,
} from './support.ts';

const container = { args: flags('15s', '10s') };
const kyverno = (tag: string): Case => ({ name: 'kyverno', container: { image: `kyverno/kyverno:${tag}` } });
const goesOn = (holder: string) => ({ holder, next: { holder, atMs: startMs + 60_000 } });

it.each<[Case, RegExp]>([
  [{ name: 'plndr-cp-lock' }, /holds an address/],
  [{ name: 'kubevip-shop' }, /holds an address/],
  [{ container: { image: 'kube-vip/kube-vip:v1' } }, /holds an address/],
  [{ name: 'cilium-l2announce-team-shop' }, /holds an address/],
  [kyverno('v1.18.2'), /webhook configurations empty/],
  [{ name: 'kyverno' }, /webhook configurations empty/],
  [{ name: 'ingress-nginx-leader' }, /stands again/],
  [{ name: 'istio-status-leader' }, /stands again/],
  [{ container, loss: { hasStoodAgain: true } }, /stands again/],
  [{ container, loss: goesOn(`a_${uuid}`) }, /stands again/],
  [
    { loss: goesOn('a'), facts: [{ kind: 'running', pod: 'team/a', fromMs: 0, toMs: startMs + 90_000 }] },
    /stands again/,
  ],
  [{ storedLeaseMs: 180_000 }, /lease is 180 s.*if the renew deadline is about 120 s/],
  [{ loss: { lock: 'lease/openshift-dns/orders' } }, /lease is 137 s/],
  [{ container: { args: flags('2m17s', '107s') } }, /deadline is 107 s/],
  [
    { loss: expired, facts: [outage(31)], container: { args: flags('90s', '80s') } },
    /if the program retries until that deadline/,
  ],
])('leaves the durations of %j', (known, why) => {
  const { remedy } = incidentOf(known);
  expect(remedy?.durations).toBeNull();
  expect(remedy?.summary).toMatch(why);
  expect(settingOf(known)).toBeUndefined();
});

it.each<[string, Case]>([
  ['a repaired Kyverno', kyverno('v1.19.0')],
  ['an old Kyverno after a short outage', { ...kyverno('v1.18.2'), loss: expired, facts: [outage(20)] }],
  ['an identity that outlives its process', { loss: goesOn('a') }],
  ['a process that stood again, and then ended', { loss: { hasStoodAgain: true }, facts: [ended(1)] }],
  ['Patroni, which demotes its database', { loss: { hasStoodAgain: true, client: 'Patroni' } }],
  [
    'a long lease with the default deadline',
    { name: 'cluster-autoscaler', container: { args: ['--leader-elect-lease-duration=180s'] } },
  ],
  [
    'a long lease whose leader gave up early',
    { loss: { ...expired, leaseMs: 180_000, gaveUpMs: startMs + 12_000 } },
  ],
])('lengthens them for %s', (_, known) => expect(incidentOf(known).remedy?.durations).toBeTruthy());

const stands = 'attempting to acquire leader lease team/orders...';
it.each([
  [true, [klog(9.01, stands)]],
  [false, [klog(11, stands)]],
  [false, [klog(9.001, 'leader election lost'), klog(9.2, stands)]],
])('sees (%s) in a file that the same process stands again: %j', (isSeen, lines) => {
  const [first] = diagnosed([[klog(9, 'failed to renew lease team/orders: timed out'), ...lines]]).incidents;
  expect(first?.advice.includes('stands again')).toBe(isSeen);
});

it.each<[string, Case]>([
  ['DaemonSet', { podOwner: 'DaemonSet' }],
  ['static pod', { podOwner: 'Node' }],
  ['host’s network', { podSpec: { hostNetwork: true } }],
  ['name of its node', { loss: { holder: 'node-1' } }],
  ['name of its node', { lease: { holder: 'node-1_x' } }],
])('warns first, and prints no patch, for the sign: %s', (sign, change) => {
  const known = { container, ...change };
  expect(incidentOf(known).remedy?.summary).toMatch(new RegExp(`^[^.]*${sign}.*address or a volume`));
  expect(commandsOf(known)).not.toContain('patch');
});

it('sees in one run of a container that it stands again after a pause', () => {
  const evidence = emptyEvidence();
  const log = new CandidateLogReader(evidence, { file: null, pod: 'team/a', nowMs: startMs + 60_000 });
  log.read(klog(9, 'failed to renew lease team/orders: timed out'));
  log.read(klog(19, stands));
  log.end();
  expect(diagnosed([], evidence).incidents[0]?.advice).toContain('stands again');
});

it('names the ConfigMap that Tekton reads', () => {
  const env = [{ name: 'CONFIG_LEADERELECTION_NAME', value: 'config-leader-election-controller' }];
  expect(textOf({ name: 'taskrun.00-of-01', container: { env } })).toContain(
    'ConfigMap config-leader-election-controller.',
  );
});

describe('a remedy that was applied', () => {
  const cases: readonly Case[] = [
    ...`orders kube-scheduler kubeadm-bootstrap-manager-leader-election-capi cluster-autoscaler argo-rollouts-controller-lock-blue
      external-secrets-controller cert-manager-controller source-controller-leader-election-1f2e ebs-csi-aws-com
      cilium-operator-resource-lock operator.keda.sh http-add-on.keda.sh workflow-controller-blue strimzi-cluster-operator
      db9c8771.cnpg.io kyverno kyverno-cleanup-controller`
      .split(/\s+/)
      .map((name) => ({ name })),
    { loss: { client: 'Patroni' } },
  ];
  const faults: readonly Case[] = [
    { loss: { leaseMs: 15_000 } },
    ...[16, 20, 33, 47, 60, 61, 89, 120, 600].map((seconds) => ({ loss: expired, facts: [outage(seconds)] })),
  ];
  const image = 'program:v2.0';
  const metadata = { labels: { 'app.kubernetes.io/managed-by': 'Helm' } };

  /** The container with the settings that the text of the remedy gives. */
  function followed(known: Case): Case {
    const words =
      settingOf(known)
        ?.text.split('. ')[0]
        ?.split(/,? /)
        .filter((each) => each.includes('=')) ?? [];
    const env = words
      .filter((each) => !each.startsWith('-'))
      .map((each) => ({ name: each.split('=')[0], value: each.split('=')[1] }));
    return { container: { image, args: words.filter((each) => each.startsWith('-')), env } };
  }

  it('is tried for each program that can get settings', () => {
    const tried = cases.map(({ name = 'orders', loss }) =>
      identifyKnownProgram(`lease/team/${name}`, loss?.client, ''),
    );
    const advised = programProfiles.filter(
      ({ settings, shrugsOffLoss, harm }) =>
        Object.keys(settings).length > 0 && shrugsOffLoss !== true && harm?.overMs !== 0,
    );
    expect(advised.filter((each) => !tried.includes(each))).toEqual([]);
  });

  it.each(cases)('is not advised again, and does not grow: %j', (program) => {
    for (const fault of faults) {
      const loss = { ...program.loss, ...fault.loss };
      const before = { ...program, ...fault, loss, metadata, lease: {}, container: { image, ...container } };
      const { leaseMs = 0, renewDeadlineMs = 0 } = incidentOf(before).remedy?.durations ?? {};
      expect(leaseMs).toBeGreaterThan(15_000);
      const deadHolder = { action: 'Release', container: 'main' };
      const rolling = { ...before, ...followed(before), deadHolder, loss: { ...loss, pod: 'team/old' } };
      const done = { ...rolling, storedLeaseMs: leaseMs };
      const afterwards: Readonly<Record<string, Case>> = {
        rolling,
        done,
        'set in a file': { ...done, container: { image } },
        'the outage is forgotten': { ...done, facts: [] },
        'the old lease is forgotten': { ...done, loss: { ...done.loss, leaseMs } },
        'the same fault again': { ...done, loss: { ...loss, leaseMs } },
        ...(renewDeadlineMs >= 90_000 && {
          'a longer fault': { ...done, loss: { ...loss, leaseMs }, facts: [outage(119)] },
        }),
      };
      for (const [when, known] of Object.entries(afterwards))
        expect(incidentOf(known).remedy, `${when}, ${leaseMs} ms`).toMatchObject({
          durations: null,
          steps: [],
        });
    }
  });
});
