/**
 * Runs one policy test on a simulated or real cluster: creates the lock's starting state, then sends each step's write as client-go would,
 * until a step fails.
 */
import { formatMicroTime } from '../../core/locks/recorded-time.ts';
import type { JsonObject } from '../../general/json.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { parseSignedDurationMs, timePlaceholder } from './format.ts';
import {
  lockObjectWithRecord,
  newLock,
  releasedLock,
  storedRecordOf,
  type ClientElectionRecord,
} from '../../core/locks/lock-object.ts';
import type { SimulatedLockRequest } from './model/api-server.ts';
import { mapJsonScalars } from '../../inspect/admission/json.ts';
import {
  allowedVerdict,
  failedOutcome,
  meetsExpectation,
  stepOutcomeOf,
  type WriteResponse,
  type StepOutcome,
} from './outcome.ts';
import type { Actor, TestStep, Test } from './test-case.ts';

/** Holds a test's one lock: a simulation with a virtual clock, or a real cluster. */
export interface TestCluster {
  /** Whether responses include the audit annotations, which only the simulation shows. */
  readonly seesAudit: boolean;
  /** The API server's time, in Unix milliseconds. */
  nowMs(): number;
  /** Waits until `nowMs` reaches `ms`. Resolves at once if that time has passed. */
  until(ms: number): Promise<void>;
  read(): Promise<JsonObject | null>;
  write(actor: Actor, request: SimulatedLockRequest): Promise<WriteResponse>;
  /** Writes to an object that a fence of the lock protects. Null if it has no fence. Only the simulation has this method. */
  writeProtected?(actor: Actor): WriteResponse | null;
  /** Reports the container's exit in the pod's status, as a kubelet would. */
  crash(actor: Actor): Promise<void> | void;
}

export interface StepResult extends TestStep {
  readonly outcome: StepOutcome;
  readonly passed: boolean;
}

/** What came of playing a test once. */
export interface ExecutedTestSteps {
  /** The steps that were played. A test stops at its first failing step, so only the last can be a failure. */
  readonly steps: readonly StepResult[];
  /** Why the test failed apart from any step, such as a rejected starting state; otherwise null. */
  readonly why: string | null;
}

export function hasTestPassed({ steps, why }: ExecutedTestSteps): boolean {
  return why === null && steps.every(({ passed }) => passed);
}

export class TestStepRunner {
  readonly #test: Test;
  readonly #cluster: TestCluster;
  readonly #scale: number;
  readonly #restore: (text: string) => string;
  #wasDeleted = false;

  /**
   * @param scale multiplies step times, clock offsets and lease durations; below 1 it speeds the test up
   * @param restore puts the suite's names back into a message
   */
  constructor(test: Test, cluster: TestCluster, scale: number, restore = (text: string): string => text) {
    this.#restore = restore;
    this.#test = test;
    this.#cluster = cluster;
    this.#scale = scale;
  }

