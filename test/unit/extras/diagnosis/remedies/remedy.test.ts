import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { libraryWordings } from '../../../../../src/extras/diagnosis/logs/wordings.ts';
import {
  libraryWithoutDurations,
  durationOptions,
  programProfiles,
} from '../../../../../src/extras/diagnosis/remedies/programs.ts';
import { jsonValueAt, type JsonObject } from '../../../../../src/general/json.ts';
import { lockPolicyDefinition } from '../../../../../src/policy/api.ts';
import { diagnosed, klog, startMs } from '../../../../support/extras/diagnosis/diagnosis.ts';
import { expired, flags, incidentOf, outage, settingOf, stepsOf, textOf, type Case } from './support.ts';

/** Runs a command in a shell whose `kubectl` prints its input and its arguments. */
function wordsOf(command: string | null | undefined): readonly string[] {
  const kubectl = String.raw`kubectl() { [ "$1" != apply ] || printf '%s\0' "$(cat)"; printf '%s\0' "$@"; }`;
  return execFileSync('sh', ['-c', `${kubectl}\n${command ?? 'false'}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);
}

describe('the durations', () => {
  it.each<[string, Case, readonly number[], RegExp]>([
    ['an unknown length', {}, [135, 90, 1], /not known, so assume 60 s.*OpenShift/],
    [
      'a measured outage',
      { loss: expired, facts: [outage(20)] },
      [45, 30, 1],
      /away for 20 s; .* would have kept/,
    ],
    [
      'an outage that is too long',
      { loss: expired, facts: [outage(600)] },
      [135, 90, 1],
      /10m, and no useful lease/,
    ],
    [
      'failures for 80 s',
      { loss: { failing: { fromMs: startMs - 80_000, toMs: startMs } } },
      [180, 120, 1],
      /at least 80 s/,
    ],
    ['a lease that is longer already', { container: { args: flags('3m', '10s') } }, [180, 90, 1], /60 s/],
    ['a lock that cannot be released', { loss: { lock: 'configmap/team/orders' } }, [135, 90, 2], /60 s/],
    ['Kyverno, which derives them', { name: 'kyverno-cleanup-controller' }, [108, 90, 18], /60 s/],
    ['Patroni, which tries twice', { loss: { client: 'Patroni' } }, [190, 90, 10], /60 s/],
  ])('for %s', (_, known, [lease = 0, deadline = 0, retry = 0], summary) => {
    const { remedy, advice } = incidentOf(known);
    expect(remedy?.durations).toEqual({
      leaseMs: 1_000 * lease,
      renewDeadlineMs: 1_000 * deadline,
      retryPeriodMs: 1_000 * retry,
    });
    expect(advice).toMatch(summary);
  });

  const failed = (second: number, error: string) =>
    klog(second, `error retrieving resource lock team/orders: ${error}`);
  const stands = klog(0, 'attempting to acquire leader lease team/orders...');
  const gaveUp = klog(9, 'failed to renew lease team/orders: timed out');
  it.each([
    [true, 'a timeout', [failed(8, 'context deadline exceeded'), gaveUp]],
    [true, 'a part of a log with only timeouts', [failed(1, 'i/o timeout'), failed(6, 'i/o timeout')]],
    [
      false,
      'a candidate that never got through',
      [stands, failed(1, 'i/o timeout'), failed(6, 'i/o timeout')],
    ],
    [false, 'a missing permission', [failed(8, 'leases is forbidden: User "a" cannot get'), gaveUp]],
    [false, 'Spring, which has none', [klog(0, 'Leadership has been revoked')]],
  ])('are offered (%s) after %s', (isOffered, _, lines) => {
    expect(diagnosed([lines]).incidents.map(({ remedy }) => remedy?.durations != null)).toEqual([isOffered]);
  });
});

describe('the settings', () => {
  const path = '/spec/template/spec/containers/0';
  it.each<[string, Case, readonly (readonly [string, string, string])[]]>([
    [
      'flags, in their own units and places',
      {
        container: {
          command: ['/m', '-lease-duration', '15'],
          args: ['--renew-deadline-ms=10000', '--retry-period=2s', '--sync-retry-period=9s'],
        },
      },
      [
        ['replace', 'args/0', '--renew-deadline-ms=90000'],
        ['replace', 'args/1', '--retry-period=1s'],
        ['replace', 'command/2', '135'],
      ],
    ],
    [
      'flags in a script',
      {
        container: {
          command: ['sh', '-c', `exec m --leader-lease-duration "15s" --leader-renew-deadline='10s' -v`],
        },
      },
      [['replace', 'command/2', `exec m --leader-lease-duration "135s" --leader-renew-deadline='90s' -v`]],
    ],
    [
      'the missing flags of a known program',
      { name: 'cert-manager-controller', container: { args: ['--leader-election-retry-period=15s'] } },
      [
        ['replace', 'args/0', '--leader-election-retry-period=1s'],
        ['add', 'args/-', '--leader-election-lease-duration=135s'],
        ['add', 'args/-', '--leader-election-renew-deadline=90s'],
      ],
    ],
  ])('get a patch for %s', (_, known, changes) => {
    const words = wordsOf(settingOf(known)?.command);
    expect(words.slice(0, -1)).toEqual(['-n', 'team', 'patch', 'deployment/orders', '--type=json', '-p']);
    expect(JSON.parse(words.at(-1) ?? '')).toEqual(
      changes.map(([op, place, value]) => ({ op, path: `${path}/${place}`, value })),
    );
  });

  it('get a command for variables', () => {
    const env = [
      { name: 'LEADER_LEASE_DURATION', value: '15' },
      { name: 'LEADER_RENEW_DEADLINE', value: '10' },
    ];
    const step = settingOf({ container: { env } });
    expect(step?.command).toBe(
      'kubectl -n team set env deployment/orders -c main LEADER_LEASE_DURATION=135 LEADER_RENEW_DEADLINE=90',
    );
    expect(step?.text).toContain('does not set the retry period');
  });

  it.each<[string, Case, RegExp]>([
    [
      'an unknown program without flags',
      { container: { args: ['--leader-elect'] } },
      /--help.*LeaseDuration, RenewDeadline/,
    ],
    [
      'only one of the flags',
      { container: { args: ['--leader-elect-lease-duration=15s'] } },
      /sets only --leader-elect-lease-duration/,
    ],
    [
      'the flags of another lease',
      { container: { args: ['--node-lease-duration=40s', '--vault-renew-deadline=9s'] } },
      /--help/,
    ],
    [
      'a known program in a shell',
      { name: 'cert-manager-controller', container: { command: ['sh', '-c', 'exec m --v=2'] } },
      /--leader-election-lease-duration=135s/,
    ],
    [
      'a program with a configuration',
      { loss: { client: 'Patroni' }, container: {} },
      /retry_timeout=90.*patronictl/,
    ],
    [
      'a program without settings, but with a standby',
      { name: 'aws-load-balancer-controller-leader', container: {}, spec: { replicas: 2 } },
      /has a standby already\.$/,
    ],
    [
      'a program without settings',
      { name: 'karpenter-leader-election' },
      /No flag of Karpenter.*a second replica/,
    ],
    ['another library', { loss: { client: 'the Python client' } }, /lease_duration, renew_deadline/],
  ])('are named without a command for %s', (_, known, text) => {
    expect(settingOf(known)).toEqual({ text: expect.stringMatching(text) as string, command: null });
  });

  it('belong to clients that exist', () => {
    const used = [
      ...programProfiles.flatMap(({ client }) => client ?? []),
      ...Object.keys(durationOptions),
      libraryWithoutDurations,
    ];
    expect(libraryWordings.map(({ name }) => name)).toEqual(expect.arrayContaining(used));
  });
});

describe('the policy', () => {
  const policyOf = (known: Case): JsonObject => {
    const words = wordsOf(stepsOf(known).find(({ command }) => command?.includes('apply'))?.command);
    expect(words).toContain('--serviceaccount=guard:lockwarden');
    return JSON.parse(words.at(-4) ?? '') as JsonObject;
  };

  it('names the lock and the container, with its price and its limits', () => {
    const policy = policyOf({ container: {} });
    expect(policy).toMatchObject({ kind: 'LockPolicy', metadata: { namespace: 'team' } });
    expect(lockPolicyDefinition.spec.parse(policy['spec'])).toEqual({
      match: { kinds: ['Lease'], names: ['orders'] },
      deadHolder: { action: 'Release', container: 'main' },
    });
    expect(textOf({ container: {}, lease: {} })).toMatch(
      /up to 135 s.*frozen leader or a lost node.*\nDo not use.*within about 5 s/,
    );
  });

  it('names a namespace that is excluded by default', () => {
    expect(policyOf({ loss: { lock: 'lease/kube-system/orders' } })).toMatchObject({
      kind: 'ClusterLockPolicy',
      spec: { match: { namespaces: ['kube-system'] } },
    });
  });

  it('names the container with the flags among several, and guesses none', () => {
    const containerOf = (container: JsonObject) =>
      jsonValueAt(policyOf({ container, spec: { template: {} } }), 'spec', 'deadHolder', 'container');
    expect([{ args: ['--leader-elect'] }, {}].map(containerOf)).toEqual(['main', 'CONTAINER']);
  });

  it.each(['cilium-operator-resource-lock', 'ebs-csi-aws-com'])(
    'is left out where it gains nothing or is unsafe: %s',
    (name) => {
      expect(stepsOf({ name }).map(({ command }) => command)).toEqual([null, null]);
    },
  );

  it('runs nothing from a log', () => {
    const name = `a'; echo "$(echo b)`;
    expect(policyOf({ name })).toMatchObject({ spec: { match: { names: [name] } } });
  });

  it.each(['endpoints/team/orders', 'lease/kube-system/kube-scheduler'])('is not offered for %s', (lock) => {
    expect(stepsOf({ loss: { lock } })[0]).toEqual({
      text: expect.stringContaining('up to 135 s; lockwarden releases') as string,
      command: null,
    });
  });
});

