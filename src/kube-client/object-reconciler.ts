/**
 * Reconciles one object with its desired state: reads it, compares it, and updates it with a resourceVersion precondition.
 *
 * The caller runs `keep` in its control loop, and calls `invalidate` when the object may have changed. If neither the object nor the
 * desired state has changed, no request is sent.
 */
import type { ObjectLocation } from './paths.ts';
import { create, getOrThrow, remove, update, type RequestOptions } from './requests.ts';
import type { KubeObject } from './objects.ts';
import { managedBy, writersOf } from './owner.ts';
import { Backoff, type BackoffOptions } from '../runtime/backoff.ts';
import { defaultRequestTimeoutMs, type KubeClient } from './client.ts';
import { isObjectNotFound, KubeError, isWriteRace, nullIfObjectNotFound } from './errors.ts';
import { retryOnConflict } from './retry-on-conflict.ts';
import type { MonotonicClock } from '../runtime/ports.ts';

interface ObjectReconcilerOptions<T> {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly place: ObjectLocation<T>;
  /** Returns the field paths that differ; empty if no update is needed. */
  readonly drift: (stored: T, desired: T) => readonly string[];
  /** Adds to the desired state what depends on the object that was just read, which is null if there is none. */
  readonly complete?: (desired: T, stored: T | null) => T;
  /** The back-off between repairs of an object that somebody else keeps changing. */
  readonly backoff?: BackoffOptions;
}

export interface ReconcileWriteOptions {
  /** Aborts reads, and prevents new writes. A sent write is always awaited, because it may be stored even after an abort. */
  readonly signal: AbortSignal;
  /** Returns the timeout for a write, and is called right before each. Throws if this process may not write, as after losing leadership. */
  readonly writeTimeoutMs: () => number;
  readonly mayCreate: boolean;
  /** Annotations that an update removes. They cause no update by themselves. */
  readonly droppedAnnotations?: readonly string[];
}

export type ReconcileResult =
  /**
   * The object is as desired. `changed` lists the field paths that had to be written; `wasEdited` says that somebody else had changed or
   * deleted the object.
   */
  | { readonly kind: 'kept'; readonly changed: readonly string[]; readonly wasEdited: boolean }
  /** Somebody else keeps changing the object, so the next repair waits. */
  | { readonly kind: 'contested'; readonly waitMs: number }
  /** This process may not create the object. `rejection` is the Forbidden error, or null if the caller ruled it out. */
  | { readonly kind: 'missing'; readonly rejection: KubeError | null };

/** LIMIT: two installations that fight over an object each write it only this often. */
const repairCapMs = 30_000;
/** LIMIT: after this long without a change, the other writer has stopped, and the back-off is reset. */
const quietMs = 2 * repairCapMs;
/** LIMIT: a forbidden create is retried this often. That is cheap, and a new permission is used soon. */
const createRejectedMs = 10_000;
const fieldManager = 'lockwarden';

export class ObjectReconciler<T extends KubeObject> {
  readonly #options: ObjectReconcilerOptions<T>;
  readonly #repairs: Backoff;
  #applied: T | null = null;
  #createdUid: string | null = null;
  #mayHaveChanged = true;
  #lastRepairAt = -Infinity;
  #nextRepairAt = -Infinity;
  #rejected: { readonly rejection: KubeError; readonly at: number } | null = null;

  constructor(options: ObjectReconcilerOptions<T>) {
    this.#options = options;
    this.#repairs = new Backoff({ capMs: repairCapMs, ...options.backoff });
  }

  /** The desired state that was last written or found stored; null before the first success. */
  get applied(): T | null {
    return this.#applied;
  }

  /** Whether this process created the stored object, rather than somebody else under the same name. */
  isCreator(stored: T): boolean {
    return (stored.metadata?.uid ?? '') === this.#createdUid;
  }

  /** Makes the next `keep` read the object again. */
  invalidate(): void {
    this.#mayHaveChanged = true;
  }

