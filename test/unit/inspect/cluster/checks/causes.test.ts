import { describe, expect, it } from 'vitest';
import { clusterProblemsOf, type ClusterProblem } from '../../../../../src/inspect/cluster/checks/causes.ts';
import type { ClusterSnapshot } from '../../../../../src/inspect/cluster/snapshot/snapshot.ts';
import { surveyLocks, type LockSurvey } from '../../../../../src/inspect/cluster/checks/survey.ts';
import { LockHistoryStore } from '../../../../../src/inspect/locks/lock-store.ts';
import { findStandInDamage } from '../../../../../src/inspect/cluster/checks/stand-in-damage.ts';
import type { ReplicaTaskFailure } from '../../../../../src/webhook/replica/tasks.ts';
import { describeGap } from '../../../../../src/features/protection/gaps.ts';
import { withFrozenViews } from '../../../../../src/webhook/heartbeat/frozen-view.ts';
import { webhookOptionsFor } from '../../../../../src/inspect/admission/webhooks.ts';
import {
  namespaceGone,
  strandedIn,
  terminating,
} from '../../../../../src/inspect/cluster/checks/lost-namespace.ts';
import { noCrds } from '../../../../../src/inspect/cluster/checks/missing-crds.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { desiredWebhookConfiguration } from '../../../../../src/webhook/registration/webhook-configuration.ts';
import { found, missing, snapshotWith } from '../../support/snapshots.ts';
import { proof } from '../../../../support/inspect/installed.ts';
import type { HealthObjects } from '../../../../../src/inspect/cluster/snapshot/own-objects.ts';

type Health = Partial<ClusterSnapshot['own']>;

function snapshotOf(own: Health, objects: Partial<HealthObjects> = {}): ClusterSnapshot {
  const healthy = snapshotWith({ locks: new LockHistoryStore() });
  return { ...healthy, own: { ...healthy.own, ...own }, objects: { ...healthy.objects, ...objects } };
}

function problemOf(kind: ClusterProblem['kind'], snapshot: ClusterSnapshot, more: Partial<LockSurvey> = {}) {
  const survey = { ...surveyLocks(snapshot, []), ...more };
  return clusterProblemsOf({ snapshot, rows: [], survey, lockedOut: [], hasCertificateFindings: false }).find(
    (each) => each.kind === kind,
  );
}

const failing = (task: ReplicaTaskFailure['task']): ReplicaTaskFailure => ({
  replica: 'a',
  task,
  reason: 'it may not',
});
const stoppedAs = (kind: NonNullable<ClusterSnapshot['own']['obstacle']>['kind']): Health => ({
  obstacle: { kind, why: 'it is so', awaited: 'a call' },
});

describe('if lockwarden is not called', () => {
  const problem = (own: Health, objects: Partial<HealthObjects> = {}) =>
    problemOf('NotCalled', snapshotOf(own, objects));

  it('a failing task is blamed only while lockwarden should run, and has pods', () => {
    const failures = [failing('WebhookConfiguration')];
    const remedies = [
      problem({ ...stoppedAs('Down'), failures }),
      problem({ ...stoppedAs('TurnedOff'), failures }),
      problem({ ...stoppedAs('Down'), failures }, { noPods: 'is scaled to zero' }),
    ];
    expect(remedies.map((each) => each?.remedy.startsWith('Remove the cause'))).toEqual([true, false, false]);
  });

  it('a pod that cannot start is blamed only while lockwarden starts, and has pods', () => {
    const podFailure = 'its image cannot be pulled';
    expect(problem(stoppedAs('Starting'), { podFailure })?.headline).toContain('cannot start');
    expect(problem(stoppedAs('TurnedOff'), { podFailure })?.headline).toContain('turned off');
    expect(problem(stoppedAs('Starting'), { podFailure, noPods: 'is scaled to zero' })?.headline).toContain(
      'scaled to zero',
    );
  });

  it('waiting is pointless only if the missing permission is what keeps the answer unknown', () => {
    const doubt = { kind: 'Denied', why: 'you may not' } as const;
    const awaited = [{ ...stoppedAs('Unread'), doubt }, stoppedAs('Unread'), { ...stoppedAs('Down'), doubt }];
    expect(awaited.map((own) => problem(own)?.awaited)).toEqual([undefined, 'a call', 'a call']);
  });
});

