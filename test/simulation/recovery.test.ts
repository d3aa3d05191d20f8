/** lockwarden recovers from each loss by itself, in the times that docs/operations.md gives. */
import { describe, expect, test } from 'vitest';
import { encodeCaSecretData } from '../../src/certificates/authority-state.ts';
import { loadAuthority } from '../../src/certificates/authority.ts';
import { carryOutStep } from '../../src/certificates/carry-out.ts';
import { issueLeafPem } from '../../src/certificates/leaf.ts';
import { defaultLifetimes } from '../../src/certificates/lifetimes.ts';
import { caSecretName, fencingTokenOf, rotateAnnotation } from '../../src/certificates/secret-store.ts';
import { objectAt, textAt } from '../../src/general/json.ts';
import { mergePatch } from '../../src/core/locks/merge-patch.ts';
import { replicasConfigMapName } from '../../src/webhook/replica/presence.ts';
import { readingOf } from './dialects.ts';
import { crash, cutOff, inject, pause } from './faults.ts';
import { webhookHost } from './replica.ts';
import { play, type Scenario } from './scenario.ts';

const hourMs = 3_600_000;
/** The dwell of 10 s, the 20 s until the old CA is retired, and some seconds for the steps. */
const rotationMs = 40_000;
const electionMs = 19_000;

function rotate({ cluster, secret, now }: Scenario, what: 'leaf' | 'authority'): string {
  const token = `at-${Math.round(now)}`;
  cluster.api.store(
    mergePatch(secret, { metadata: { annotations: { [rotateAnnotation]: `${what}:${token}` } } }),
  );
  return token;
}

async function rotateFully(scenario: Scenario, what: 'leaf' | 'authority'): Promise<void> {
  const token = rotate(scenario, what);
  await scenario.within(rotationMs, 'the rotation begins', () => scenario.authority?.rotatedFor === token);
  await scenario.untilAllIsWell(rotationMs);
}

/** Begins a rotation, and returns right after one of its steps. */
async function rotateUntil(scenario: Scenario, step: string): Promise<string> {
  const { now } = scenario;
  const token = rotate(scenario, 'authority');
  const isDone = (): boolean =>
    scenario.logged('authority step', now).some(({ fields }) => fields['step'] === step);
  // The next step may follow within milliseconds.
  await scenario.within(rotationMs, step, isDone, 1);
  return token;
}

const electionOf = (scenario: Scenario) => readingOf(scenario.own('Lease', 'lockwarden'));

