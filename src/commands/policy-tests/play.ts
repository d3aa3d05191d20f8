/** Plays a test once on a cluster: creates the starting state, then sends each step as client-go would, until one fails. */
import { formatMicroTime } from '../../core/locks/recorded-time.ts';
import type { JsonObject } from '../../core/locks/json.ts';
import { durationRegexSource } from '../../policy/duration.ts';
import { parseSignedDurationMs } from './format.ts';
import {
  lockObjectWithRecord,
  newLock,
  releasedLock,
  storedRecordOf,
  type ClientElectionRecord,
} from '../../core/locks/lock-object.ts';
import type { SimulatedLockRequest } from './model/api-server.ts';
import { mapScalars } from './model/json.ts';
import {
  allowedVerdict,
  failedOutcome,
  meetsExpectation,
  stepOutcomeOfResponse,
  type WriteResponse,
  type StepOutcome,
} from './outcome.ts';
import type { Actor, TestStep, Test } from './test-case.ts';

/** The cluster of one test, with its one lock: a model with a virtual clock, or a real cluster. */
export interface TestCluster {
  /** Whether answers include the audit annotations. */
  readonly seesAudit: boolean;
  /** The API server's time, in Unix milliseconds. */
  nowMs(): number;
  /** Resolves at that time of the API server, or at once if it has passed. */
  until(ms: number): Promise<void>;
  read(): Promise<JsonObject | null>;
  write(actor: Actor, request: SimulatedLockRequest): Promise<WriteResponse>;
  /** Changes an object that a fence of this lock protects; null if there is no such fence. Only offline. */
  writeProtected?(actor: Actor): WriteResponse | null;
  /** Ends the process of an actor, and reports that as its kubelet would. */
  crash(actor: Actor): Promise<void> | void;
}

export interface StepResult extends TestStep {
  readonly outcome: StepOutcome;
  readonly passed: boolean;
}

export interface ExecutedTestSteps {
  /** The steps that were played. Only the last one can have failed. */
  readonly steps: readonly StepResult[];
  /** Why the test as a whole has failed, or null. */
  readonly why: string | null;
}

export function hasTestPassed({ steps, why }: ExecutedTestSteps): boolean {
  return why === null && steps.every(({ passed }) => passed);
}

const noFence = 'there is no fence of this lock here; on a cluster, `lockwarden fence prove` tries fences';
const timePlaceholder = new RegExp(String.raw`\$\(now((?:[+-]${durationRegexSource})?)\)`, 'g');

export class TestStepRunner {
  readonly #test: Test;
  readonly #cluster: TestCluster;
  readonly #scale: number;
  #wasDeleted = false;

  /** @param scale multiplies the times of steps, clock offsets and lease durations */
  constructor(test: Test, cluster: TestCluster, scale: number) {
    this.#test = test;
    this.#cluster = cluster;
    this.#scale = scale;
  }

  /** A failing step is a result; the promise rejects only on errors that no test can cause. */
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

  /** The holder creates the starting state with an ordinary write, so that lockwarden gets the usual evidence. */
  async #createStart(): Promise<StepOutcome> {
    const { lock, start } = this.#test;
    if (start === null) return allowedVerdict;
    const { actor, isHeld, transitions } = start;
    const leaseDurationMs = this.#scaledLease(start.leaseDurationMs);
    const record = { holder: actor.identity, leaseDurationMs, transitions };
    const body = newLock(lock, isHeld ? record : null, this.#clockOf(actor));
    return stepOutcomeOfResponse(await this.#cluster.write(actor, { method: 'POST', body }));
  }

  async #act(step: TestStep): Promise<StepOutcome> {
    const { action, actor } = step;
    if (action === 'crash') await this.#cluster.crash(actor);
    // A frozen process is not reported to anyone. It just stops writing.
    if (action === 'crash' || action === 'freeze') return allowedVerdict;
    if (action === 'write') {
      const answer = this.#cluster.writeProtected?.(actor);
      return answer == null ? failedOutcome(noFence) : stepOutcomeOfResponse(answer);
    }
    const object = await this.#cluster.read();
    const obstacle = this.#whyImpossible(step, object);
    if (obstacle !== null) return failedOutcome(obstacle);
    return stepOutcomeOfResponse(await this.#cluster.write(actor, this.#requestFor(step, object)));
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

  /** SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/leaderelection.go (tryAcquireOrRenew) */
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
      // Taking an existing lock counts as a transition, even if it was free.
      record = { ...record, transitions: stored.transitions + (stored.holder === holder ? 0 : 1) };
    }
    return { method: 'PUT', body: lockObjectWithRecord(lock.kind, object, record, nowMs) };
  }

  #clockOf({ clockMs }: Actor): number {
    return this.#cluster.nowMs() + clockMs * this.#scale;
  }

  /** LIMIT: a Lease stores whole seconds, at least one. */
  #scaledLease(ms: number): number {
    return Math.max(1, Math.round((ms * this.#scale) / 1_000)) * 1_000;
  }
}

/** Replaces `$(now)`, `$(now-1h)` and the like with timestamps in all strings of a patch. */
function withTimes(patch: TestStep['patch'], nowMs: number): JsonObject {
  const time = (_: string, offset: string): string => formatMicroTime(nowMs + parseSignedDurationMs(offset));
  return mapScalars(patch, (value) =>
    typeof value === 'string' ? value.replaceAll(timePlaceholder, time) : value,
  ) as JsonObject;
}
