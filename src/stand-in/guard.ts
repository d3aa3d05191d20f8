/** Derives the state of an installation from its objects, in the same way for replicas and commands. Pure. */
import type { LeaseRecord } from '../election/record.ts';
import type { Guard } from '../judge/protection.ts';
import { listAt, textAt, type JsonObject } from '../locks/json.ts';
import { instantOf } from '../locks/recorded-time.ts';
import { heartbeatSeconds } from './heartbeat-record.ts';
import { standsInFor, type StandInScope } from './scope.ts';

export interface GuardFacts {
  /** The webhook configuration; null if it does not exist. */
  readonly configuration: JsonObject | null;
  readonly heartbeat: LeaseRecord | null;
  /** Whether a canary attempt was refused just now. Null: none was made, so the heartbeat must tell. */
  readonly isProven: boolean | null;
  readonly isSuspended: boolean;
  /** Null if the stand-in is off or missing. */
  readonly standIn: StandInScope | null;
  /** The API server's time, in Unix milliseconds. */
  readonly nowMs: number;
}

export function guardOf(facts: GuardFacts): Guard {
  const { configuration, heartbeat, isProven, isSuspended, standIn, nowMs } = facts;
  const isAsleep = isBeating(heartbeat, nowMs);
  // Replicas also renew the heartbeat while there is no configuration. Such a renewal proves nothing about a new one.
  const createdMs = instantOf(textAt(configuration, 'metadata', 'creationTimestamp')) ?? 0;
  const isCalled = isProven ?? (isAsleep && (instantOf(heartbeat?.renewTime ?? '') ?? 0) >= createdMs);
  const isRegistered = listAt(configuration, 'webhooks').length > 0;
  return {
    webhook: !isRegistered ? 'absent' : isCalled ? 'called' : 'silent',
    isSuspended,
    standsInFor: (lock) => !isAsleep && standIn !== null && standsInFor(standIn, lock),
  };
}

/** Whether the heartbeat is recent enough to keep the stand-in asleep. */
export function isBeating(heartbeat: LeaseRecord | null, nowMs: number): boolean {
  const renewedMs = heartbeat === null || heartbeat.holder === '' ? null : instantOf(heartbeat.renewTime);
  return renewedMs !== null && Math.abs(nowMs - renewedMs) <= heartbeatSeconds * 1_000;
}
