/**
 * Keeps one object of the cluster in its desired state.
 *
 * The object is read, compared, and replaced only if its version is unchanged. The owner calls `keep` in its control loop, and `invalidate` when
 * the object may have changed. If neither the object nor the desired state has changed, no request is sent.
 */
import type { ObjectApiLocation } from './paths.ts';
import { create, getOrThrow, remove, update, type RequestOptions } from './requests.ts';
import type { KubeObject } from './objects.ts';
import { Backoff, type BackoffOptions } from '../runtime/backoff.ts';
import { defaultRequestTimeoutMs, type KubeClient } from './client.ts';
import { isKubeErrorOfKind, isObjectNotFoundError, KubeError } from './errors.ts';
import { retryOnConflict } from './retry-on-conflict.ts';
import type { MonotonicClock } from '../runtime/ports.ts';

export interface ObjectReconcilerOptions<T> {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly place: ObjectApiLocation<T>;
  /** The paths at which the stored object differs from the desired one; empty: it need not be written. */
  readonly drift: (stored: T, desired: T) => readonly string[];
  /** Delays between repairs of an object that somebody else keeps changing. */
  readonly backoff?: BackoffOptions;
}

export interface ReconcileWriteOptions {
  /** Aborts reads only. A write is always awaited, because it may be stored once it was sent. */
  readonly signal: AbortSignal;
  /** Called right before each write. Returns its timeout, or throws if this process may no longer write. */
  readonly writeTimeoutMs: () => number;
  /** Whether to create the object if it does not exist. */
  readonly mayCreate: boolean;
}

export type ObjectReconcileResult =
  /** The object is as desired. `changed`: the paths that were written; `wasEdited`: somebody else had changed or deleted it. */
  | { readonly kind: 'kept'; readonly changed: readonly string[]; readonly wasEdited: boolean }
  /** Somebody else keeps changing the object, so the next repair has to wait. */
  | { readonly kind: 'contested'; readonly waitMs: number }
  /** The object does not exist, and may not be created. `rejection`: what the API server said, if it was asked. */
  | { readonly kind: 'missing'; readonly rejection: KubeError | null };

/** LIMIT: two lockwardens that disagree about an object each write it about once in half a minute. */
const repairCapMs = 30_000;
/** LIMIT: if an object needs no repair for twice that long, the conflict is over. */
const quietMs = 2 * repairCapMs;
/** LIMIT: a newly granted create permission is used within ten seconds. One rejected request in that time is cheap. */
const createRejectedMs = 10_000;

export class ObjectReconciler<T extends KubeObject> {
  readonly #options: ObjectReconcilerOptions<T>;
  readonly #repairs: Backoff;
  /** The state that the API server is known to have stored; null: none yet. */
  #applied: T | null = null;
  /** The uid of the object that this process created last. */
  #createdUid: string | null = null;
  #mayHaveChanged = true;
  #lastRepairAt = -Infinity;
  #nextRepairAt = -Infinity;
  #rejected: { readonly rejection: KubeError; readonly at: number } | null = null;

  constructor(options: ObjectReconcilerOptions<T>) {
    this.#options = options;
    this.#repairs = new Backoff({ capMs: repairCapMs, ...options.backoff });
  }

  /** The state that was stored last; null: none was. */
  get applied(): T | null {
    return this.#applied;
  }

  /** Whether this process created the object, rather than somebody else with the same name. */
  isCreator(stored: T): boolean {
    return (stored.metadata?.uid ?? '') === this.#createdUid;
  }

  /** The object may have changed in the cluster: the next `keep` reads it. */
  invalidate(): void {
    this.#mayHaveChanged = true;
  }

