/** Tells the reconciler what this replica knows: who holds a fence's Lease, and which Leases in its namespace are unexpired. */
import { KubeError, nullOnErrorKind } from '../../../kube-client/errors.ts';
import { readPodByName } from '../../../kube-client/pod-reports.ts';
import type { LockRef } from '../../../core/lock.ts';
import type { LockFence } from '../api.ts';
import {
  podAccountOf,
  searchedLeasesMax,
  fenceLockHolderOf,
  namedHolderPod,
  leaseIfUnexpired,
  type FenceLeases,
  type PodAccount,
} from '../lease-facts.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';

type Sources = PickDependencies<'client' | 'clock' | 'memories'>;

export class FenceLeaseReader {
  readonly #sources: Sources;
  readonly #locksIn: (namespace: string) => readonly LockRef[];
  /** Caches the account of the holder's pod for each leadership term, so that the pod is read only once. */
  readonly #accounts = new WeakMap<object, PodAccount>();

  constructor(sources: Sources, locksIn: (namespace: string) => readonly LockRef[]) {
    this.#sources = sources;
    this.#locksIn = locksIn;
  }

  async of({ namespace, lock: name }: LockFence, signal: AbortSignal): Promise<FenceLeases> {
    const { memories, clock } = this.#sources;
    const lock = { kind: 'Lease', namespace, name } as const;
    const at = clock.monotonicMs();
    const now = memories.serverTimeAt(at);
    const liveLeases = this.#locksIn(namespace)
      .slice(0, searchedLeasesMax)
      .flatMap((each) => {
        const shown = each.kind === 'Lease' ? memories.shown(each, at) : null;
        return shown === null ? [] : leaseIfUnexpired(each.name, shown.state, { ...shown, now });
      });
    // Read both before the request for the pod, so that they describe one moment.
    const memory = memories.memoryOf(lock);
    const observation = memories.shown(lock, at)?.observation ?? null;
    const account = await this.#accountOf(lock, signal);
    return { holder: fenceLockHolderOf(memory, account, { observation, now }), liveLeases };
  }

  async #accountOf(lock: LockRef, signal: AbortSignal): Promise<PodAccount> {
    const { client, memories } = this.#sources;
    const memory = memories.memoryOf(lock);
    const term = memory.stored?.term;
    const pod = namedHolderPod(lock, memory);
    if (term === undefined || pod === null) return podAccountOf(null);
    try {
      const account =
        this.#accounts.get(term) ??
        podAccountOf(await readPodByName(client, pod, signal).catch(nullOnErrorKind('forbidden')));
      this.#accounts.set(term, account);
      return account;
    } catch (error) {
      // The next reconciliation tries again. The error must not keep the fence from being written, or from allowing writes again after the
      // lease has expired.
      if (error instanceof KubeError && !signal.aborted) return podAccountOf(null);
      throw error;
    }
  }
}