  /** Creates the starting state, and plays the steps. Rejects only for errors outside the test, such as a lost connection. */
  async play(): Promise<ExecutedTestSteps> {
    const startedMs = this.#cluster.nowMs();
    await this.#cluster.until(startedMs);
    const { kind, message = '' } = await this.#createStart();
    if (kind === 'deny' || kind === 'failed')
      return { steps: [], why: `the starting state is rejected: ${message}` };

    const zeroMs = startedMs + (this.#test.start?.renewedMs ?? 0) * this.#scale;
    const steps: StepResult[] = [];
    for (const step of this.#test.steps) {
      await this.#cluster.until(zeroMs + step.at * this.#scale);
      const outcome = await this.#act(step);
      const passed = meetsExpectation(outcome, step.expect, this.#cluster.seesAudit);
      steps.push({ ...step, outcome, passed });
      if (!passed) break;
      this.#wasDeleted ||= step.action === 'delete' && outcome.kind !== 'deny';
    }
    return { steps, why: null };
  }

  /**
   * Creates the lock in its starting state. The holder itself sends an ordinary create, so that lockwarden learns its pod and renewal time
   * as in real use.
   */
  async #createStart(): Promise<StepOutcome> {
    const { lock, start } = this.#test;
    if (start === null) return allowedVerdict;
    const { actor, isHeld, transitions } = start;
    const leaseDurationMs = this.#scaledLease(start.leaseDurationMs);
    const record = { holder: actor.identity, leaseDurationMs, transitions };
    const body = newLock(lock, isHeld ? record : null, this.#clockOf(actor));
    return this.#write(actor, { method: 'POST', body });
  }

  async #write(actor: Actor, request: SimulatedLockRequest): Promise<StepOutcome> {
    const { message = '', warnings = [], ...answer } = await this.#cluster.write(actor, request);
    return stepOutcomeOf({
      ...answer,
      message: this.#restore(message),
      warnings: warnings.map(this.#restore),
    });
  }

  async #act(step: TestStep): Promise<StepOutcome> {
    const { action, actor } = step;
    if (action === 'crash') await this.#cluster.crash(actor);
    // A frozen process just stops writing, and no kubelet reports that.
    if (action === 'crash' || action === 'freeze') return allowedVerdict;
    if (action === 'write') {
      const answer = this.#cluster.writeProtected?.(actor);
      return answer == null
        ? failedOutcome(
            `there is no fence of this lock here; on a cluster, ${inlineStep`lockwarden fence prove FILE`} tries fences`,
          )
        : stepOutcomeOf(answer);
    }
    const object = await this.#cluster.read();
    const obstacle = this.#whyImpossible(step, object);
    if (obstacle !== null) return failedOutcome(obstacle);
    return this.#write(actor, this.#requestFor(step, object));
  }

  #whyImpossible(
    { action, actor, holder = actor.identity }: TestStep,
    object: JsonObject | null,
  ): string | null {
    if (action === 'recreate') {
      if (object !== null) return 'the lock exists';
      return this.#wasDeleted ? null : 'the lock was not deleted before: `acquire` creates it';
    }
    if (object === null) return action === 'acquire' ? null : 'there is no lock';
    const current = storedRecordOf(this.#test.lock.kind, object)?.holder ?? '';
    const isFree = current === '';
    const isOwn = current === holder;
    const state = isFree ? 'nobody holds the lock' : `\`${current}\` holds the lock`;
    if (action === 'acquire' && !isFree && !isOwn) return `${state}: \`takeOver\` takes it from its holder`;
    if (action === 'takeOver' && isFree) return `${state}: \`acquire\` takes it`;
    if (action === 'takeOver' && isOwn) return `${state} already`;
    if (action === 'renew' && !isOwn) return `${state}, not \`${holder}\``;
    return action === 'release' && isFree ? state : null;
  }

  /**
   * Builds a step's request, with the record that client-go would send.
   * SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/leaderelection.go (tryAcquireOrRenew)
   */
  #requestFor(step: TestStep, object: JsonObject | null): SimulatedLockRequest {
    const { lock } = this.#test;
    const { action, actor, holder = actor.identity } = step;
    const nowMs = this.#clockOf(actor);
    const leaseDurationMs = this.#scaledLease(step.leaseDuration ?? actor.leaseDurationMs);
    let record: ClientElectionRecord = { holder, leaseDurationMs, transitions: 0 };
    if (object === null) return { method: 'POST', body: newLock(lock, record, nowMs) };
    if (action === 'delete') return { method: 'DELETE' };
    if (action === 'patch') return { method: 'PATCH', body: withTimes(step.patch, nowMs) };
    if (action === 'release') return { method: 'PUT', body: releasedLock(lock.kind, object, nowMs) };

    const stored = storedRecordOf(lock.kind, object);
    if (stored !== null && action === 'renew') {
      record = step.leaseDuration === undefined ? stored : { ...stored, leaseDurationMs };
    } else if (stored !== null) {
      // As in client-go, a new holder of an existing lock increments `leaseTransitions`, even if the lock was free.
      record = { ...record, transitions: stored.transitions + (stored.holder === holder ? 0 : 1) };
    }
    return { method: 'PUT', body: lockObjectWithRecord(lock.kind, object, record, nowMs) };
  }

  #clockOf({ clockMs }: Actor): number {
    return this.#cluster.nowMs() + clockMs * this.#scale;
  }

  /** LIMIT: whole seconds, at least one, because a Lease stores seconds. */
  #scaledLease(ms: number): number {
    return Math.max(1, Math.round((ms * this.#scale) / 1_000)) * 1_000;
  }
}

/** Replaces `$(now)`, `$(now-1h)` and the like in all strings. */
function withTimes(patch: TestStep['patch'], nowMs: number): JsonObject {
  const time = (_: string, offset: string): string => formatMicroTime(nowMs + parseSignedDurationMs(offset));
  return mapJsonScalars(patch, (value) =>
    typeof value === 'string' ? value.replaceAll(timePlaceholder, time) : value,
  ) as JsonObject;
}
