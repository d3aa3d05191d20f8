/**
 * Reads what replicas have shared about one lock directly from its ConfigMap. The webhook needs this before it rejects a second pod that
 * uses the holder's identity, because a lagging watch is not good enough for that decision (`core/second-pod.ts`).
 */
import { admissionLookupDeadlineMs } from '../../kube-client/holder-processes.ts';
import type { ConfigMap } from '../../kube-client/objects.ts';
import { get } from '../../kube-client/requests.ts';
import { configMaps } from '../../kube-client/resources.ts';
import type { LockRef } from '../../core/lock.ts';
import { holderPodInSharedFacts } from '../../core/second-pod.ts';
import { noSharedLockFacts, type SharedLockFacts } from '../../core/shared-facts.ts';
import { lockFactsInConfigMap, factsConfigMapNameOf } from './fact-shard.ts';
import type { PickDependencies } from '../replica/context.ts';

type Options = PickDependencies<'client' | 'clock' | 'memories' | 'sleep', 'namespace'>;

export class LockFactsConfigMapReader {
  readonly #options: Options;
  /** The ConfigMap reads in flight, by name. Admission requests share them, so a flood causes only one read of each at a time. */
  readonly #inFlight = new Map<string, Promise<ConfigMap | null>>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Reads what replicas have shared about a lock, such as its holder's pod. Null if the read fails or is late. Never throws. */
  read(lock: LockRef, deadlineMs = admissionLookupDeadlineMs): Promise<SharedLockFacts | null> {
    const answered = new AbortController();
    const overdue = this.#options.sleep(deadlineMs, answered.signal).then(() => null);
    return Promise.race([this.#read(lock).catch(() => null), overdue]).finally(() => answered.abort());
  }

  async #read(lock: LockRef): Promise<SharedLockFacts> {
    const { memories, clock } = this.#options;
    const facts =
      lockFactsInConfigMap(await this.#shard(factsConfigMapNameOf(lock)), lock) ?? noSharedLockFacts;
    memories.addSharedFacts(lock, facts, clock.monotonicMs());
    // This replica knows the holder's pod, but the shared ConfigMap does not, for example because somebody has deleted the ConfigMap. So
    // the replica publishes what it knows about this lock again. Until then no replica rejects another pod that uses the holder's identity.
    if (holderPodInSharedFacts(memories.memoryOf(lock).known)?.uid !== holderPodInSharedFacts(facts)?.uid)
      memories.publishAgain(lock);
    return facts;
  }

  #shard(name: string): Promise<ConfigMap | null> {
    const { client, config } = this.#options;
    const place = { ...configMaps, namespace: config.namespace, name };
    const request =
      this.#inFlight.get(name) ??
      get(client, place, { timeoutMs: admissionLookupDeadlineMs, isRepeated: false }).finally(() =>
        this.#inFlight.delete(name),
      );
    this.#inFlight.set(name, request);
    return request;
  }
}