describe('the Secret', () => {
  type Texts = Readonly<Record<string, string | null>>;
  /** Returns the keys to change; null deletes the Secret. */
  type Loss = (text: (key: string) => string, nowMs: number) => Promise<Texts> | Texts | null;

  const leafValid = async (
    text: (key: string) => string,
    notBeforeMs: number,
    notAfterMs: number,
  ): Promise<Texts> => {
    const issuer = await loadAuthority(text('ca.crt'), text('ca.key'));
    const { certPem, keyPem } = await issueLeafPem(issuer, [webhookHost], { notBeforeMs, notAfterMs });
    return { 'tls.crt': certPem, 'tls.key': keyPem };
  };
  const ofAnotherCluster: Loss = async (_, nowMs) => {
    const action = { writes: 'secret', kind: 'create', why: '', serveAtOnce: true, token: null } as const;
    const terms = { nowMs, hosts: [webhookHost], lifetimes: defaultLifetimes, cluster: 'another' };
    const data = Object.entries(encodeCaSecretData(await carryOutStep(action, null, terms)));
    return Object.fromEntries(data.map(([key, value]) => [key, atob(value)]));
  };
  const confirmedLater: Loss = (text, nowMs) => ({
    'state.json': JSON.stringify({
      ...objectAt(JSON.parse(text('state.json'))),
      confirmed: new Date(nowMs + hourMs),
    }),
  });
  const garbage: Loss = () => ({ 'state.json': '{"version":' });

  const losses: readonly (readonly [string, RegExp, Loss, string?])[] = [
    ['is deleted', /there is no authority yet/, () => null],
    ['is deleted in a rotation', /there is no authority yet/, () => null, 'prepare'],
    ['has garbage for its times', /`state\.json` is cut short or is not JSON/, garbage],
    [
      'has garbage for its times in a rotation',
      /`state\.json` is cut short or is not JSON/,
      garbage,
      'switch',
    ],
    [
      'has a certificate that is cut short',
      /`tls\.crt` is cut short/,
      (text) => ({ 'tls.crt': text('tls.crt').slice(0, 200) }),
    ],
    ['has lost the key of its CA', /`ca\.key` is missing/, () => ({ 'ca.key': null })],
    ['has a wrong key', /`tls\.key` is not the key of `tls\.crt`/, (text) => ({ 'tls.key': text('ca.key') })],
    ['was confirmed in the future', /says `confirmed` of .*, which is in the future/, confirmedLater],
    [
      'has a leaf from the future',
      /`tls\.crt` is valid only from/,
      (text, nowMs) => leafValid(text, nowMs + hourMs, nowMs + 2 * hourMs),
    ],
    [
      'has a leaf that has expired',
      /the leaf has expired/,
      (text, nowMs) => leafValid(text, nowMs - hourMs, nowMs - 60_000),
    ],
    ['is that of another cluster', /another cluster/, ofAnotherCluster],
  ];

  test.for(losses)('%s: it is repaired, and no call fails', ([, reason, lose, step]) =>
    play(async (scenario) => {
      const { api, scheduler } = scenario.cluster;
      if (step !== undefined) await rotateUntil(scenario, step);
      const { secret, now } = scenario;
      const leaf = scenario.authority?.leaf?.certificate.fingerprint;
      const losing = Promise.resolve(lose((key) => atob(textAt(secret, 'data', key)), api.nowMs()));
      scheduler.hold(losing);
      const texts = await losing;
      if (texts === null) api.etcd.delete(secret);
      else {
        const data = Object.entries(texts).map(([key, text]) => [key, text && btoa(text)] as const);
        api.store(mergePatch(secret, { data: Object.fromEntries(data) }));
      }

      await scenario.untilAllIsWell(rotationMs);
      expect(scenario.authority?.leaf?.certificate.fingerprint).not.toBe(leaf);
      const reasons = scenario.logged('authority step', now).map(({ fields }) => textAt(fields, 'reason'));
      expect(reasons.filter((each) => reason.test(each))).toHaveLength(1);
      expect(scenario.logged('canary not proven')).toEqual([]);
    }),
  );

  test.for([['Secret'], ['Secret', 'ConfigMap']])(
    'is deleted while a replica is cut off: its certificate is trusted when it returns (%j)',
    (kinds) =>
      play(
        async (scenario) => {
          const { cluster, leader } = scenario;
          const { process, certPem } = cluster.replicas.find((each) => each !== leader)!;
          cluster.protection.disturb(80_000);
          cutOff(cluster, process, 60_000);
          // The replica notices that its watches are behind, and opens new ones. So its reads of the Secret must wait too.
          const { network } = cluster;
          const { onSend } = network;
          const until = scenario.now + 80_000;
          network.onSend = (peer, request) =>
            onSend(peer, request) +
            (peer.process === process && request.path.includes('/secrets')
              ? Math.max(0, until - scenario.now)
              : 0);
          for (const watch of network.watches) if (watch.process === process) watch.hold(80_000);
          await scenario.wait(20_000);
          for (const kind of kinds)
            cluster.api.etcd.delete(
              scenario.own(kind, kind === 'Secret' ? caSecretName : replicasConfigMapName)!,
            );
          await scenario.wait(55_000);
          expect(cluster.replicas.filter((each) => each.certPem === certPem)).toHaveLength(1);
          await scenario.untilAllIsWell(rotationMs);
        },
        { flags: { retireAfter: '24h' } },
      ),
  );

  test('is deleted after a replica has died: the lost CA is dropped within six minutes', () =>
    play(
      async (scenario) => {
        const { cluster, leader } = scenario;
        const follower = cluster.replicas.find((each) => each !== leader)!;
        follower.process.end();
        cluster.addReplica(follower);
        cluster.api.etcd.delete(scenario.secret);
        await scenario.wait(290_000);
        await scenario.untilAllIsWell(70_000);
      },
      { replicas: 2, flags: { retireAfter: '24h' } },
    ));
});

describe('the Lease of the election', () => {
  test('is deleted: somebody leads within seconds, and rotates', () =>
    play(async (scenario) => {
      scenario.cluster.api.etcd.delete(scenario.own('Lease', 'lockwarden')!);
      await scenario.within(3_000, 'somebody leads', () => electionOf(scenario).holder !== '');
      await rotateFully(scenario, 'leaf');
    }));

  test('is gone when all replicas return: the fence counts from zero, and rotations go on', () =>
    play(async (scenario) => {
      const { cluster } = scenario;
      crash(cluster, scenario.leader, 1_000);
      await scenario.within(
        electionMs + 3_000,
        'another replica leads',
        () => electionOf(scenario).transitions === 1,
      );
      await rotateFully(scenario, 'leaf');
      expect(fencingTokenOf(scenario.secret)).toBe(1);
      for (const replica of cluster.replicas) crash(cluster, replica, 1_000);
      await scenario.wait(500);
      cluster.api.etcd.delete(scenario.own('Lease', 'lockwarden')!);
      await rotateFully(scenario, 'authority');
      expect(fencingTokenOf(scenario.secret)).toBe(0);
    }));
});

