/** A path that loses some calls is no worse than one that loses all. */
import { expect, test } from 'vitest';
import { heartbeatLeaseName } from '../../src/webhook/heartbeat/heartbeat-record.ts';
import { readingOf } from './dialects.ts';
import { play, type Scenario } from './scenario.ts';

function isAwake(scenario: Scenario): boolean {
  const { holder, renewedMs, leaseMs } = readingOf(scenario.own('Lease', heartbeatLeaseName));
  return holder === '' || scenario.cluster.api.nowMs() > renewedMs + leaseMs;
}

/** Whether a call is lost, given its number and the time since the fault began. */
type Pattern = (call: { readonly count: number; readonly ms: number }) => boolean;

function loseCalls({ cluster, now }: Scenario, forMs: number, isLost: Pattern): void {
  let count = 0;
  cluster.protection.disturb(forMs, { hitsOnlyCalls: true });
  cluster.service.losesCall = () => {
    const ms = cluster.scheduler.now - now;
    return ms < forMs && isLost({ count: (count += 1), ms });
  };
}

async function expectThroughout(scenario: Scenario, ms: number, awake: boolean): Promise<void> {
  const endsAt = scenario.now + ms;
  while (scenario.now < endsAt) {
    expect(isAwake(scenario), `at ${scenario.now} ms`).toBe(awake);
    await scenario.wait(100);
  }
}

const patterns: Readonly<Record<string, Pattern>> = {
  'every second call': ({ count }) => count % 2 === 1,
  // A probe takes two calls. If by chance no probe worked, the path would look like one that loses all calls.
  'nine of ten calls': ({ count }) => count % 30 >= 3,
  'all calls but those of one second in fifteen': ({ ms }) => ms % 15_000 < 14_000,
  'the calls of five seconds in eight': ({ ms }) => ms % 8_000 < 5_000,
};

test.for(Object.keys(patterns))('the stand-in stays awake while the path loses %s', (name) =>
  play(
    async (scenario) => {
      loseCalls(scenario, 70_000, patterns[name]!);
      await scenario.wait(11_000);
      await expectThroughout(scenario, 30_000, true);
      // A new replica has seen none of the failures.
      scenario.cluster.addReplica();
      await expectThroughout(scenario, 29_000, true);
      await scenario.within(70_000, 'the stand-in sleeps', () => !isAwake(scenario));
    },
    { replicas: 2 },
  ),
);

test('the stand-in sleeps five to ten seconds after a single outage', () =>
  play(async (scenario) => {
    loseCalls(scenario, 20_000, () => true);
    await scenario.wait(20_000);
    await expectThroughout(scenario, 5_000, true);
    await scenario.within(5_000, 'the stand-in sleeps', () => !isAwake(scenario));
  }));

test('calls that are lost for three seconds do not wake the stand-in', () =>
  play(async (scenario) => {
    loseCalls(scenario, 3_000, () => true);
    await expectThroughout(scenario, 20_000, false);
  }));

test('the stand-in stays awake while one API server loses the calls of 24 seconds in 30', () =>
  play(
    async (scenario) => {
      const node = scenario.cluster.nodes[1]!;
      scenario.cluster.protection.disturb(100_000, { hitsOnlyCalls: true });
      node.isCutOffFromPods = true;
      await scenario.wait(24_000);
      for (const ms of [6_000, 24_000, 6_000, 24_000]) {
        node.isCutOffFromPods = !node.isCutOffFromPods;
        await expectThroughout(scenario, ms, true);
      }
      node.isCutOffFromPods = false;
      await scenario.within(70_000, 'the stand-in sleeps', () => !isAwake(scenario));
    },
    { nodes: 2, replicas: 2, exposure: 'each has an address' },
  ));

test('the stand-in sleeps within 25 seconds after a single outage of one API server', () =>
  play(
    async (scenario) => {
      const node = scenario.cluster.nodes[1]!;
      scenario.cluster.protection.disturb(60_000, { hitsOnlyCalls: true });
      node.isCutOffFromPods = true;
      await scenario.wait(60_000);
      node.isCutOffFromPods = false;
      await scenario.within(25_000, 'the stand-in sleeps', () => !isAwake(scenario));
    },
    { nodes: 2, replicas: 2, exposure: 'each has an address' },
  ));
