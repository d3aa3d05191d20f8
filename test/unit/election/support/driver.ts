/** Drives the state machine step by step, on a Lease in memory. */
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { stepElection } from '../../../../src/election/machine.ts';
import { leaseSpecFromRecord } from '../../../../src/election/record.ts';
import {
  certainLeftMs,
  initialElectionState,
  type StateMachineEffect,
  type StateMachineEvent,
  type ClockReading,
  type ElectionState,
} from '../../../../src/election/state.ts';
import {
  machineConfigOf,
  defaultElectionTiming,
  type StateMachineConfig,
} from '../../../../src/election/timing.ts';
import { objectAt, textAt } from '../../../../src/general/json.ts';
import { wallStartMs } from './election-clock.ts';
import { MemoryLease } from '../../../support/election/memory-lock.ts';

/** An event without the time and the random number, which the driver adds. */
export type BareEvent = StateMachineEvent extends infer E
  ? E extends StateMachineEvent
    ? Omit<E, 'at' | 'random'>
    : never
  : never;
type PendingRequest = Extract<StateMachineEffect, { readonly id: number }>;

export class Driver {
  readonly rules: StateMachineConfig;
  readonly lease: MemoryLease;
  state: ElectionState = initialElectionState;
  /** Short descriptions of all effects except `wake` and requests. */
  readonly reported: string[] = [];
  /** Every request, in client-go's words. */
  readonly operations: string[] = [];
  request: PendingRequest | null = null;
  wakeAfterMs: number | null = null;
  nowMs = 1_000_000;
  wallOffsetMs = 0;
  random = 0;

  constructor(lease = new MemoryLease(), rules: Partial<StateMachineConfig> = {}) {
    this.lease = lease;
    this.rules = {
      ...machineConfigOf(defaultElectionTiming, { identity: 'baz', releases: true }),
      ...rules,
    };
  }

  get at(): ClockReading {
    const wallMs = wallStartMs + this.nowMs - 1_000_000 + this.wallOffsetMs;
    return { monotonicMs: monotonicMs(this.nowMs), wallMs };
  }

  get phase(): ElectionState['phase']['name'] {
    return this.state.phase.name;
  }

  get certainMs(): number {
    return certainLeftMs(this.rules, this.state, this.at);
  }

  dispatch(event: BareEvent): this {
    const { state, effects } = stepElection(this.rules, this.state, {
      ...event,
      at: this.at,
      random: this.random,
    });
    this.state = state;
    for (const effect of effects) this.#record(effect);
    return this;
  }

  /** Advances the time without waking the machine. */
  stall(ms: number): this {
    this.nowMs += ms;
    return this;
  }

  /** Advances the time and wakes the machine. */
  pass(ms: number): this {
    return this.stall(ms).dispatch({ type: 'woke' });
  }

  /** Completes the pending request, with a delay of `ms` in each direction. */
  serve(ms = 0): this {
    this.stall(ms);
    const answer = this.apply();
    return this.stall(ms).dispatch(answer);
  }

  /** Serves until no request is under way. */
  serveAll(ms = 0): this {
    while (this.request !== null) this.serve(ms);
    return this;
  }

  /** Applies the pending request to the Lease, and returns the response without delivering it. */
  apply(): BareEvent {
    const { request, lease } = this;
    if (request === null) throw new Error('no request is under way');
    this.request = null;
    const { id } = request;
    if (request.type === 'read') {
      const stored = lease.object === null ? null : { record: lease.record, object: lease.object };
      return { type: 'read', id, stored };
    }
    const version =
      request.type === 'create' ? '' : textAt(objectAt(request.stored.object, 'metadata'), 'resourceVersion');
    if (version !== lease.version) return { type: 'failed', id, conflict: true };
    const kept = request.type === 'create' ? {} : objectAt(request.stored.object, 'spec');
    lease.put({ ...kept, ...leaseSpecFromRecord(request.record) }, { name: 'bar' });
    return { type: 'written', id, stored: { record: lease.record, object: lease.object ?? {} } };
  }

  /** Fails the pending request without applying it. */
  fail(conflict = false): this {
    const { request } = this;
    if (request === null) throw new Error('no request is under way');
    this.request = null;
    return this.dispatch({ type: 'failed', id: request.id, conflict });
  }

  /** Starts, and acquires the Lease as it is. */
  lead(): this {
    return this.dispatch({ type: 'started' }).serveAll();
  }

  #record(effect: StateMachineEffect): void {
    switch (effect.type) {
      case 'wake':
        this.wakeAfterMs = effect.afterMs;
        break;
      case 'read':
      case 'create':
      case 'replace':
        this.request = effect;
        this.operations.push({ read: 'get', create: 'create', replace: 'update' }[effect.type]);
        break;
      case 'cancel':
        this.request = null;
        this.reported.push('cancel');
        break;
      case 'leader':
        this.reported.push(`leader ${effect.identity}`);
        break;
      case 'lead':
        this.reported.push(`lead ${effect.fence}`);
        break;
      case 'end':
        this.reported.push(`end ${effect.why}`);
        break;
      default:
        this.reported.push(effect.type);
    }
  }
}

/** A `spec` held by `holder`, as client-go writes it. */
export function held(
  holder: string,
  leaseDurationSeconds = 15,
  leaseTransitions = 0,
): Readonly<Record<string, unknown>> {
  const at = '2026-03-01T11:59:59.000000Z';
  return { holderIdentity: holder, leaseDurationSeconds, acquireTime: at, renewTime: at, leaseTransitions };
}

/** A Lease with this spec; null: none. */
export function leaseWith(spec: Readonly<Record<string, unknown>> | null): MemoryLease {
  const lease = new MemoryLease();
  if (spec !== null) lease.put(spec);
  return lease;
}
