/**
 * Keeps the policy store up to date: one watch for each kind of policy, and one on namespaces for their labels.
 *
 * The CRDs are optional: without them there are no policies. They may be installed or removed at any time.
 */
import { EventEmitter } from 'node:events';
import type { KubeError } from '../api-server/errors.ts';
import { objectAt } from '../api-server/json.ts';
import { labelsOf, type VanishedObject, type WatchedObject } from '../api-server/resource.ts';
import { Watch, type WatchSink } from '../api-server/watch.ts';
import { apiGroup, clusterLockPolicy, lockPolicy } from '../policy/api.ts';
import { nodeNamespace } from '../policy/built-in.ts';
import { namesLeasesOf } from '../policy/classes.ts';
import { describePolicy, type PolicyRef } from '../policy/policy-ref.ts';
import { PolicyStore } from '../policy/store.ts';
import type { Context } from './context.ts';
import type { LockWatches } from './lock-watch.ts';

interface WatchedPolicy {
  latest: WatchedObject;
  /** Refusals by this replica that are not yet written to the status. */
  unwrittenRejections: number;
}

/** LIMIT: a policy must take effect within two seconds, and a list of five thousand should count as one change. */
const debounceMs = 100;
/** LIMIT: the first policy should take effect soon after the CRDs are installed. */
const backoff = { capMs: 5_000 };
/** LIMIT: a starting API server does not serve custom resources at once. Three 404 responses span about ten seconds. */
const notFoundMax = 3;

/** Emits `change` if the store has changed, and `update` after any watch event, even one about a status. Both are debounced. */
export class Policies extends EventEmitter<{ change: []; update: [] }> {
  readonly store: PolicyStore;
  /** By `describePolicy`. */
  readonly watched = new Map<string, WatchedPolicy>();
  readonly #context: Context;
  readonly #locks: LockWatches;
  readonly #watches: Watch[];
  #emittedVersion = 0;
  #debounce: NodeJS.Timeout | undefined;

  constructor(context: Context, locks: LockWatches) {
    super();
    const { config, client, clock, logger } = context;
    const options = { clock, logger, backoff };
    this.store = new PolicyStore(config.namespace);
    this.#context = context;
    this.#locks = locks;
    this.#watches = [lockPolicy, clusterLockPolicy].map(
      ({ kind, plural }) =>
        new Watch(client, { path: `/apis/${apiGroup}/v1alpha1/${plural}` }, this.#policySink(kind), options),
    );
    const namespaces = { path: '/api/v1/namespaces', metadataOnly: true };
    this.#watches.push(new Watch(client, namespaces, this.#namespaceSink(), options));
  }

  start(): void {
    for (const watch of this.#watches) watch.start();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#watches.map((watch) => watch.stop()));
    clearTimeout(this.#debounce);
  }

  /** `policy` is the name that a decision gives. */
  countRejection(policy: string): void {
    const watched = this.watched.get(policy);
    if (watched !== undefined) watched.unwrittenRejections += 1;
  }

  #policySink(kind: PolicyRef['kind']): WatchSink {
    const { logger } = this.#context;
    const put = (object: WatchedObject): void =>
      this.#put({ kind, namespace: object.namespace, name: object.name }, object);
    const remove = ({ namespace, name }: VanishedObject): void => {
      const ref = { kind, namespace, name };
      this.store.delete(ref);
      this.#forget(ref);
      logger.info({ policy: describePolicy(ref) }, 'lock policy deleted');
    };
    let notFound = 0;
    return {
      ...this.#sink(kind, put, remove),
      connected: () => {
        notFound = 0;
      },
      disconnected: (error, retryInMs) => {
        if (error.kind !== 'not-found') {
          this.#interrupted(kind, error, retryInMs);
          return;
        }
        notFound += 1;
        if (notFound === 1) this.#synced(kind);
        if (notFound !== notFoundMax) return;
        const deleted = this.store.deleteAll(kind);
        for (const ref of deleted) this.#forget(ref);
        if (deleted.length > 0) logger.warn({ kind }, 'lock policies are gone with their CRD');
      },
    };
  }

  #namespaceSink(): WatchSink {
    const put = ({ name, object }: WatchedObject): void => {
      this.store.putNamespace(name, labelsOf(object));
      this.#emitSoon();
    };
    const remove = ({ name }: VanishedObject): void => {
      this.store.deleteNamespace(name);
      this.#context.memories.namespaceDeleted(name);
      this.#emitSoon();
    };
    return this.#sink('Namespace', put, remove);
  }

  #sink(kind: string, put: WatchSink['added'], remove: WatchSink['deletedUnseen']): WatchSink {
    return {
      listed: (objects) => objects.forEach(put),
      synced: () => this.#synced(kind),
      added: put,
      modified: put,
      deleted: remove,
      deletedUnseen: remove,
      connected: () => undefined,
      disconnected: (error, retryInMs) => this.#interrupted(kind, error, retryInMs),
    };
  }

  #put(ref: PolicyRef, latest: WatchedObject): void {
    const { logger } = this.#context;
    const policy = describePolicy(ref);
    const known = this.watched.get(policy);
    const generation = generationOf(latest);
    // Changes of the status or the labels keep the generation, and do not affect the store.
    const isSameSpec = known?.latest.uid === latest.uid && generationOf(known.latest) === generation;
    if (known === undefined) this.watched.set(policy, { latest, unwrittenRejections: 0 });
    else known.latest = latest;
    this.#emitSoon();
    if (isSameSpec) return;

    const parsed = this.store.put({ ref, generation, spec: latest.object['spec'] });
    if (parsed.ok) logger.info({ policy, generation }, 'lock policy in force');
    else {
      const faults = parsed.faults.map(({ field, why }) => `${field}: ${why}`);
      logger.warn({ policy, generation, faults }, 'lock policy invalid, its last good state stays in force');
    }
  }

  #forget(ref: PolicyRef): void {
    this.watched.delete(describePolicy(ref));
    this.#emitSoon();
  }

  #synced(kind: string): void {
    // This comes first, so that the initial sync also waits for the Leases of nodes.
    if (namesLeasesOf(this.store, nodeNamespace)) this.#locks.includeNodes();
    this.#context.sync.listed(kind);
    this.#emitSoon();
  }

  #interrupted(kind: string, error: KubeError, retryInMs: number): void {
    this.#context.logger.warn({ kind, reason: error.message, retryInMs }, 'watch on policies interrupted');
  }

  #emitSoon(): void {
    this.#debounce ??= setTimeout(() => {
      this.#debounce = undefined;
      if (this.store.version !== this.#emittedVersion) {
        this.#emittedVersion = this.store.version;
        if (namesLeasesOf(this.store, nodeNamespace)) this.#locks.includeNodes();
        this.emit('change');
      }
      this.emit('update');
    }, debounceMs);
  }
}

function generationOf({ object }: WatchedObject): number {
  const { generation } = objectAt(object, 'metadata');
  return typeof generation === 'number' ? generation : 0;
}