it('a failing task is blamed for exposed locks only if it writes the webhooks, and one lock is not sent to them', () => {
  const isBlamed = (
    causes: readonly LockSurvey['exposed'][number]['cause'][],
    ...failures: ReplicaTaskFailure[]
  ) => {
    const exposed = causes.map((cause) => ({
      cause,
      ...describeGap({ cause, ways: [], subjects: [] }),
      locks: ['lease/team/orders'],
    }));
    return problemOf('Exposed', snapshotOf({ failures }), { exposed })?.remedy.startsWith('Remove the cause');
  };
  expect(isBlamed(['NotSent', 'Exempt'], failing('StandIn'), failing('WebhookConfiguration'))).toBe(true);
  expect(isBlamed(['Exempt'], failing('WebhookConfiguration'))).toBe(false);
  expect(isBlamed(['NotSent'], failing('StandIn'))).toBe(false);
});

describe('a missing part of the stand-in', () => {
  const damage = (own: Health, objects: Partial<HealthObjects> = {}) =>
    findStandInDamage(snapshotOf({ standIn: 'Missing', ...own }, objects));

  it('is reported for an installation that runs', () =>
    expect(damage({})?.headline).toContain('was deleted'));

  it('is not reported while lockwarden is turned off, without a heartbeat, or under a frozen view', () => {
    expect(damage({ state: 'TurnedOff' })).toBeNull();
    expect(damage({}, { heartbeat: missing })).toBeNull();
    expect(damage({}, { heartbeat: found(withFrozenViews(proof(2), [null])) })).toBeNull();
  });
});

describe('another writer', () => {
  const failures = [{ ...failing('WebhookConfiguration'), cause: 'Emptied' as const }];
  const headlineIf = (own: Health) => problemOf('OtherWriter', snapshotOf({ ...own, failures }))?.headline;

  it('is not blamed while lockwarden is turned off', () =>
    expect(headlineIf(stoppedAs('TurnedOff'))).toBeUndefined());

  it('leaves some protection only while every API server calls lockwarden', () => {
    const servers = {
      count: 2,
      proven: 2,
      uncalled: [],
      clockSkewMs: { min: 60_000, max: 61_000 },
      isViewStale: false,
    };
    expect(headlineIf({})).toMatch(/^Partly protected/);
    expect(headlineIf(stoppedAs('Down'))).toMatch(/^Not protected/);
    expect(headlineIf({ servers })).toMatch(/^Not protected/);
  });
});

it('missing CRDs are reported only where lockwarden is installed', () => {
  const isReported = (state: ClusterSnapshot['own']['state']) => {
    const { context, ...rest } = snapshotOf({ state });
    const policies = { ...context.policies, unservedKinds: ['LockPolicy'] as const };
    return noCrds({ ...rest, context: { ...context, policies } }) !== null;
  };
  expect((['Running', 'NotInstalled', 'Elsewhere'] as const).map(isReported)).toEqual([true, false, false]);
});

describe('the loss of a namespace', () => {
  it('is not reported if lockwarden runs in another', () => {
    const deleting = { namespaceObject: found({ status: { phase: 'Terminating' } }) };
    const deleted = { namespaceObject: missing, remains: { owner: null } };
    const reportsIf = (state: ClusterSnapshot['own']['state']) =>
      [terminating(snapshotOf({ state }, deleting)), namespaceGone(snapshotOf({ state }, deleted))].map(
        Boolean,
      );
    expect(reportsIf('NotInstalled')).toEqual([true, true]);
    expect(reportsIf('Elsewhere')).toEqual([false, false]);
  });

  it('strands no lock if the webhooks belong to another', () => {
    const options = webhookOptionsFor(new PolicyStore('platform'), 'platform');
    const special = [{ namespaces: ['team'], renewals: 'skip', failurePolicy: 'Fail' }] as const;
    const configuration = found(
      desiredWebhookConfiguration({ ...options, leases: { ...options.leases, special } }),
    );
    const strandedBy = (namespace: string) =>
      strandedIn(snapshotOf({}, { configuration, namespace, namespaceObject: missing }).objects);
    expect(strandedBy('platform')).toContain('those in team fail closed');
    expect(strandedBy('lockwarden-system')).toBeNull();
  });
});
