/** Habits of those who write policies. */
import { lockoutsConfigMapName } from '../../../src/webhook/replica/names.ts';
import { jsonValueAt, listAt, textAt } from '../../../src/general/json.ts';
import { readingOf } from '../dialects.ts';
import { ownNamespace } from '../replica.ts';
import type { Habits } from './habits.ts';
import { Stage } from './stage.ts';

function conditionOf({ cluster, namespace }: Stage, type: string): string {
  const conditions = listAt(cluster.api.etcd.get('LockPolicy', namespace, 'rules'), 'status', 'conditions');
  return textAt(
    conditions.find((each) => textAt(each, 'type') === type),
    'status',
  );
}

export const ofPolicies: Habits = {
  'a policy limits the candidates': async (stage) => {
    const pod = stage.pod();
    const stranger = stage.pod('job-bcdfg', 'other');
    await stage.applyPolicy({
      candidates: { serviceAccounts: ['app'], holder: 'PodNamePrefix' },
      leaseDuration: { min: '10s', max: '2m' },
      conditions: [{ name: 'no-tests', expression: "!after.holder.endsWith('_test')" }],
    });
    await stage.hold(stranger, stranger.name, 'rejects for CandidateNotAllowed');
    // A lockout is published once it is two seconds old.
    await stage.wait(3_000);
    const lockouts = JSON.stringify(
      stage.cluster.api.etcd.get('ConfigMap', ownNamespace, lockoutsConfigMapName),
    );
    stage.expect('the lockout is published', lockouts.includes(`lease/${stage.namespace}/work`), true);
    await stage.hold(pod, `${pod.name}0`, 'rejects for HolderMismatch');
    await stage.hold(pod, `${pod.name}_test`, 'rejects for ConditionNotMet');
    await stage.hold(pod, pod.name, 'rejects for LeaseDurationOutOfBounds', { leaseDurationSeconds: 9 });
    await stage.hold(pod, `${pod.name}_1`, 'passes');
    await stage.hold(pod, `${pod.name}_1`, 'rejects for LeaseDurationOutOfBounds', {
      leaseDurationSeconds: 121,
    });
    await stage.release(pod, 'passes');
    await stage.applyPolicy(null);
    await stage.hold(stranger, stranger.name, 'passes');
  },
  'a policy would lock the holder out': async (stage) => {
    const pod = stage.pod();
    await stage.hold(pod, pod.name, 'passes');
    for (const [account, status] of [
      ['other', 'True'],
      ['app', 'False'],
    ] as const) {
      stage.cluster.api.store({
        kind: 'ServiceAccount',
        metadata: { namespace: stage.namespace, name: account },
      });
      await stage.applyPolicy({ candidates: { serviceAccounts: [account] } });
      await stage.expectSoon('LocksOut', () => conditionOf(stage, 'LocksOut'), status);
    }
  },
  'a policy exempts one of the candidates': async (stage) => {
    const pod = stage.pod();
    const backup = stage.pod('backup-0', 'backup');
    await stage.applyPolicy({
      candidates: { serviceAccounts: stage.cluster.random.shuffled(['app', 'backup', 'batch']) },
      exempt: { users: [`system:serviceaccount:${stage.namespace}:backup`] },
    });
    await stage.hold(pod, pod.name, 'passes');
    stage.expectState('WarningOnly');
    await stage.hold(backup, backup.name, 'warns of PrematureTakeover');
  },
  'name patterns cross': async (stage) => {
    const { random } = stage.cluster;
    const milder = random.pick([
      { exempt: { groups: ['on-call'] } },
      { exempt: { users: ['admin'] } },
      { tolerance: '5s' },
    ]);
    await stage.applyPolicy({ match: { names: ['wor*'] }, tolerance: '1s', exempt: { users: ['root'] } });
    await stage.applyPolicy({ match: { names: ['*s'] }, ...milder }, 'plurals');
    await stage.hold(stage.pod(), 'first', 'passes');
    // The narrower policy replaces the milder values, also for `works`. Then it inherits them.
    await stage.expectSoon('StandIn', () => conditionOf(stage, 'StandIn'), 'True');
    await stage.applyPolicy({ match: { names: ['wor*'] }, enforcement: 'Deny' });
    await stage.expectSoon('StandIn', () => conditionOf(stage, 'StandIn'), 'False');
  },
  'a policy is strict': async (stage) => {
    const first = stage.pod();
    const second = stage.pod();
    await stage.applyPolicy({ profile: 'Strict' });
    await stage.hold(first, first.name, 'passes');
    await stage.hold(first, first.name, 'passes');
    await stage.end(first, 137);
    await stage.hold(second, second.name, 'rejects for PrematureTakeover');
    await stage.release(second, 'passes');
    await stage.hold(second, second.name, 'rejects for TransitionsOdd', { leaseTransitions: 0 });
  },
  'a policy is made invalid': async (stage) => {
    const observed = () =>
      jsonValueAt(
        stage.cluster.api.etcd.get('LockPolicy', stage.namespace, 'rules'),
        'status',
        'observedGeneration',
      );
    for (const [index, enforcement] of ['Deny', 'Warn'].entries()) {
      await stage.applyPolicy({ enforcement });
      await stage.expectSoon('the observed generation', observed, index + 1);
    }
    await stage.hold(stage.pod(), 'first', 'passes');
    await stage.applyPolicy({ conditions: [{ name: 'broken', expression: '(' }] });
    // For so long that some replicas know the last valid version only from the status.
    for (let count = 0; count < 6; count += 1) {
      await stage.hold(stage.pod(), `holder-${count}`, 'warns of PrematureTakeover');
      await stage.wait(4_000);
    }
    stage.expect('Ready', conditionOf(stage, 'Ready'), 'False');
  },
  'a namespace has policies for several names': async (stage) => {
    const exempt = { users: [`system:serviceaccount:${stage.namespace}:app`] };
    const rest = stage.cluster.random.pick(['Deny', 'Warn']);
    await stage.applyPolicy({ enforcement: rest });
    await stage.applyPolicy(
      { match: { names: ['db-*'], excludeNames: ['db-test'] }, enforcement: 'Deny' },
      'databases',
    );
    await stage.applyPolicy({ match: { names: ['db-cache-*'] }, exempt }, 'caches');
    await stage.applyPolicy({ match: { names: ['db-cache-main'] }, exempt: { users: ['admin'] } }, 'main');
    await stage.applyPolicy({ match: { names: ['batch.v1'] }, enforcement: 'Warn' }, 'batch');
    const rejected = { 'db-1': true, 'db-cache-1': false, 'db-cache-main': true, 'batch.v1': false };
    const others = ['db-test', 'batch-v1', 'web'].map((name) => [name, rest === 'Deny'] as const);
    for (const [name, isRejected] of [...Object.entries(rejected), ...others]) {
      stage.name = name;
      await stage.hold(stage.pod(), 'first', 'passes');
      await stage.hold(stage.pod(), 'second', `${isRejected ? 'rejects for' : 'warns of'} PrematureTakeover`);
    }
  },
  'many namespaces only warn': async (stage) => {
    const { api } = stage.cluster;
    // More than the stand-in's binding can leave out by name.
    const namespaces = [...Array.from({ length: 50 }, (_, index) => `crowd-${index}`), stage.namespace];
    for (const name of namespaces.slice(0, -1)) api.store({ kind: 'Namespace', metadata: { name } });
    api.store({
      kind: 'ClusterLockPolicy',
      metadata: { name: stage.namespace },
      spec: { match: { namespaces }, enforcement: 'Warn' },
    });
    await stage.wait(5_000);
    await stage.hold(stage.pod(), 'first', 'passes');
    await stage.hold(stage.pod(), 'second', 'warns of PrematureTakeover');
  },
  'a namespace has more policies than it may': async (stage) => {
    const { api } = stage.cluster;
    // Together they have the 512 names that a namespace may have.
    for (let index = 0; index < 8; index += 1) {
      const names = Array.from({ length: 64 }, (_, each) => `old-${index}-${each}`);
      api.store({
        kind: 'LockPolicy',
        metadata: { namespace: stage.namespace, name: `old-${index}` },
        spec: { match: { names } },
      });
    }
    await stage.wait();
    await stage.applyPolicy({ match: { names: ['work'] }, enforcement: 'Warn' });
    await stage.hold(stage.pod(), 'first', 'passes');
    await stage.hold(stage.pod(), 'second', 'rejects for PrematureTakeover');
    await stage.applyPolicy(null, 'old-0');
    await stage.hold(stage.pod(), 'second', 'warns of PrematureTakeover');
  },
  'a policy names the Leases of nodes': async ({ cluster }) => {
    const stage = new Stage(cluster, 'kube-node-lease', 'a policy names the Leases of nodes');
    await stage.hold(stage.pod(), 'first', 'passes');
    await stage.hold(stage.pod(), 'second', 'passes');
    const spec = { match: { namespaces: [stage.namespace] } };
    cluster.api.store({ kind: 'ClusterLockPolicy', metadata: { name: stage.namespace }, spec });
    // The leader must add the namespace to the webhook configuration.
    await stage.wait(25_000);
    await stage.hold(stage.pod(), 'third', 'rejects for PrematureTakeover');
  },
  'a label selects a namespace': async (stage) => {
    const { namespace } = stage;
    const spec = { match: { namespaceSelector: { matchLabels: { trial: namespace } } }, enforcement: 'Warn' };
    stage.cluster.api.store({ kind: 'ClusterLockPolicy', metadata: { name: namespace }, spec });
    await stage.hold(stage.pod(), 'first', 'passes');
    await stage.hold(stage.pod(), 'second', 'rejects for PrematureTakeover');
    stage.createNamespace({ trial: namespace });
    await stage.wait();
    await stage.hold(stage.pod(), 'second', 'warns of PrematureTakeover');
  },
  'somebody shares the user name of lockwarden': async (stage) => {
    const pod = stage.pod();
    const namesake = stage.person(`system:serviceaccount:${ownNamespace}:lockwarden`);
    await stage.hold(pod, pod.name, 'passes');
    await stage.release(namesake, 'rejects for ForeignRelease');
  },
  'a holder whose clock is behind also writes metadata': async (stage) => {
    const pod = stage.pod();
    await stage.applyPolicy({});
    await stage.holdUnseen(pod, pod.name, { team: 'a' });
    await stage.hold(pod, pod.name, 'warns of RenewTimeSkewed', { renewTime: stage.timeIn(-900_000) });
    await stage.expectSoon('StandIn', () => conditionOf(stage, 'StandIn'), 'False');
  },
  'long leases are released early': async (stage) => {
    await stage.applyPolicy({ deadHolder: { action: 'Release' } });
    const cases = [
      { name: 'crashed', exitCode: 137, isShared: false, isReleased: true },
      { name: 'completed', exitCode: 0, isShared: false, isReleased: false },
      { name: 'shared', exitCode: 137, isShared: true, isReleased: false },
    ];
    for (const { name, exitCode, isShared, isReleased } of cases) {
      const pod = stage.pod();
      stage.name = name;
      await stage.hold(pod, isShared ? 'the-controller' : pod.name, 'passes');
      await stage.end(pod, exitCode);
      await stage.wait(5_000);
      // A new replica may list a lock before its policy, and then follows it only from the next renewal on.
      const isFollowed = stage.cluster.replicas.every(({ process }) => process.isInReachFor(12_000));
      if (isFollowed)
        stage.expect(`the lock ${name} is released`, readingOf(stage.stored).holder === '', isReleased);
    }
  },
};
