/** Habits that differ in what is written. */
import { listAt, objectAt } from '../../../src/general/json.ts';
import { formatMetaV1Time } from '../../../src/core/locks/recorded-time.ts';
import { annotationDialects, leaseDialects } from '../dialects.ts';
import type { Habits } from './habits.ts';

const noTimes = { acquireTime: undefined, renewTime: undefined };

export const ofRecords: Habits = {
  'a Lease is a register': async (stage) => {
    await stage.hold(stage.pod(), 'first', 'passes', { ...noTimes, leaseDurationSeconds: undefined });
    await stage.hold(stage.pod(), 'second', 'passes', {
      ...noTimes,
      leaseDurationSeconds: undefined,
      leaseTransitions: 7,
    });
    await stage.hold(stage.pod(), 'third', 'passes', noTimes);
    await stage.hold(stage.pod(), 'fourth', 'warns of UntimedRecord');
  },
  'a record has only an acquire time': async (stage) => {
    stage.leaseMs = 6_000;
    await stage.hold(stage.pod(), 'first', 'passes', { renewTime: undefined });
    await stage.hold(stage.pod(), 'second', 'rejects for PrematureTakeover');
    await stage.wait(5_000);
    await stage.hold(stage.pod(), 'second', 'passes');
  },
  'the clock of the only candidate is behind': async (stage) => {
    const late = stage.pod();
    stage.leaseMs = 8_000;
    await stage.hold(stage.pod(), 'first', 'passes');
    await stage.wait(8_000);
    await stage.hold(late, 'second', 'rejects for StaleRenewTime', { renewTime: stage.timeIn(-20_000) });
    await stage.wait(8_000);
    await stage.hold(late, 'second', 'warns of StaleRenewTime', { renewTime: stage.timeIn(-20_000) });
  },
  'a person sets back the renew time of a dead leader': async (stage) => {
    const dead = stage.pod();
    const next = stage.pod();
    // The stand-in would take this for a renewal of a Lease.
    stage.dialect = annotationDialects[0]!;
    stage.leaseMs = 6_000;
    await stage.hold(dead, dead.name, 'warns of RenewTimeSkewed', { renewTime: stage.timeIn(3_600_000) });
    await stage.wait(8_000);
    await stage.hold(stage.person('kubectl'), dead.name, 'warns of RenewTimeBackward', {
      renewTime: stage.timeIn(-30_000),
    });
    await stage.hold(next, next.name, 'passes');
  },
  'a deployment tool creates the lock without a holder': async (stage) => {
    const tool = stage.person('gitops');
    const holder = stage.pod();
    const next = stage.pod();
    const free = { ...noTimes, holderIdentity: undefined };
    await stage.applyPolicy({ candidates: { serviceAccounts: ['app'] } });
    await stage.hold(tool, '', 'passes', free);
    await stage.hold(holder, holder.name, 'passes');
    await stage.delete(tool, 'warns of the reservation');
    await stage.hold(tool, '', 'passes', free);
    await stage.hold(next, next.name, 'rejects for PrematureRecreation');
    await stage.hold(holder, holder.name, 'passes');
  },
  'a client is careless': async (stage) => {
    const pod = stage.pod();
    await stage.hold(pod, pod.name, 'passes');
    await stage.hold(pod, pod.name, 'warns of RenewTimeSkewed', { renewTime: stage.timeIn(90_000) });
    await stage.hold(pod, pod.name, 'warns of RenewTimeBackward');
    await stage.hold(pod, pod.name, 'warns of AcquireTimeChanged', {
      acquireTime: stage.timeIn(0),
      leaseDurationSeconds: 121,
    });
    await stage.release(pod, 'passes');
    await stage.hold(pod, pod.name, 'warns of TransitionsOdd', { leaseTransitions: 0 });
  },
  'the holder changes its lease': async (stage) => {
    const pod = stage.pod();
    await stage.hold(pod, pod.name, 'passes');
    stage.expectState('Enforcing');
    await stage.applyPolicy({ tolerance: '10s' });
    stage.expectState('Enforcing');
    await stage.hold(pod, pod.name, 'passes', { leaseDurationSeconds: 9 });
    stage.expectState('Nothing');
    await stage.hold(stage.pod(), 'thief', 'passes');
  },
  'a thief is faster than the watch': async (stage) => {
    const { network, service } = stage.cluster;
    const holder = stage.pod();
    const thief = stage.pod();
    service.sticky.add(stage.namespace);
    for (const watch of network.watches) if (watch.path.endsWith('v1/leases')) watch.hold(500);
    stage.betweenStepsMs = 0;
    await stage.hold(holder, holder.name, 'passes');
    stage.betweenStepsMs = 1_300;
    await stage.delete(thief, 'warns of the reservation');
    await stage.hold(thief, thief.name, 'rejects for PrematureRecreation');
  },
  'a lock carries a large document': async (stage) => {
    const pod = stage.pod();
    const document = JSON.stringify(Array.from({ length: 2_000 }, () => ({ path: `${'a,'.repeat(45)}\\` })));
    await stage.holdUnseen(pod, pod.name, { document });
    await stage.hold(stage.pod(), 'thief', 'rejects for PrematureTakeover');
    await stage.release(pod, 'passes');
  },
  'a backup is restored': async (stage) => {
    const tool = stage.pod('backup-0', 'backup');
    const longAgo = stage.timeIn(-3_600_000);
    await stage.hold(tool, 'first', 'warns of StaleRenewTime', { acquireTime: longAgo, renewTime: longAgo });
    const stamps = listAt(stage.stored, 'metadata', 'managedFields').map((each) => ({
      ...objectAt(each),
      manager: 'controller',
      time: formatMetaV1Time(Date.parse(longAgo)),
    }));
    await stage.setStamps(stage.pod(), stamps, 'rejects for EvidenceTampered');
    await stage.setStamps(tool, stamps, 'passes');
  },
  'a lock is deleted, and later its namespace': async (stage) => {
    const { etcd } = stage.cluster.api;
    const holder = stage.pod();
    const thief = stage.pod();
    await stage.hold(holder, holder.name, 'passes');
    await stage.delete(thief, 'warns of the reservation');
    // For so long that some replicas know the deletion only from the others.
    for (let count = 0; count < 8; count += 1) {
      await stage.hold(thief, count % 2 === 0 ? thief.name : holder.name, 'rejects for PrematureRecreation');
      await stage.wait(4_000);
    }
    etcd.delete(etcd.get('Namespace', '', stage.namespace)!);
    await stage.wait();
    stage.createNamespace();
    await stage.hold(thief, thief.name, 'passes');
    await stage.delete(thief, 'passes');
    await stage.hold(holder, holder.name, 'passes');
  },
  'an upgrade changes the kind of the lock': async (stage) => {
    const old = stage.pod();
    const next = stage.pod();
    stage.dialect = annotationDialects[0]!;
    await stage.hold(old, old.name, 'passes');
    await stage.hold(next, old.name, 'rejects for StrippedRecord', { leaseDurationSeconds: [] });
    stage.dialect = leaseDialects[0]!;
    await stage.hold(next, next.name, 'warns of LockOfAnotherKind');
  },
};