  /** Writes `desired` if the stored object differs from it. @throws KubeError, or what `writeTimeoutMs` throws */
  async keep(desired: T, conditions: ReconcileWriteOptions): Promise<ObjectReconcileResult> {
    const isApplied = desired === this.#applied || JSON.stringify(desired) === JSON.stringify(this.#applied);
    // An equal object takes the place of the applied one, so that passing it again costs no comparison.
    if (isApplied) this.#applied = desired;
    if (isApplied && !this.#mayHaveChanged) return { kind: 'kept', changed: [], wasEdited: false };
    try {
      return await retryOnConflict(() => this.#keepOnce(desired, isApplied, conditions), isConflict);
    } catch (error) {
      this.#mayHaveChanged = true;
      throw error;
    }
  }

  /** Deletes the object if it exists and `isOurs`. Resolves to whether it did. @throws KubeError */
  remove(isOurs: (stored: T) => boolean, signal: AbortSignal): Promise<boolean> {
    const { client, place } = this.#options;
    return retryOnConflict(async () => {
      const stored = await this.read(signal);
      if (stored === null || !isOurs(stored)) return false;
      const { uid = '', resourceVersion = '' } = stored.metadata ?? {};
      await remove(client, place, { body: { preconditions: { uid, resourceVersion } }, signal });
      this.#applied = null;
      return true;
    }, isConflict);
  }

  async #keepOnce(
    desired: T,
    isApplied: boolean,
    conditions: ReconcileWriteOptions,
  ): Promise<ObjectReconcileResult> {
    const { drift } = this.#options;
    // INVARIANT: reset before the read, so that a change during the read causes another one.
    this.#mayHaveChanged = false;
    const stored = await this.read(conditions.signal);
    const wanted = stored === null ? desired : withManagerOf(stored, desired);
    const changed = stored === null ? ['the whole object'] : drift(stored, wanted);
    if (changed.length > 0) {
      const waitMs = isApplied ? this.#nextRepairAt - this.#options.clock.monotonicMs() : 0;
      if (waitMs > 0) {
        this.#mayHaveChanged = true;
        return { kind: 'contested', waitMs };
      }
      if (stored === null) {
        const missing = await this.#create(desired, conditions);
        // An object that is missing must not count as kept at the next call.
        this.#mayHaveChanged ||= missing !== null;
        if (missing !== null) return missing;
      } else await this.#replace(stored, wanted, conditions);
      if (isApplied) this.#delayNextRepair();
    }
    this.#rejected = null;
    this.#applied = desired;
    return { kind: 'kept', changed, wasEdited: isApplied && changed.length > 0 };
  }

  /** The stored object; null: it does not exist. @throws KubeError */
  async read(signal: AbortSignal): Promise<T | null> {
    try {
      return await getOrThrow(this.#options.client, this.#options.place, { signal });
    } catch (error) {
      if (isObjectNotFoundError(error)) return null;
      throw error;
    }
  }

  /** Preserves the stored metadata. Its resource version makes the write a compare-and-swap. */
  async #replace(stored: T, desired: T, conditions: ReconcileWriteOptions): Promise<void> {
    const { client, place } = this.#options;
    const labels = { ...stored.metadata?.labels, ...desired.metadata?.labels };
    await update(
      client,
      place,
      { ...desired, metadata: { ...stored.metadata, labels } },
      writeOptions(conditions),
    );
  }

  /** Resolves to null if the object was created. */
  async #create(desired: T, conditions: ReconcileWriteOptions): Promise<ObjectReconcileResult | null> {
    const { client, clock, place } = this.#options;
    if (!conditions.mayCreate) return { kind: 'missing', rejection: null };
    const at = clock.monotonicMs();
    if (this.#rejected === null || at - this.#rejected.at >= createRejectedMs) {
      try {
        const created = await create(client, place, desired, writeOptions(conditions));
        this.#createdUid = created.metadata?.uid ?? '';
        return null;
      } catch (error) {
        // Other errors may be transient. A missing create permission is the administrator's decision.
        if (!(error instanceof KubeError) || error.missing?.verb !== 'create') throw error;
        this.#rejected = { rejection: error, at };
      }
    }
    return { kind: 'missing', rejection: this.#rejected.rejection };
  }

  /** The first repair comes at once. When the object is changed again soon, the next one waits, longer each time. */
  #delayNextRepair(): void {
    const now = this.#options.clock.monotonicMs();
    if (now - this.#lastRepairAt > quietMs) this.#repairs.reset();
    this.#lastRepairAt = now;
    this.#nextRepairAt = now + this.#repairs.nextMs();
  }
}

/**
 * The options of a write, with the time that is left for it. Call it right before the write. @throws KubeError, or what `writeTimeoutMs`
 * throws
 */
function writeOptions(conditions: ReconcileWriteOptions): RequestOptions {
  if (conditions.signal.aborted) throw new KubeError('aborted', 'the object is not kept any more');
  const timeoutMs = Math.min(conditions.writeTimeoutMs(), defaultRequestTimeoutMs);
  return { query: { fieldManager: 'lockwarden' }, timeoutMs };
}

const managerLabel = 'app.kubernetes.io/managed-by';

/**
 * `desired`, with the label of the tool that installed the object. That tool applies the label again, and Helm 4 fails with a conflict if
 * it was changed. Earlier releases did change it, so an object of a Helm release gets Helm's value back.
 */
function withManagerOf<T extends KubeObject>({ metadata }: T, desired: T): T {
  const isHelms = (metadata?.annotations?.['meta.helm.sh/release-name'] ?? '') !== '';
  const manager = isHelms ? 'Helm' : (metadata?.labels?.[managerLabel] ?? '');
  if (manager === '') return desired;
  const labels = { ...desired.metadata?.labels, [managerLabel]: manager };
  return { ...desired, metadata: { ...desired.metadata, labels } };
}

/** Whether somebody else has written between the read and the write. */
function isConflict(error: unknown): boolean {
  return (
    isKubeErrorOfKind(error, 'conflict') ||
    isKubeErrorOfKind(error, 'already-exists') ||
    isObjectNotFoundError(error)
  );
}
