/** Habits that differ in who the holder is. */
import { textAt } from '../../../src/general/json.ts';
import type { Habits } from './habits.ts';
import type { Answer } from './stage.ts';

const early = 'rejects for PrematureTakeover';
const foreign = 'rejects for ForeignRelease';
const longer = { leaseDurationSeconds: 180 };

export const ofHolders: Habits = {
  'a pod keeps a lock for people': async (stage) => {
    const keeper = stage.pod();
    const next = stage.pod();
    await stage.hold(keeper, 'alice', 'passes');
    await stage.hold(keeper, 'bob', 'warns of HandedOn');
    await stage.hold(keeper, keeper.name, early);
    await stage.hold(next, 'bob', 'passes');
    await stage.hold(next, 'carol', early);
    await stage.end(keeper, 1);
    await stage.hold(next, 'bob', 'passes');
    await stage.hold(next, '10.0.0.7', early);
    await stage.hold(next, 'carol', 'warns of HandedOn');
  },
  'a process returns under a new identity': async (stage) => {
    const pod = stage.pod();
    const { random } = stage.cluster;
    await stage.hold(pod, `host_${random.uuid()}`, 'passes');
    await stage.hold(pod, `host_${random.uuid()}`, early);
    await stage.hold(pod, random.uuid(), early);
  },
  'an operator appoints a pod': async (stage) => {
    const operator = stage.pod();
    const worker = stage.pod('worker-1');
    const other = stage.pod('worker-10');
    await stage.hold(operator, 'worker-1.workers.svc', 'passes');
    await stage.hold(worker, 'worker-1.workers.svc', 'passes', longer);
    await stage.release(other, foreign);
    await stage.release(stage.cluster.random.pick([operator, worker]), 'passes');
  },
  'a candidate does not wait for a dead leader': async (stage) => {
    const first = stage.pod();
    const second = stage.pod();
    await stage.hold(first, first.name, 'passes');
    await stage.hold(first, first.name, 'passes');
    await stage.hold(second, second.name, early);
    await stage.end(first, 137);
    await stage.hold(second, second.name, 'warns of DeadHolderTakeover');
  },
  'a container restarts': async (stage) => {
    const ofProcess = stage.cluster.random.uuid();
    const value = stage.cluster.random.uuid();
    const first = stage.pod(undefined, 'app', [{ name: 'ID', value }]);
    const second = stage.pod();
    const cases = {
      [ofProcess]: 'warns of DeadHolderTakeover',
      [value]: early,
      [textAt(first.pod, 'metadata', 'uid')]: early,
    } as const;
    for (const [uuid, answer] of Object.entries<Answer>(cases)) {
      stage.name = uuid;
      await stage.hold(first, `${first.name}_${uuid}`, 'passes');
      await stage.wait(7_000);
      await stage.restart(first);
      await stage.hold(second, second.name, answer);
    }
  },
  'a leader was there before lockwarden': async (stage) => {
    const leader = stage.pod();
    const operator = stage.pod('operator-0');
    await stage.holdUnseen(leader, leader.name);
    await stage.release(stage.person('kubectl'), foreign);
    await stage.release(stage.pod(), foreign);
    await stage.release({ ...operator, manager: 'another' }, foreign);
    await stage.release(operator, 'passes');
  },
  'a step of a pipeline locks for the later ones': async (stage) => {
    const first = stage.pod('lock-bcdfg');
    const last = stage.pod('unlock-bcdfg');
    await stage.hold(first, first.name, 'passes');
    await stage.end(first, 0);
    await stage.hold(last, last.name, early);
    await stage.release(last, 'passes');
  },
  'the next pod of a StatefulSet goes on': async (stage) => {
    const old = stage.pod('db-0');
    const other = stage.pod('db-1');
    await stage.hold(old, 'db-0', 'passes');
    stage.cluster.api.etcd.delete(old.pod!);
    await stage.wait();
    const next = stage.pod('db-0');
    await stage.hold(next, 'db-0', 'passes');
    await stage.release(other, foreign);
    await stage.hold(next, 'db-0', 'passes', longer);
    await stage.hold(old, 'db-0', 'rejects for DuplicateIdentity', {
      leaseDurationSeconds: 180,
      renewTime: stage.timeIn(-30_000),
    });
    await stage.release(next, 'passes');
  },
  'a former holder goes on writing': async (stage) => {
    const first = stage.pod();
    const second = stage.pod();
    await stage.hold(first, 'east', 'passes');
    await stage.release(first, 'passes');
    await stage.hold(second, 'west', 'passes');
    await stage.release(first, foreign);
    await stage.release(stage.pod(), foreign);
    await stage.release(second, 'passes');
    await stage.hold(second, second.name, 'passes');
    await stage.hold(first, second.name, 'rejects for ForeignRenewal', { renewTime: stage.timeIn(-30_000) });
  },
  'the holder is the UID of a resource': async (stage) => {
    const first = stage.pod();
    const second = stage.pod();
    const third = stage.pod();
    const uid = stage.cluster.random.uuid();
    await stage.hold(first, uid, 'passes');
    await stage.release(second, foreign);
    await stage.end(first, 1);
    await stage.hold(second, uid, 'passes', longer);
    await stage.release(third, 'passes');
  },
  'all pods are given the same UUID': async (stage) => {
    const value = stage.cluster.random.uuid();
    const first = stage.pod(undefined, 'app', [{ name: 'CLUSTER_ID', value }]);
    await stage.applyPolicy({ deadHolder: { action: 'Release' } });
    await stage.hold(first, value, 'passes');
    await stage.hold(first, value, 'passes');
    await stage.end(first, 137);
    await stage.hold(stage.pod(), 'another', early);
    await stage.release(stage.pod(), foreign);
  },
  'the holder has a kubeconfig': async (stage) => {
    const pod = stage.pod();
    await stage.hold(stage.person('laptop'), 'laptop', 'passes');
    stage.expectState('Partial');
    await stage.hold(pod, pod.name, early);
    await stage.release(pod, 'passes');
  },
  'a person frees a lock': async (stage) => {
    const pod = stage.pod();
    const releaser = stage.person('on-call', 'lockwarden:releasers');
    await stage.hold(pod, pod.name, 'passes');
    await stage.release(stage.person('visitor'), foreign);
    await stage.hold(releaser, 'on-call', early);
    await stage.release(releaser, 'warns of ForeignRelease');
  },
  'a person frees a lock while lookups of pods are slow': async (stage) => {
    const first = stage.pod();
    const next = stage.pod();
    // Only the replica that has checked a release could suspect it.
    stage.cluster.service.sticky.add(stage.namespace);
    await stage.hold(first, first.name, 'passes');
    stage.delayLookups(4_000);
    await stage.release(stage.person('on-call', 'lockwarden:releasers'), 'warns of ForeignRelease');
    await stage.hold(next, next.name, 'passes');
  },
  'known programs take live locks': async (stage) => {
    const cases = [
      ['istio-gateway-deployment-default', 'istiod', 'warns of PrematureTakeover'],
      ['istio-operator-lock', 'istiod', early],
      ['kyverno-health', 'kyverno', 'passes'],
      ['pvc-1', 'longhorn-service-account', 'warns of HandedOn'],
      ['driver-longhorn-io', 'longhorn-service-account', early],
    ] as const;
    for (const [index, [name, account, answer]] of cases.entries()) {
      stage.name = name;
      await stage.hold(
        stage.pod(`first-${index}`, account),
        answer === early ? `host_${stage.cluster.random.uuid()}` : 'node-1',
        'passes',
      );
      await stage.hold(stage.pod(`second-${index}`, account), 'node-2', answer);
    }
  },
};
