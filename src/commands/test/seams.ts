/** What extras add to policy tests: the fences that a `write` step tries, and the early release after a `crash` step. */
import type { PodRef } from '../../core/facts.ts';
import type { LockKind, LockState } from '../../core/lock.ts';
import type { JsonObject } from '../../general/json.ts';
import type { ObservedStoredLock } from '../../core/memory/stored.ts';
import type { DeadHolderSettings } from '../../policy/policy.ts';
import { Seam } from '../../runtime/seam.ts';
import type { Manifest } from '../../text/input/manifests.ts';
import type { FieldFault } from '../../text/input/yaml.ts';
import type { FenceLinter } from '../cli/seams.ts';
import type { WriteResponse } from './outcome.ts';

export interface TestedFence {
  readonly namespace: string;
  readonly name: string;
  /** The name of its Lease. */
  readonly lock: string;
  /** Answers a protected write. `variables` are those of an admission policy, whose parameter is the lock. */
  readonly answer: (variables: Readonly<Record<string, JsonObject | null>>) => WriteResponse;
}

export interface FenceReader extends FenceLinter {
  /** Parses the LockFences among the manifests. */
  readonly readTestedFences: (manifests: readonly Manifest[]) => readonly {
    readonly manifest: Manifest;
    readonly parsed: { readonly fence: TestedFence } | { readonly faults: readonly FieldFault[] };
  }[];
}

export const fenceReaders = new Seam<FenceReader>();

export interface Crash {
  readonly kind: LockKind;
  readonly pod: PodRef;
  readonly deadHolder: DeadHolderSettings;
  /** The time of the crash by the API server's clock, and how far the clock of the holder's node is ahead of that. */
  readonly nowMs: number;
  readonly clockMs: number;
}

export interface ScheduledEarlyRelease {
  readonly atMs: number;
  readonly patch: JsonObject;
}

/** Follows one lock through one test. */
export interface EarlyReleaseModel {
  shown(before: ObservedStoredLock | null, after: ObservedStoredLock | null, nowMs: number): void;
  /** Plans the release of the lock, whose holder has crashed. Null if lockwarden would let the lease expire instead. */
  afterCrash(state: LockState, crash: Crash): ScheduledEarlyRelease | null;
}

export const earlyReleaseModels = new Seam<new () => EarlyReleaseModel>();
