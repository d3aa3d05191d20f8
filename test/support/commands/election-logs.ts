/** Generates the logs that cost `review` and `diagnose` most: those in which every line matters. */
import { createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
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
