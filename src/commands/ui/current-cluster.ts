/**
 * Keeps the live page's snapshot of the cluster current, and knows until when it is. lockwarden's health is read apart from the locks'
 * policies and problems, which can take long in a large cluster, and must not delay the news of a suspension.
 */
import { KubeError, resultOrKubeError } from '../../kube-client/errors.ts';
import { markHealthUnread } from '../../inspect/cluster/reading/health-objects.ts';
import type { LockLoader } from '../../inspect/cluster/reading/lock-loader.ts';
import {
  completeSnapshot,
  withPodFailure,
  type LoadedSnapshot,
} from '../../inspect/cluster/reading/read-cluster.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import { withHealth, type ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import { WatchedCluster } from '../../inspect/cluster/reading/watched-cluster.ts';
import type { ObservedLockWrite } from '../../inspect/locks/seen-write.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Contact, reportingAnswers } from './contact.ts';
import type { HealthObjects } from '../../inspect/cluster/snapshot/own-objects.ts';

/** LIMIT: how often lockwarden's health is read, which takes a dozen small requests. A suspension takes effect within the same time. */
const healthEveryMs = 3_000;
/** LIMIT: how often the locks are brought up to date, which feels immediate. */
const locksEveryMs = 1_000;

/** The result of a read, and the contact during which it was last read in full. */
interface Read<Value> {
  readonly value: Value;
  readonly contact: Contact;
}

export class CurrentCluster {
  readonly watched: WatchedCluster;
  readonly #scope: ReadScope;
  readonly #loader: LockLoader;
  readonly #reads: readonly (() => Promise<void>)[];
  #contact: Contact;
  #locks: Read<ClusterSnapshot>;
  #health: Read<HealthObjects>;

  constructor(scope: ReadScope, read: LoadedSnapshot, wrote: (seen: ObservedLockWrite) => void) {
    this.watched = new WatchedCluster(scope, read, { objectsEveryMs: Infinity, wrote });
    this.#scope = scope;
    this.#loader = read.loader;
    this.#contact = new Contact(scope.clock);
    this.#locks = { value: read.snapshot, contact: this.#contact };
    this.#health = { value: read.snapshot.objects, contact: this.#contact };
    this.#reads = [
      atMostEvery(locksEveryMs, scope.clock, () => this.#readLocks(this.#contact)),
      atMostEvery(healthEveryMs, scope.clock, () => this.#readHealth(this.#contact)),
    ];
  }

  /** Starts the reads that are due, and resolves when none is running. */
  async refresh(): Promise<void> {
    if (this.#contact.hasExpired) this.#contact = new Contact(this.#scope.clock);
    await Promise.all(this.#reads.map((read) => read()));
  }

  snapshot(): ClusterSnapshot {
    return withHealth(this.#locks.value, this.#health.value);
  }

  /** The contact on which the oldest part of the snapshot depends. */
  get contact(): Contact {
    const { contact } = this.#locks;
    return contact.expiresAt < this.#health.contact.expiresAt ? contact : this.#health.contact;
  }

  async #readLocks(contact: Contact): Promise<void> {
    const value = await this.watched.next();
    this.#locks = { value, contact: this.watched.isLive ? contact : this.#locks.contact };
  }

  async #readHealth(contact: Contact): Promise<void> {
    const client = reportingAnswers(this.#scope.client, () => {
      if (this.watched.isLive) contact.renew();
    });
    const reading = await resultOrKubeError(ClusterReader.begin({ ...this.#scope, client }));
    if (reading instanceof KubeError) {
      this.#health = { ...this.#health, value: markHealthUnread(this.#health.value, reading) };
      return;
    }
    const snapshot = await completeSnapshot(reading, this.#loader, this.#locks.value);
    const { objects } = await withPodFailure(reading, snapshot);
    this.#health = { value: objects, contact };
  }
}

/** Limits how often `read` starts. Callers share a running read, so that requests do not pile up if the API server hangs. */
function atMostEvery(everyMs: number, clock: Clock, read: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> | null = null;
  let dueAt = -Infinity;
  return async () => {
    if (running === null && clock.monotonicMs() >= dueAt) {
      dueAt = clock.monotonicMs() + everyMs;
      running = read().finally(() => (running = null));
    }
    await running;
  };
}
