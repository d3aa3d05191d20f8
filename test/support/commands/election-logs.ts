/** Generates the logs that cost `review` and `diagnose` most: those in which every line matters. */
import { hash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { reasonDescriptions } from '../../../src/core/reasons.ts';
import { holderChangedLogMessage, violationLogMessages } from '../../../src/webhook/log/record.ts';
import { record } from '../webhook/log-records.ts';

const startMs = Date.UTC(2026, 0, 1);
const locks = 200;

/** Writes the lines that `lineAt` makes, until the file has this size. */
export function writeLog(file: string, mebibytes: number, lineAt: (index: number) => string): Promise<void> {
  function* batches(): Generator<string> {
    for (let index = 0, bytes = 0; bytes < mebibytes * 2 ** 20; index += 1_000) {
      const batch = Array.from({ length: 1_000 }, (_, offset) => `${lineAt(index + offset)}\n`).join('');
      bytes += batch.length;
      yield batch;
    }
  }
  return pipeline(batches, createWriteStream(file));
}

/** A line of lockwarden's log. Each second, one of 200 locks is taken after its lease has expired. */
export function takeoverLine(index: number): string {
  const lock = index % locks;
  const term = Math.floor(index / locks);
  return JSON.stringify({
    level: 'info',
    time: new Date(startMs + 1_000 * index),
    msg: holderChangedLogMessage,
    instance: 'lockwarden-0',
    lockKind: 'Lease',
    namespace: `team-${lock}`,
    name: 'orders',
    lockUid: `lock-${lock}`,
    operation: 'UPDATE',
    transition: 'takeover',
    holder: `orders-${term}_5f0c2a9e-3b1d-4c57-9a66-0e8d7b41c2f3`,
    newHolder: `orders-${term + 1}_5f0c2a9e-3b1d-4c57-9a66-0e8d7b41c2f3`,
    leaseTransitions: term + 1,
    requester: `system:serviceaccount:team-${lock}:orders`,
    pod: `orders-${term + 1}`,
    fieldManager: 'orders',
    evidence: 'observed',
    elapsedMinMs: 17_000,
    elapsedMaxMs: 17_200,
    leaseDurationMs: 15_000,
    reviewUid: `review-${index}`,
  });
}

/** A line of lockwarden's log. Each second, the theft of one of 200 locks is rejected. */
export function rejectedTheftLine(index: number): string {
  const time = new Date(startMs + 1_000 * index);
  const theft = {
    namespace: `team-${index % locks}`,
    reviewUid: `review-${index}`,
    firstSeen: time,
    lastSeen: time,
  };
  return JSON.stringify({ level: 'warn', time, msg: violationLogMessages.Deny, ...record(), ...theft });
}

const terms = [
  'attempting to acquire leader lease team/orders...',
  'successfully acquired lease team/orders',
  'error retrieving resource lock team/orders: context deadline exceeded',
  'failed to renew lease team/orders: timed out waiting for the condition',
];

/** A line of a client-go candidate that wins and loses its lock over and over. */
export function candidateLine(index: number): string {
  const time = new Date(startMs + 5_000 * index).toISOString();
  return `${time} I0101 ${time.slice(11, 23)}000       1 leaderelection.go:250] ${terms[index % terms.length] ?? ''}`;
}

const uuidOf = (seed: string): string =>
  hash('md5', seed).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

const weekViolations = [
  ['Audit', 'LiveLockDeleted', 'D4'],
  ['Audit', 'PrematureRecreation', 'C3'],
  ['Warn', 'TransitionsOdd', 'W3'],
  ['Warn', 'RenewTimeSkewed', 'W1'],
  ['Deny', 'PrematureTakeover', 'U15'],
] as const;

/** A line of a large cluster's week, with two replicas, 700 namespaces and real identities. A seventh of the lines are violations. */
export function weekLine(index: number): string {
  const reviewUid = uuidOf(String(index));
  const random = Number.parseInt(reviewUid.slice(0, 8), 16);
  const namespace = `team-${random % 700}`;
  const pod = `orders-controller-7d4b9c6f5d-${reviewUid.slice(-5)}`;
  const time = new Date(startMs + 2_000 * index);
  const holder = `orders-controller-7d4b9c6f5d-x2b4k_${uuidOf(namespace)}`;
  const common = {
    time,
    instance: `lockwarden-6f7c9d8b5-${index % 2}`,
    namespace,
    lockUid: uuidOf(`${namespace}/orders`),
    holder,
    requester: `system:serviceaccount:${namespace}:orders-controller`,
    pod,
    reviewUid,
    lockNamespace: namespace,
    lockName: 'orders',
  };
  const next = `${pod}_${uuidOf(pod)}`;
  const [enforcement, reason, rule] = weekViolations[Math.floor(random / 700) % 35] ?? [];
  if (enforcement === undefined)
    return JSON.stringify({ ...(JSON.parse(takeoverLine(index)) as object), ...common, newHolder: next });
  const detail = `lease/${namespace}/orders: ${reasonDescriptions[reason]}; held by \`${holder}\`; expires in at most 13 s; [lockwarden ${rule} ${reason}, built-in defaults]`;
  const violation = {
    enforcement,
    reason,
    rule,
    detail,
    wouldBeHolder: next,
    firstSeen: time,
    lastSeen: time,
  };
  const level = enforcement === 'Deny' ? 'warn' : 'info';
  const deleter = reason === 'LiveLockDeleted' && { requester: 'system:serviceaccount:ops:janitor' };
  const line = { level, msg: violationLogMessages[enforcement], ...record(), ...common, ...violation };
  return JSON.stringify({ ...line, ...deleter });
}
