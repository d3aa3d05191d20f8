/** Takes over expired Leases of a feed, as its API server would: a review, and then the event. The replica shares facts about each. */
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { acquireTimeAndTransitionsOf } from '../../../src/core/shared-facts.ts';
import { lockRecordOf } from '../../../src/core/stamps.ts';
import { monotonicMs } from '../../../src/core/time.ts';
import type { JsonObject } from '../../../src/core/locks/json.ts';
import { readLease } from '../../../src/core/locks/lease.ts';
import {
  buildFactsConfigMap,
  factsConfigMapNameOf,
  mergeFactsIntoLines,
  type LockWithSharedFacts,
} from '../../../src/webhook/facts/fact-shard.ts';
import { review } from '../bodies.ts';
import type { Feed } from './feed.ts';
import { asJson, nameOf, namespaceOf, podOf, uidOf, type Lease } from './leases.ts';

/** LIMIT: 1,200 a minute, as when a node pool is replaced. A round of fifteen seconds has enough of them for a 99th percentile. */
export const takeoversPerSecond = 20;
/** LIMIT: each is taken every five seconds. Its lease is one second, and the rest allows for stamps and clocks. */
export const expiredLocks = 5 * takeoversPerSecond;

const objectOf = (lease: Lease): JsonObject => JSON.parse(asJson(lease)) as JsonObject;

/** The certificate is that of a replica on the loopback interface, which this process has started. */
const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
let next = 0;

/** Resolves to the latencies in milliseconds. A late answer does not delay the next review. @throws Error if one is rejected */
export async function takeOver(feed: Feed, port: number, seconds: number): Promise<readonly number[]> {
  const turns = Array.from({ length: seconds * takeoversPerSecond }, async (_, turn) => {
    await sleep((1_000 * turn) / takeoversPerSecond);
    const before = feed.leases[next++ % expiredLocks];
    if (before === undefined) throw new Error('there are too few locks');
    const after = { ...before, term: before.term + 1, acquiredMs: Date.now(), renewedMs: Date.now() };
    const startMs = performance.now();
    const answer = await post(port, review(objectOf(before), objectOf(after), '', podOf(after)));
    const tookMs = performance.now() - startMs;
    if (!answer.includes('"allowed":true')) throw new Error(`a takeover was rejected: ${answer}`);
    feed.store([after]);
    return tookMs;
  });
  return Promise.all(turns);
}

function post(port: number, body: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { method: 'POST', agent, headers: { 'content-type': 'application/json' } };
    request(`https://127.0.0.1:${port}/validate?timeout=2s`, options, (answer) => resolve(text(answer)))
      .on('error', reject)
      .end(body);
  });
}

/** Stores the facts that replicas would have shared about all Leases. They would need minutes, because they limit their rate. */
export async function shareFacts(
  client: KubeClient,
  namespace: string,
  leases: readonly Lease[],
): Promise<void> {
  for (const [name, facts] of Map.groupBy(leases.map(factsOf), ({ lock }) => factsConfigMapNameOf(lock))) {
    const body = buildFactsConfigMap(
      name,
      namespace,
      mergeFactsIntoLines(new Map(), facts, monotonicMs(0)).lines,
    );
    await client.request({ method: 'POST', path: `/api/v1/namespaces/${namespace}/configmaps`, body });
  }
}

function factsOf(lease: Lease): LockWithSharedFacts {
  const [record, namespace, uid] = [
    lockRecordOf(readLease(objectOf(lease))),
    namespaceOf(lease),
    uidOf(lease),
  ];
  const pod = { namespace, name: podOf(lease), uid };
  const assertion = {
    uid,
    version: lease.version,
    holder: record?.holder ?? '',
    pod,
    ...acquireTimeAndTransitionsOf(record),
  };
  return {
    lock: { kind: 'Lease', namespace, name: nameOf(lease) },
    facts: { asserted: [assertion], deleted: null },
  };
}
