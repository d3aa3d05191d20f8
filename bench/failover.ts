/**
 * Measures the cost of fast failover while all leaders are healthy: `node bench/failover.ts [locks] [seconds]`. Default: a minute of 10,000 leaders that renew
 * every two seconds, with and without a policy that releases their locks early. The minute passes on a virtual clock, so what counts is the time
 * that the process computes, and how often it asks the API server.
 */
import type { KubeClient } from '../src/api-server/client.ts';
import { timerSleep } from '../src/runtime/ports.ts';
import type { LockRef } from '../src/core/lock.ts';
import { monotonicMs } from '../src/core/time.ts';
import { Failover } from '../src/enforcement/failover/failover.ts';
import { readLock } from '../src/core/locks/registry.ts';
import { waiting, type DeadHolder } from '../src/policy/policy.ts';
import { LockMemories } from '../src/enforcement/judge/lock-memories.ts';
import type { TrackedLock } from '../src/replica/serve/tracked-lock.ts';
import { writeResult } from './support/result.ts';
import { trackerOf } from '../test/support/renewals.ts';

const [count = 10_000, seconds = 60] = process.argv.slice(2).map(Number);
const startMs = Date.parse('2026-01-01T00:00:00Z');
const everyMs = 2_000;
const stepMs = 100;
/** How often late renewals are looked for while there are none: at least once a second, and earlier when one could be late. */
const sweepMs = 800;

const locks = Array.from({ length: count }, (_, index): LockRef => {
  return { kind: 'Lease', namespace: `team-${index % 100}`, name: `lock-${index}` };
});

function lease({ namespace, name }: LockRef, version: number, renewedMs: number): object {
  const time = (ms: number): string => new Date(startMs + ms).toISOString().replace('Z', '000Z');
  return {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { namespace, name, uid: name, resourceVersion: String(version) },
    spec: {
      holderIdentity: name,
      leaseDurationSeconds: 15,
      acquireTime: time(0),
      renewTime: time(renewedMs),
    },
  };
}

/** Seconds of processor time, and requests, for all renewals of that time. */
async function measure(
  deadHolder: DeadHolder,
): Promise<{ readonly cpuSeconds: number; readonly requests: number }> {
  let [nowMs, version, requests, usedMs] = [0, 0, 0, 0];
  const refuse = (): Promise<never> => {
    requests += 1;
    return Promise.reject(new Error('unexpected request'));
  };
  const client: KubeClient = { server: '', request: refuse, stream: refuse, close: () => undefined };
  const log = (): void => undefined;
  const memories = new LockMemories<TrackedLock>();
  const renewals = trackerOf(memories, {
    nowMs: () => startMs + nowMs,
    isCovered: () => deadHolder.action !== 'Wait',
  });
  const failover = new Failover({
    renewals,
    client,
    namespace: 'lockwarden-system',
    nowMs: () => startMs + nowMs,
    sleep: timerSleep,
    recordEvent: log,
    count: log,
    deadHolderFor: () => deadHolder,
    holderPodOf: () => null,
    olderKindOf: () => null,
    clock: { monotonicMs: () => monotonicMs(nowMs) },
    logger: { info: log, warn: log, error: log },
  });
  renewals.onChange(({ tracked, before }) => failover.changed(tracked, before));
  const term = new AbortController();
  const { signal } = term;
  const running = failover.run({ signal, fence: 0, token: '0', guard: log, remainingMs: () => Infinity });
  const batch = Math.ceil((count * stepMs) / everyMs);
  for (let next = 0; nowMs < seconds * 1_000; nowMs += stepMs) {
    const states = [...locks, ...locks].slice(next, next + batch).map((lock) => {
      version += 1;
      return [lock, readLock('Lease', lease(lock, version, nowMs))] as const;
    });
    next = (next + batch) % count;
    const before = process.cpuUsage();
    for (const [lock, state] of states) memories.stored(lock, state, monotonicMs(nowMs), true);
    if (nowMs % sweepMs === 0) failover.wake();
    await new Promise(setImmediate);
    const { user, system } = process.cpuUsage(before);
    usedMs += (user + system) / 1_000;
  }
  term.abort();
  await running;
  return { cpuSeconds: Math.round(usedMs) / 1_000, requests };
}

await measure(waiting);
const without = await measure(waiting);
const released = await measure({ action: 'Release', container: null });
const perCent = Math.round(((released.cpuSeconds - without.cpuSeconds) / seconds) * 10_000) / 100;
process.stdout.write(
  `${count} healthy leaders: ${released.requests} requests, ${perCent} % of a processor more (${released.cpuSeconds} s instead of ${without.cpuSeconds} s in ${seconds} s)\n`,
);
await writeResult('failover', { locks: count, seconds, without, released, morePerCentOfProcessor: perCent });