  /** Creates or updates the object if it differs from `desired`. @throws KubeError, or what `writeTimeoutMs` throws */
  async keep(desired: T, conditions: ReconcileWriteOptions): Promise<ReconcileResult> {
    const isApplied = desired === this.#applied || JSON.stringify(desired) === JSON.stringify(this.#applied);
    // Remember the caller's instance, so that the next call can compare by reference instead of by JSON.
    if (isApplied) this.#applied = desired;
    if (isApplied && !this.#mayHaveChanged) return { kind: 'kept', changed: [], wasEdited: false };
    try {
      return await retryOnConflict(() => this.#keepOnce(desired, isApplied, conditions), isConflict);
    } catch (error) {
      this.#mayHaveChanged = true;
      throw error;
    }
  }

  /** Deletes the object if `isOurs` accepts it, and resolves to whether it did. @throws KubeError */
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
  ): Promise<ReconcileResult> {
    const { drift, complete } = this.#options;
    // INVARIANT: cleared before the read, so that a change during the read causes another.
    this.#mayHaveChanged = false;
    const stored = await this.read(conditions.signal);
    const whole = complete?.(desired, stored) ?? desired;
    const wanted = stored === null ? whole : withoutForeignLabels(stored, whole);
    const changed = stored === null ? ['the whole object'] : drift(stored, wanted);
    // A repair undoes somebody else's change: the desired state is the same as before, or an object that was stored is gone.
    const isRepair = isApplied || (stored === null && this.#applied !== null);
    if (changed.length > 0) {
      const waitMs = isRepair ? this.#nextRepairAt - this.#options.clock.monotonicMs() : 0;
      if (waitMs > 0) {
        this.#mayHaveChanged = true;
        return { kind: 'contested', waitMs };
      }
      if (stored === null) {
        const missing = await this.#create(wanted, conditions);
        this.#mayHaveChanged ||= missing !== null;
        if (missing !== null) return missing;
      } else await this.#replace(stored, wanted, conditions);
      if (isRepair) this.#delayNextRepair();
    }
    this.#rejected = null;
    this.#applied = desired;
    return { kind: 'kept', changed, wasEdited: isRepair && changed.length > 0 };
  }

  /** Reads the object from the API server. Null if the object does not exist. @throws KubeError */
  read(signal: AbortSignal): Promise<T | null> {
    return getOrThrow(this.#options.client, this.#options.place, { signal }).catch(nullIfObjectNotFound);
  }

  /** Updates the object to `desired`. Of the metadata, only labels and dropped annotations change, so the resourceVersion stays. */
  async #replace(stored: T, desired: T, conditions: ReconcileWriteOptions): Promise<void> {
    const { client, place } = this.#options;
    const labels = { ...stored.metadata?.labels, ...desired.metadata?.labels };
    const metadata = { ...withoutAnnotations(stored, conditions.droppedAnnotations ?? []), labels };
    await update(client, place, { ...desired, metadata }, writeOptions(conditions));
  }

  /** Creates the object, and resolves to null; or to a `missing` result if this process may not create it. */
  async #create(desired: T, conditions: ReconcileWriteOptions): Promise<ReconcileResult | null> {
    const { client, clock, place } = this.#options;
    if (!conditions.mayCreate) return { kind: 'missing', rejection: null };
    const at = clock.monotonicMs();
    if (this.#rejected === null || at - this.#rejected.at >= createRejectedMs) {
      try {
        const created = await create(client, place, desired, writeOptions(conditions));
        this.#createdUid = created.metadata?.uid ?? '';
        return null;
      } catch (error) {
        // A missing `create` permission is the administrator's decision, so it is a result. Other errors may be transient.
        if (!(error instanceof KubeError) || error.missing?.verb !== 'create') throw error;
        this.#rejected = { rejection: error, at };
      }
    }
    return { kind: 'missing', rejection: this.#rejected.rejection };
  }

  /**
   * Sets the earliest time of the next repair. The first change by somebody else is undone at once; if more follow soon, each repair waits
   * longer.
   */
  #delayNextRepair(): void {
    const now = this.#options.clock.monotonicMs();
    if (now - this.#lastRepairAt > quietMs) this.#repairs.reset();
    this.#lastRepairAt = now;
    this.#nextRepairAt = now + this.#repairs.nextMs();
  }
}

/**
 * The request options for a write. Call it right before the write, because it checks that this process may still write.
 *
 * @throws KubeError, or what `writeTimeoutMs` throws
 */
function writeOptions(conditions: ReconcileWriteOptions): RequestOptions {
  if (conditions.signal.aborted) throw new KubeError('aborted', 'the object is not kept any more');
  const timeoutMs = Math.min(conditions.writeTimeoutMs(), defaultRequestTimeoutMs);
  return { query: { fieldManager }, timeoutMs };
}

function withoutAnnotations({ metadata }: KubeObject, keys: readonly string[]): KubeObject['metadata'] {
  if (keys.length === 0) return metadata;
  const kept = Object.entries(metadata?.annotations ?? {}).filter(([key]) => !keys.includes(key));
  return { ...metadata, annotations: Object.fromEntries(kept) };
}

/** Whether this field of the object was written by an `ObjectReconciler`, of any process, and by nobody else. */
export function isReconciled(stored: KubeObject, field: readonly string[]): boolean {
  const writers = writersOf(stored, field);
  return writers.length > 0 && writers.every((each) => each === fieldManager);
}

/**
 * Returns `desired` without the labels that somebody else has set on the stored object. A GitOps tool would set them again without end, and
 * Helm 4 would fail with a conflict. Labels under `lockwarden.dev/` are state, which only lockwarden knows.
 */
export function withoutForeignLabels<T extends KubeObject>(stored: T, desired: T): T {
  const isOurs = ([key]: readonly [string, unknown]): boolean =>
    key.startsWith('lockwarden.dev/') ||
    writersOf(stored, ['metadata', 'labels', key]).every((writer) => writer === fieldManager);
  const wanted = { ...desired.metadata?.labels, ...installerLabel(stored) };
  const labels = Object.fromEntries(Object.entries(wanted).filter(isOurs));
  return { ...desired, metadata: { ...desired.metadata, labels } };
}

/** The label that names the tool which installed an object. */
function installerLabel({ metadata }: KubeObject): Readonly<Record<string, string>> {
  const manager = metadata?.labels?.[managedBy] ?? '';
  return manager === '' ? {} : { [managedBy]: manager };
}

function isConflict(error: unknown): boolean {
  return isWriteRace(error) || isObjectNotFound(error);
}
