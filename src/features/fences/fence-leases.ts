/**
 * Supplies the controller of fences with what this replica knows for a fence: who holds the fence's Lease, and which Leases in its
 * namespace are unexpired.
 */
import { KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import { readPodByName } from '../../kube-client/pod-reports.ts';
import type { LockRef } from '../../core/lock.ts';
import type { LockFence } from './api.ts';
import {
  podServiceAccountInfoOf,
  leasesSearchedForSecondLockMax,
  fenceLockHolderOf,
  holderPodNamedInIdentity,
  leaseIfUnexpired,
  type FenceNamespaceLeases,
  type PodServiceAccountInfo,
} from './lease-facts.ts';
import type { PickDependencies } from '../../webhook/replica/context.ts';

type Sources = PickDependencies<'client' | 'clock' | 'memories'>;

export class FenceLeaseStateReader {
  readonly #sources: Sources;
  readonly #locksIn: (namespace: string) => readonly LockRef[];
  /** The ServiceAccount of each holder's pod, cached by leadership term, so that the pod is read only once. */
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
      .slice(0, leasesSearchedForSecondLockMax)
      .flatMap((each) => {
        const shown = each.kind === 'Lease' ? memories.shown(each, at) : null;
        return shown === null ? [] : leaseIfUnexpired(each.name, shown.state, { ...shown, now });
      });
    // The Lease's state and last renewal are read together, before the request for the pod, so that they describe one moment.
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
      // If the holder's pod cannot be read, its ServiceAccount counts as unknown, and the next reconciliation tries again. The error must
      // not keep the fence's admission policy from being written, or from allowing writes again after the lock has expired.
      if (error instanceof KubeError && !signal.aborted) return podServiceAccountInfoOf(null);
      throw error;
    }
  }
}