test.for(['prepare', 'switch'])(
  'a leader that is frozen after the step %s writes nothing when it goes on',
  (step) =>
    play(async (scenario) => {
      const { cluster, leader } = scenario;
      const token = await rotateUntil(scenario, step);
      pause(cluster, leader.process, 35_000);
      await scenario.wait(34_900);
      const { now, leader: next } = scenario;
      const fences: number[] = [];
      cluster.api.etcd.listen(({ kind, object }) => kind === 'Secret' && fences.push(fencingTokenOf(object)));
      await scenario.untilAllIsWell(rotationMs);
      const said = leader.log.filter(({ at }) => at >= now).map(({ message }) => message);
      expect(said).toContain('candidacy ended');
      expect(said).not.toContain('authority step');
      expect([scenario.leader.name, scenario.authority?.rotatedFor]).toEqual([next.name, token]);
      expect(new Set([...fences, fencingTokenOf(scenario.secret)])).toEqual(new Set([1]));
    }),
);

test('while etcd hangs, the leader gives up and all go on serving; afterwards all comes back', () =>
  play(async (scenario) => {
    const { cluster, leader } = scenario;
    inject(cluster, 'etcd stalls', 20_000);
    await scenario.wait(20_000);
    expect(scenario.logged('candidacy ended')).toMatchObject([{ fields: { why: 'lost', led: true } }]);
    expect([leader.leads, ...cluster.replicas.map(({ server }) => !server.readiness.ready)]).not.toContain(
      true,
    );
    await scenario.untilAllIsWell(electionMs);
    await rotateFully(scenario, 'leaf');
  }));

test('certificates expire while all replicas are down: renewals go on, and lockwarden returns with new ones', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload({ policy: { enforcement: 'Deny', failurePolicy: 'Fail' } });
      const { leaders } = workload;
      const { holder } = readingOf(workload.stored);
      await scenario.wait(2_000);
      for (const replica of cluster.replicas) crash(cluster, replica, 200_000);
      await scenario.wait(201_000);
      expect(scenario.authority?.current?.certificate.isExpiredAt(cluster.api.nowMs())).toBe(true);
      await scenario.untilAllIsWell(electionMs + 5_000);
      expect([workload.leaders.length, readingOf(workload.stored).holder]).toEqual([leaders.length, holder]);
    },
    { flags: { caValidity: '3m', certificateValidity: '2m' } },
  ));

test.for([hourMs, -hourMs])(
  'clocks that are %i ms off change neither who leads nor when certificates are valid',
  (aheadMs) =>
    play(async (scenario) => {
      const { cluster, leader } = scenario;
      const follower = cluster.replicas.find((each) => each !== leader)!;
      leader.machine.aheadMs = aheadMs;
      follower.machine.aheadMs = -aheadMs;
      await rotateFully(scenario, 'authority');
      expect([scenario.leader.name, electionOf(scenario).transitions]).toEqual([leader.name, 0]);
      const { current, leaf } = scenario.authority!;
      for (const { certificate } of [current!, leaf!])
        expect(Math.abs(certificate.notBeforeMs + hourMs - cluster.api.nowMs())).toBeLessThan(2 * rotationMs);
      expect(scenario.logged('canary not proven')).toEqual([]);
    }),
);

test.each([0, 500, 1_000, 1_500])(
  'the leader keeps its term and ends a rotation although all requests fail for seven seconds, from %d ms on',
  (delayMs) =>
    play(async (scenario) => {
      const { network, protection } = scenario.cluster;
      await scenario.wait(delayMs);
      const { now, leader } = scenario;
      const token = rotate(scenario, 'authority');
      protection.disturb(7_000);
      network.mishaps = { kinds: ['server error'], probability: 1 };
      await scenario.wait(7_000);
      network.mishaps = null;
      expect(scenario.logged('a step of the leader failed', now)).not.toEqual([]);
      await scenario.within(
        rotationMs,
        'the rotation begins',
        () => scenario.authority?.rotatedFor === token,
      );
      await scenario.untilAllIsWell(rotationMs);
      expect(scenario.logged('candidacy ended', now)).toEqual([]);
      expect(scenario.leader).toBe(leader);
    }),
);
