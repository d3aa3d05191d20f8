/**
 * Keeps one object of the cluster in its desired state.
 *
 * The object is read, compared, and replaced only if its version is unchanged. The owner calls `keep` in its control loop, and `invalidate` when
 * the object may have changed. If neither the object nor the desired state has changed, no request is sent.
 */
import { Backoff, type BackoffOptions } from '../runtime/backoff.ts';
import { timeoutMsDefault, type KubeClient } from './client.ts';
import { isKind, isMissing, KubeError } from './errors.ts';
import { objectAt, textAt, type JsonObject } from '../core/locks/json.ts';
import { retryOnConflict } from './retry-on-conflict.ts';
import type { MonotonicClock } from '../runtime/ports.ts';

export interface KeptObjectOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  /** The path of the object's collection. */
  readonly collection: string;
  readonly name: string;
  /** The paths at which the stored object differs from the desired one; empty: it need not be written. */
  readonly drift: (stored: JsonObject, desired: JsonObject) => readonly string[];
  /** Delays between repairs of an object that somebody else keeps changing. */
  readonly backoff?: BackoffOptions;
}

export interface WriteConditions {
  /** Aborts reads only. A write is always awaited, because it may be stored once it was sent. */
  readonly signal: AbortSignal;
  /** Called right before each write. Returns its timeout, or throws if this process may no longer write. */
  readonly writeTimeoutMs: () => number;
  /** Whether to create the object if it does not exist. */
  readonly mayCreate: boolean;
}

export type KeepResult =
  /** It is as desired. `changed`: the paths that were written; `wasEdited`: somebody else had changed or deleted it. */
  | { readonly kind: 'kept'; readonly changed: readonly string[]; readonly wasEdited: boolean }
  /** Somebody else keeps changing it, so the next repair has to wait. */
  | { readonly kind: 'contested'; readonly waitMs: number }
  /** It does not exist, and may not be created. `refusal`: what the API server said, if it was asked. */
  | { readonly kind: 'missing'; readonly refusal: KubeError | null };

/** LIMIT: two lockwardens that disagree about an object each write it about once in half a minute. */
const repairCapMs = 30_000;
/** LIMIT: if an object needs no repair for twice that long, the conflict is over. */
const quietMs = 2 * repairCapMs;
/** LIMIT: a newly granted create permission is used within ten seconds. One refused request in that time is cheap. */
const createRefusedMs = 10_000;

export class KeptObject {
  readonly #options: KeptObjectOptions;
  readonly #path: string;
  readonly #repairs: Backoff;
  /** The state that the API server is known to have stored; null: none yet. */
  #applied: JsonObject | null = null;
  /** The uid of the object that this process created last. */
  #createdUid: string | null = null;
  #mayHaveChanged = true;
  #lastRepairAt = -Infinity;
  #nextRepairAt = -Infinity;
  #refused: { readonly refusal: KubeError; readonly at: number } | null = null;

  constructor(options: KeptObjectOptions) {
    this.#options = options;
    this.#path = `${options.collection}/${options.name}`;
    this.#repairs = new Backoff({ capMs: repairCapMs, ...options.backoff });
  }

  /** The state that was stored last; null: none was. */
  get applied(): JsonObject | null {
    return this.#applied;
  }

  /** Whether this process created the object, rather than somebody else with the same name. */
  isCreator(stored: JsonObject): boolean {
    return textAt(stored, 'metadata', 'uid') === this.#createdUid;
  }

  /** The object may have changed in the cluster: the next `keep` reads it. */
  invalidate(): void {
    this.#mayHaveChanged = true;
  }

