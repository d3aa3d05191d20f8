/** Which objects of a collection are of interest, by key and uid alone. */
import type { ObjectDeletedUnseen, WatchedObject } from './resource.ts';

/** The objects that passed the filter, so that one that stops passing, or is missing from a list, is noticed. */
export class WatchedObjectUidTracker<T> {
  readonly #passes: (object: T) => boolean;
  /** The uids by key. */
  readonly #known = new Map<string, string>();
  #listed: Set<string> | null = null;

  constructor(passes: (object: T) => boolean) {
    this.#passes = passes;
  }

  get size(): number {
    return this.#known.size;
  }

  /** Records a state. Returns true if the object passes the filter, or has just stopped passing it. */
  note(object: WatchedObject<T>): boolean {
    const key = keyOf(object);
    this.#listed?.add(key);
    if (!this.#passes(object.object)) return this.#known.delete(key);
    // A new entry for each renewal would only add work for the garbage collector.
    if (this.#known.get(key) !== object.uid) this.#known.set(key, object.uid);
    return true;
  }

  /** Records a deletion. Returns true if the object was tracked or passes the filter. */
  forget(object: WatchedObject<T>): boolean {
    return this.#known.delete(keyOf(object)) || this.#passes(object.object);
  }

  /** The known object that `object` has replaced under the same name, or null. */
  replacedBy(object: WatchedObject<T>): ObjectDeletedUnseen | null {
    const uid = this.#known.get(keyOf(object));
    return uid === undefined || uid === object.uid
      ? null
      : { namespace: object.namespace, name: object.name, uid };
  }

  /** Starts collecting the keys of a list. Discards those of an earlier, unfinished list. */
  listBegins(): void {
    this.#listed = new Set();
  }

  /** Ends a complete list. Removes and returns the tracked objects that were not in it. */
  listEnds(): readonly ObjectDeletedUnseen[] {
    const listed = this.#listed ?? new Set();
    this.#listed = null;
    const vanished = [...this.#known].filter(([key]) => !listed.has(key));
    for (const [key] of vanished) this.#known.delete(key);
    return vanished.map(([key, uid]) => {
      const slash = key.indexOf('/');
      return { namespace: key.slice(0, slash), name: key.slice(slash + 1), uid };
    });
  }
}

function keyOf(object: { readonly namespace: string; readonly name: string }): string {
  return `${object.namespace}/${object.name}`;
}