describe('the pod', () => {
  const recreate = { strategy: { type: 'Recreate' } };
  it.each<[Case, RegExp, boolean]>([
    [{ container: { args: ['--leader-elect'] }, spec: recreate }, /election off|=false/, false],
    [{ container: { resources: { limits: { cpu: '100m' } } } }, /CPU limit of 100m/, true],
    [{ container: { resources: { limits: { cpu: '1' } } } }, /CPU limit/, false],
    [{ container: { livenessProbe: {} } }, /liveness probe gives up after 30 s.*wait 135 s.*to 17/, true],
    [
      { container: { livenessProbe: {}, startupProbe: { failureThreshold: 30 } } },
      /kills each candidate/,
      false,
    ],
    [{ container: { livenessProbe: {} } }, /If the liveness probe depends on the API server.*30 s/, true],
    [
      { name: 'cilium-operator-resource-lock', container: { livenessProbe: {} } },
      /probe asks the API server/,
      true,
    ],
    [{ container: { livenessProbe: { tcpSocket: {} } } }, /API server/, false],
    [{ container: { livenessProbe: { failureThreshold: 17 } } }, /probe/, false],
  ])('%j has %s: %s', (known, hint, isGiven) => expect(hint.test(textOf(known))).toBe(isGiven));

  it('gets a longer probe if that kills each candidate', () => {
    const loss = { ...expired, leaseMs: 60_000, vacantMs: startMs + 600_000 };
    const facts = [
      {
        kind: 'probeKill',
        pod: 'team/a',
        atMs: startMs,
        message: 'Container main failed liveness probe',
      } as const,
    ];
    const [step] = stepsOf({
      loss,
      facts,
      container: { livenessProbe: { periodSeconds: 1, failureThreshold: 6, initialDelaySeconds: 20 } },
    });
    expect(step?.text).toMatch(/after 26 s.*wait 60 s.*kills each candidate/);
    expect(step?.command).toContain('/livenessProbe/failureThreshold","value":70');
  });
});
