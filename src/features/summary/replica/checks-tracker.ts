/** Follows the checks of each namespace in a replica's policies, and remembers when they last gained something. Callers pass in all times. */
import { checksIn, gainBetween, type NamespaceChecks } from '../../../enforcing/gains.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { otherNamespaces, type ChecksEntry, type ChecksTable, type SeenChecks } from '../noted-checks.ts';

interface Followed extends NamespaceChecks, ChecksEntry {
  /** The namespace was created while this replica ran, and has had no lock yet. So no write has missed what its checks gain. */
  readonly isUnused: boolean;
  /** False while a lock has appeared in it, but the watch of namespaces has not shown it yet. */
  readonly isListed: boolean;
}

export class ChecksTracker {
  readonly #store: PolicyStore;
  readonly #followed = new Map<string, Followed>();
  #first: { readonly atMs: number; readonly table: ChecksTable } | null = null;
  /** The version of the store at the start of the last complete pass. */
  #version = -1;
  #seen: SeenChecks | undefined;
  /** Whether any checks have changed since the last complete pass. */
  #hasChanged = false;
  #isUnsaved = false;

  constructor(store: PolicyStore) {
    this.#store = store;
  }

  /** Whether a complete pass has seen a change that has not been taken for saving. */
  get isUnsaved(): boolean {
    return this.#isUnsaved;
  }

  /** Returns what the last complete pass has seen. Undefined before the first. */
  takeForSaving(): SeenChecks | undefined {
    this.#isUnsaved = false;
    return this.#seen;
  }

  /**
   * Looks at all namespaces, and yields after each, so that the caller can pause. Call it only once all policies and namespaces are known.
   */
  *pass(nowMs: () => number): Generator<undefined> {
    const { version, inspectsAll } = this.#store;
    const toMs = nowMs();
    if (this.#seen !== undefined && version === this.#version) {
      this.#seen = { ...this.#seen, toMs };
      return;
    }
    const names = new Set([otherNamespaces, ...this.#store.namespaces]);
    for (const [name, { isListed }] of this.#followed)
      if (isListed && !names.has(name)) this.#followed.delete(name);
    // One time for all, so that the namespaces of one policy share an entry.
    for (const name of names) {
      this.#look(name, toMs);
      yield;
    }
    const last = new Map([...this.#followed].map(([name, { hash, gain }]) => [name, { hash, gain }]));
    this.#first ??= { atMs: toMs, table: last };
    this.#seen = { fromMs: this.#first.atMs, toMs, first: this.#first.table, last, inspectsAll };
    this.#version = version;
    this.#isUnsaved ||= this.#hasChanged;
    this.#hasChanged = false;
  }

  /** Notes that a lock has appeared in a namespace. */
  lockAppeared(namespace: string, nowMs: number): void {
    if (this.#followed.get(namespace)?.isUnused === false || this.#first === null) return;
    this.#followed.set(namespace, { ...this.#look(namespace, nowMs), isUnused: false });
  }

  #look(namespace: string, atMs: number): Followed {
    const before = this.#followed.get(namespace);
    if (before?.policies === this.#store.policiesFor(namespace)) return before;
    const checks = checksIn(this.#store, namespace);
    const isUnused = before?.isUnused ?? this.#first !== null;
    const gained =
      before === undefined || isUnused ? null : gainBetween(this.#store, namespace, before, checks);
    const isListed = this.#store.hasNamespace(namespace);
    const after = {
      ...checks,
      isUnused,
      isListed,
      gain: gained === null ? before?.gain : { ...gained, atMs },
    };
    this.#hasChanged ||= checks.hash !== (before ?? this.#followed.get(otherNamespaces))?.hash;
    this.#followed.set(namespace, after);
    return after;
  }
}