  /** Writes `desired` if the stored object differs from it. @throws KubeError, or what `writeTimeoutMs` throws */
  async keep(desired: JsonObject, conditions: WriteConditions): Promise<KeepResult> {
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
  remove(isOurs: (stored: JsonObject) => boolean, signal: AbortSignal): Promise<boolean> {
    const { client } = this.#options;
    return retryOnConflict(async () => {
      const stored = await this.read(signal);
      if (stored === null || !isOurs(stored)) return false;
      const { uid, resourceVersion } = objectAt(stored, 'metadata');
      const preconditions = { uid, resourceVersion };
      await client.request({ method: 'DELETE', path: this.#path, body: { preconditions }, signal });
      this.#applied = null;
      return true;
    }, isConflict);
  }

  async #keepOnce(desired: JsonObject, isApplied: boolean, conditions: WriteConditions): Promise<KeepResult> {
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
    this.#refused = null;
    this.#applied = desired;
    return { kind: 'kept', changed, wasEdited: isApplied && changed.length > 0 };
  }

  /** The stored object; null: it does not exist. @throws KubeError */
  async read(signal: AbortSignal): Promise<JsonObject | null> {
    try {
      const { body } = await this.#options.client.request({ method: 'GET', path: this.#path, signal });
      return objectAt(body);
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  /** Preserves the stored metadata. Its resource version makes the write a compare-and-swap. */
  async #replace(stored: JsonObject, desired: JsonObject, conditions: WriteConditions): Promise<void> {
    const metadata = objectAt(stored, 'metadata');
    const labels = { ...objectAt(metadata, 'labels'), ...objectAt(desired, 'metadata', 'labels') };
    const body = { ...desired, metadata: { ...metadata, labels } };
    await this.#write('PUT', this.#path, body, conditions);
  }

  /** Resolves to null if the object was created. */
  async #create(desired: JsonObject, conditions: WriteConditions): Promise<KeepResult | null> {
    const { clock, collection } = this.#options;
    if (!conditions.mayCreate) return { kind: 'missing', refusal: null };
    const at = clock.monotonicMs();
    if (this.#refused === null || at - this.#refused.at >= createRefusedMs) {
      try {
        this.#createdUid = textAt(
          await this.#write('POST', collection, desired, conditions),
          'metadata',
          'uid',
        );
        return null;
      } catch (error) {
        // Other errors may be transient. A missing create permission is the administrator's decision.
        if (!(error instanceof KubeError) || error.missing?.verb !== 'create') throw error;
        this.#refused = { refusal: error, at };
      }
    }
    return { kind: 'missing', refusal: this.#refused.refusal };
  }

  async #write(
    method: 'PUT' | 'POST',
    path: string,
    body: JsonObject,
    conditions: WriteConditions,
  ): Promise<unknown> {
    if (conditions.signal.aborted) throw new KubeError('aborted', 'the object is not kept any more');
    const timeoutMs = Math.min(conditions.writeTimeoutMs(), timeoutMsDefault);
    const query = { fieldManager: 'lockwarden' };
    return (await this.#options.client.request({ method, path, query, body, timeoutMs })).body;
  }

  /** The first repair comes at once. When the object is changed again soon, the next one waits, longer each time. */
  #delayNextRepair(): void {
    const now = this.#options.clock.monotonicMs();
    if (now - this.#lastRepairAt > quietMs) this.#repairs.reset();
    this.#lastRepairAt = now;
    this.#nextRepairAt = now + this.#repairs.nextMs();
  }
}

const managerLabel = 'app.kubernetes.io/managed-by';

/**
 * `desired`, with the label of the tool that installed the object. That tool applies the label again, and Helm 4 fails with a conflict if
 * it was changed. Earlier releases did change it, so an object of a Helm release gets Helm's value back.
 */
function withManagerOf(stored: JsonObject, desired: JsonObject): JsonObject {
  const isHelms = textAt(stored, 'metadata', 'annotations', 'meta.helm.sh/release-name') !== '';
  const manager = isHelms ? 'Helm' : textAt(stored, 'metadata', 'labels', managerLabel);
  if (manager === '') return desired;
  const labels = { ...objectAt(desired, 'metadata', 'labels'), [managerLabel]: manager };
  return { ...desired, metadata: { ...objectAt(desired, 'metadata'), labels } };
}

/** Whether somebody else has written between the read and the write. */
function isConflict(error: unknown): boolean {
  return isKind(error, 'conflict') || isKind(error, 'already-exists') || isMissing(error);
}
