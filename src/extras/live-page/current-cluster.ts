/**
 * Keeps the live page's snapshot of the cluster current, and knows until when it is. The snapshot is read in four parts, each with its own
 * age, so that a slow part neither delays the news of a suspension, nor passes for new because another one is.
 */
import { isDeepStrictEqual } from 'node:util';
import type { MonotonicMs } from '../../core/time/time.ts';
import { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import {
  markHealthUnread,
  readSwitches,
  type Switches,
} from '../../inspect/cluster/reading/health-objects.ts';
import { loadPolicies } from '../../inspect/cluster/reading/policies.ts';
import {
  completeSnapshot,
  readLockContext,
  withPodFailure,
  readFindings,
  type LoadedSnapshot,
} from '../../inspect/cluster/reading/read-cluster.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { WatchedCluster } from '../../inspect/cluster/reading/watched-cluster.ts';
import type { UnreadData } from '../../inspect/cluster/snapshot/limits.ts';
import {
  policiesUnreadMessage,
  type LoadedPolicies,
} from '../../inspect/cluster/snapshot/loaded-policies.ts';
import type { HealthObjects } from '../../inspect/cluster/snapshot/own-objects.ts';
import {
  withHealth,
  type ClusterSnapshot,
  type FindingEvidence,
  type LockContext,
} from '../../inspect/cluster/snapshot/snapshot.ts';
import type { ObservedLockWrite } from '../../inspect/locks/seen-write.ts';
import { KubeError, resultOrKubeError } from '../../kube-client/errors.ts';
import { Polled, type PollResult } from './polled.ts';

/** LIMIT: the page follows these within four seconds, of which the browser's timer needs a few tenths. It asks once a second. */
const settingsTimes = { everyMs: 750, ageMaxMs: 3_700 };
/** LIMIT: lockwarden's health takes a dozen small requests. The heartbeat in it lasts ten seconds. */
const healthTimes = { everyMs: 2_000, ageMaxMs: 9_700 };
/** LIMIT: fences and the facts about holders rarely change, and take many seconds to read in a large cluster. */
const contextTimes = { everyMs: 10_000, ageMaxMs: 60_000 };
/** LIMIT: the search for problems runs twice a minute, and may take as long. */
const findingsAgeMaxMs = 120_000;

/** What an administrator changes to let thefts pass: the mode, which is part of the policies, and the switches. */
interface Settings {
  readonly policies: LoadedPolicies;
  /** The error if the API server has not answered. */
  readonly switches: Switches | KubeError;
}

/** The first snapshot, and when its read began. */
export interface FirstRead extends LoadedSnapshot {
  readonly readAt: MonotonicMs;
}

export class CurrentCluster {
  readonly watched: WatchedCluster;
  readonly #scope: ReadScope;
  readonly #first: ClusterSnapshot;
  readonly #settings: Polled<Settings>;
  readonly #health: Polled<HealthObjects>;
  readonly #context: Polled<LockContext>;
  readonly #findings: Polled<FindingEvidence>;

  constructor(scope: ReadScope, first: FirstRead, wrote: (seen: ObservedLockWrite) => void) {
    const { snapshot, loader, readAt } = first;
    const { objects, context, findings } = snapshot;
    this.watched = new WatchedCluster(scope, first, { objectsEveryMs: Infinity, wrote });
    this.#scope = scope;
    this.#first = snapshot;
    const settings = { policies: context.policies, switches: switchesIn(objects) };
    this.#settings = new Polled<Settings>(scope.clock, { value: settings, readAt }, () =>
      this.#readSettings(),
    );
    this.#health = this.#part(objects, readAt, async (reading) => {
      const read = await completeSnapshot(reading, loader, this.snapshot());
      return (await withPodFailure(reading, read)).objects;
    });
    this.#context = this.#part(context, readAt, (reading) => readLockContext(reading, loader));
    this.#findings = this.#part(findings, readAt, (reading) =>
      readFindings(reading, loader, this.#settings.value.policies, { isThorough: true }),
    );
  }

  /** Starts the reads that are due, and resolves when they have ended. */
  async refresh(): Promise<void> {
    await this.#settings.refreshEvery(settingsTimes.everyMs);
    if (this.#settings.value.switches instanceof KubeError) return;
    const everyMs = this.#isHealthConfirmed ? healthTimes.everyMs : 0;
    await Promise.all([this.#health.refreshEvery(everyMs), this.#refreshDetails()]);
  }

  snapshot(): ClusterSnapshot {
    const { policies, switches } = this.#settings.value;
    const ofPolicies = policies.errors.map((error) => ({ consequence: policiesUnreadMessage, error }));
    const context = {
      ...this.#context.value,
      policies,
      limits: [...this.#context.value.limits, ...ofPolicies],
    };
    const evidence = this.#findings.value;
    const findings = { ...evidence, limits: [...evidence.limits, ...this.#oldFindings()] };
    const health = this.#health.value;
    const objects = switches instanceof KubeError ? markHealthUnread(health, switches) : health;
    return withHealth(this.watched.withWatches({ ...this.#first, context, findings }), objects);
  }

  /** When the settings were last read while the locks were watched. */
  get readAt(): MonotonicMs {
    return this.#settings.readAt;
  }

  /** When the first part of the snapshot gets too old to tell a lock's protection. */
  get expiresAt(): number {
    const { ageMaxMs } = this.#isHealthConfirmed ? healthTimes : settingsTimes;
    return Math.min(
      this.#settings.readAt + settingsTimes.ageMaxMs,
      this.#health.readAt + ageMaxMs,
      this.#context.readAt + contextTimes.ageMaxMs,
    );
  }

  /**
   * Whether the switches are still as the health has them. New ones cannot simply be put into it: its dry run during a suspension would
   * look like an outage after the suspension.
   */
  get #isHealthConfirmed(): boolean {
    return isDeepStrictEqual(this.#settings.value.switches, switchesIn(this.#health.value));
  }

  async #refreshDetails(): Promise<void> {
    await this.#context.refreshEvery(contextTimes.everyMs);
    await this.#findings.refreshIf((at) => this.watched.takeFindingsTurn(at));
  }

  /** Warns of an old search for problems. The page then does not say "no problems", but still knows the protection. */
  #oldFindings(): readonly UnreadData[] {
    if (this.#scope.clock.monotonicMs() - this.#findings.readAt < findingsAgeMaxMs) return [];
    return [{ consequence: 'the last search for problems is over two minutes old', error: null }];
  }

  async #readSettings(): Promise<PollResult<Settings>> {
    const [loaded, switches] = await Promise.all([loadPolicies(this.#scope), this.#readSwitches()]);
    const { errors } = loaded;
    const hasPolicies = errors.every(({ kind }) => kind === 'forbidden');
    // A lock without its policies would show false problems, so the former ones stay, marked as uncertain.
    const policies = hasPolicies ? loaded : { ...this.#settings.value.policies, errors };
    return {
      value: { policies, switches },
      isFresh: hasPolicies && wereAnswered(switches) && this.watched.isLive,
    };
  }

  async #readSwitches(): Promise<Settings['switches']> {
    const reading = await this.watched.beginReading();
    return reading instanceof KubeError ? reading : readSwitches(reading);
  }

  /** A part that keeps its value, and gets older, while the API server does not answer. */
  #part<Value>(
    value: Value,
    readAt: MonotonicMs,
    read: (reading: ClusterReader) => Promise<Value>,
  ): Polled<Value> {
    return new Polled(this.#scope.clock, { value, readAt }, async (last) => {
      const reading = await resultOrKubeError(ClusterReader.begin(this.#scope));
      if (reading instanceof KubeError) return { value: last, isFresh: false };
      return { value: await read(reading), isFresh: true };
    });
  }
}

function switchesIn({ configuration, suspension, namespaceSuspensions }: Switches): Switches {
  return { configuration, suspension, namespaceSuspensions };
}

/** Whether no request has failed. A missing permission is an answer: the page then says what is not known, and that stays true. */
function wereAnswered(switches: Settings['switches']): boolean {
  if (switches instanceof KubeError) return false;
  return Object.values(switches).every((read) => read.kind !== 'unread' || read.failure === undefined);
}
