/** The copy of etcd that an API server keeps. It serves the watches and the parameters of admission, and it can fall behind. */
import type { JsonObject } from '../../../src/general/json.ts';
import { keyOf, type Change, type Etcd } from './etcd.ts';

export class Cache {
  readonly #etcd: Etcd;
  readonly #listeners = new Set<(change: Change) => void>();
  /** The kinds that stand still, and the version at which each stopped. */
  readonly #stoppedAt = new Map<string, bigint>();
  /** The changes of those kinds since then. */
  #missed: Change[] = [];

  constructor(etcd: Etcd) {
    this.#etcd = etcd;
    etcd.listen((change) => {
      if (this.#stoppedAt.has(change.kind)) this.#missed.push(change);
      else this.#tell(change);
    });
  }

  isBehindIn(kind: string): boolean {
    return this.#stoppedAt.has(kind);
  }

  versionOf(kind: string): bigint {
    return this.#stoppedAt.get(kind) ?? this.#etcd.version;
  }

  get(kind: string, namespace: string, name: string): JsonObject | null {
    const missed = this.#missed.find(
      (change) => change.kind === kind && keyOf(change.object) === `${namespace}/${name}`,
    );
    return missed === undefined ? this.#etcd.get(kind, namespace, name) : missed.before;
  }

  list(kind: string): JsonObject[] {
    if (!this.isBehindIn(kind)) return this.#etcd.list(kind);
    const objects = new Map(this.#etcd.list(kind).map((object) => [keyOf(object), object]));
    for (const { object, before } of this.#missed.filter((change) => change.kind === kind).reverse())
      if (before === null) objects.delete(keyOf(object));
      else objects.set(keyOf(object), before);
    return [...objects.values()];
  }

  /** Null if some of them are forgotten. */
  changesAfter(kind: string, version: bigint): readonly Change[] | null {
    return (
      this.#etcd.changesAfter(kind, version)?.filter((each) => each.version <= this.versionOf(kind)) ?? null
    );
  }

  /** Returns a function that ends the calls. */
  listen(listener: (change: Change) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  standStill(kinds: readonly string[]): void {
    for (const kind of kinds) this.#stoppedAt.set(kind, this.versionOf(kind));
  }

  catchUp(): void {
    const missed = this.#missed;
    this.#missed = [];
    this.#stoppedAt.clear();
    for (const change of missed) this.#tell(change);
  }

  #tell(change: Change): void {
    for (const listener of this.#listeners) listener(change);
  }
}
