/** Tells the keeper of fences what this replica knows of the Leases of a fence. */
import { KubeError, nullOnErrorKind } from '../../api-server/errors.ts';
import { readPodByName } from '../../api-server/pod-reports.ts';
import type { LockRef } from '../../core/lock.ts';
import type { LockFence } from '../../enforcement/fence/api.ts';
import {
  podServiceAccountInfoOf,
  leasesComparedPerFenceMax,
  fenceLockHolderOf,
  holderPodNamedInIdentity,
  leaseIfLive,
  type FenceNamespaceLeases,
  type PodServiceAccountInfo,
} from '../../enforcement/fence/lease-facts.ts';
import type { PickDependencies } from './context.ts';

type Sources = PickDependencies<'client' | 'clock' | 'memories'>;

export class FenceLeaseStateReader {
  readonly #sources: Sources;
  readonly #locksIn: (namespace: string) => readonly LockRef[];
  /** The ServiceAccount of each holder, cached by its term, so that its pod is read once. */
  readonly #accounts = new WeakMap<object, PodServiceAccountInfo>();

  constructor(sources: Sources, locksIn: (namespace: string) => readonly LockRef[]) {
    this.#sources = sources;
    this.#locksIn = locksIn;
  }

  async of({ namespace, lock: name }: LockFence, signal: AbortSignal): Promise<FenceNamespaceLeases> {
    const { memories, clock } = this.#sources;
    const lock = { kind: 'Lease', namespace, name } as const;
    const at = clock.monotonicMs();
    const now = memories.serverTimeAt(at);
    const liveLeases = this.#locksIn(namespace)
      .slice(0, leasesComparedPerFenceMax)
      .flatMap((each) => {
        const shown = each.kind === 'Lease' ? memories.shown(each, at) : null;
        return shown === null ? [] : leaseIfLive(each.name, shown.state, { ...shown, now });
      });
    // The state and its age are taken together, before the request for the pod.
    const [memory, observation] = [memories.memoryOf(lock), memories.shown(lock, at)?.observation ?? null];
    const account = await this.#accountOf(lock, signal);
    return { holder: fenceLockHolderOf(memory, account, { observation, now }), liveLeases };
  }

  async #accountOf(lock: LockRef, signal: AbortSignal): Promise<PodServiceAccountInfo> {
    const { client, memories } = this.#sources;
    const memory = memories.memoryOf(lock);
    const [term, pod] = [memory.stored?.term, holderPodNamedInIdentity(lock, memory)];
    if (term === undefined || pod === null) return podServiceAccountInfoOf(null);
    try {
      const account =
        this.#accounts.get(term) ??
        podServiceAccountInfoOf(await readPodByName(client, pod, signal).catch(nullOnErrorKind('forbidden')));
      this.#accounts.set(term, account);
      return account;
    } catch (error) {
      // A pod that cannot be read must not keep the fence from being written, or from opening after its lock has expired. The next pass
      // asks again.
      if (error instanceof KubeError && !signal.aborted) return podServiceAccountInfoOf(null);
      throw error;
    }
  }
}
