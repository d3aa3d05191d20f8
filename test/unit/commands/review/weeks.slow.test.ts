/** Generated weeks of an ordinary audit-only cluster, from the replicas' summary to the answer of `review --may-enforce`. */
import { randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { RejectionRecord } from '../../../../src/webhook/log/record-schema.ts';
import { ago, install, violation, week } from './support/installation.ts';
import { idleSaveIntervalMs } from '../../../../src/features/summary/summary.ts';
import { idleHours, Week } from './support/week.ts';

const hours = week / 60;
const anHour = fc.noBias(fc.integer({ min: 0, max: hours - 1 }));
const someHours = (maxLength: number) => fc.noBias(fc.array(anHour, { maxLength, size: 'max' }));

/** At worst, it misses 60 times 25 s, 200 times 7 s, 20 times 10 s and two times 15 minutes. That is 0.8 %. */
const plans = fc.record({
  drains: someHours(20),
  evictions: someHours(30),
  kills: someHours(30),
  stalls: someHours(200),
  missedReleases: someHours(20),
  previews: someHours(300),
  upgrades: fc.uniqueArray(anHour, { minLength: 1, maxLength: 2 }),
  jobsPerDay: fc.noBias(fc.constantFrom(0, 80, 400, 1_000)),
});
type Plan = typeof plans extends fc.Arbitrary<infer T> ? T : never;

function write(world: Week, more: Partial<RejectionRecord>): void {
  const { writer, name: instance } = world.replicas[0]!;
  writer.violated(violation((ago(0) - world.nowMs) / 60_000, { instance, reviewUid: randomUUID(), ...more }));
  writer.changed(more.namespace ?? 'team', world.nowMs);
}

function runJobs(world: Week, count: number): void {
  const deletion = { reason: 'LiveLockDeleted', wouldBeHolder: null, transition: 'delete' } as const;
  for (let job = 0; job < count; job += 1)
    write(world, { ...deletion, name: `job-${world.nowMs}-${job}`, neverRefusedFor: ['LiveLockDeleted'] });
}

/** Its chart has a policy that allows its early takeovers. Returns what deletes both. */
function openPreview(world: Week, namespace: string): () => void {
  const ref = { kind: 'LockPolicy', namespace, name: 'own' } as const;
  world.store.putNamespace(namespace, {});
  world.store.put({
    ref,
    generation: 1,
    spec: { rules: [{ reason: 'PrematureTakeover', enforcement: 'Audit' }] },
  });
  for (const name of ['a', 'b', 'c'])
    write(world, {
      namespace,
      name,
      policy: `lockpolicy/${namespace}/own`,
      relaxedFor: ['PrematureTakeover'],
    });
  return () => {
    world.store.delete(ref);
    world.store.deleteNamespace(namespace);
  };
}

async function playHour(world: Week, plan: Plan, hour: number): Promise<void> {
  const due = (all: readonly number[]) => all.filter((each) => each === hour);
  const closers = due(plan.previews).map((_, index) => openPreview(world, `preview-${hour}-${index}`));
  runJobs(world, plan.jobsPerDay / 24);
  if (plan.missedReleases.includes(hour))
    world.replicas[0]!.writer.bypassed({ atMs: world.nowMs, mayBeHolder: true });
  for (const [all, graceSeconds] of [
    [plan.kills, 0],
    [plan.evictions, 15],
    [plan.drains, 30],
  ] as const)
    for (let left = due(all).length; left > 0; left -= 1) await world.replace(graceSeconds);
  for (const index of due(plan.stalls).keys()) {
    world.replicas[index % 2]!.stalledUntilMs = world.nowMs + 6_000;
    await world.pass(30);
  }
  if (plan.upgrades.includes(hour)) await world.withoutControlPlane(900);
  await world.pass(60);
  for (const close of closers) close();
}

async function play(plan: Plan, theftHour: number | null) {
  const world = new Week(ago(week + 1));
  world.store.putNamespace('team', {});
  await world.addReplica();
  await world.addReplica();
  const until = (hour: number) => world.pass((ago(week - 60 * hour) - world.nowMs) / 1_000);
  for (let hour = 0; hour < hours; hour += 1) {
    await until(hour + 0.25);
    // A yes needs a recent save, so the replicas end the week with their real interval.
    if (hour === hours - idleHours - 1) world.idleMs = idleSaveIntervalMs;
    if (hour === theftHour) write(world, { pod: 'thief' });
    if (hour === 100) world.replicas[0]!.writer.changed('team', world.nowMs);
    await world.pass(5);
    await playHour(world, plan, hour);
  }
  await until(hours);
  const pods = world.replicas.map(
    ({ name, startedMs }) => [name, { started: (ago(0) - startedMs) / 60_000 }] as const,
  );
  return install({ pods: Object.fromEntries(pods), summary: world.summary });
}

const runs = { numRuns: 2, endOnFailure: true };

it('an honest week gets a yes, which says how much was not seen', () =>
  fc.assert(
    fc.property(plans, async (plan) => {
      const { review } = await play(plan, null);
      expect((await review({ mayEnforce: true })).out).toMatch(/^Yes: .* all but \d/);
      expect((await review({ failOn: 'Deny' })).code).toBe(1);
    }),
    runs,
  ));

it('a theft on any day gets a no, and is listed', () =>
  fc.assert(
    fc.property(plans, anHour, async (plan, hour) => {
      const { review } = await play(plan, hour);
      expect((await review({ mayEnforce: true })).out).toMatch(/^No: .* 1 writer on 1 lock/);
      expect((await review()).out).toMatch(/THEFT\nteam .* passed\n[^]*lease\/team\/orders /);
    }),
    runs,
  ));
