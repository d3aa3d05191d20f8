/** The stored objects, one counter for their versions, and the recent changes. Stored objects are never modified. */
import { textAt, type JsonObject } from '../../../src/general/json.ts';
import { withMetadataChanges } from '../../../src/inspect/admission/json.ts';

export interface Change {
  readonly version: bigint;
  readonly kind: string;
  readonly before: JsonObject | null;
  /** For a deletion: the last state, with the version of the deletion. */
  readonly object: JsonObject;
  readonly isDeletion: boolean;
}

interface Table {
  readonly objects: Map<string, JsonObject>;
  history: Change[];
  /** The changes up to this version are forgotten. */
  compacted: bigint;
}

export interface Backup {
  readonly version: bigint;
  readonly objects: readonly JsonObject[];
}

export class Etcd {
  #version: bigint;
  #startedWith: bigint;
  readonly #tables = new Map<string, Table>();
  readonly #listeners = new Set<(change: Change) => void>();
  #uids = 0;

  constructor(version: bigint) {
    this.#version = version;
    this.#startedWith = version;
  }

  get version(): bigint {
    return this.#version;
  }

  readonly newUid = (): string => `00000000-0000-4000-8000-${String((this.#uids += 1)).padStart(12, '0')}`;

  get(kind: string, namespace: string, name: string): JsonObject | null {
    return this.#table(kind).objects.get(`${namespace}/${name}`) ?? null;
  }

  /** In the order of their keys. */
  list(kind: string): JsonObject[] {
    return [...this.#table(kind).objects].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, object]) => object);
  }

  /** Returns the object with its new version. */
  put(object: JsonObject): JsonObject {
    return this.#write(object, false);
  }

  delete(object: JsonObject): JsonObject {
    return this.#write(object, true);
  }

  /** Sets up a fixture: its version stays as it is, and no listener is told. */
  seed(object: JsonObject): void {
    this.#table(textAt(object, 'kind')).objects.set(keyOf(object), object);
  }

  /** Null if some of them are forgotten. */
  changesAfter(kind: string, version: bigint): readonly Change[] | null {
    const { history, compacted } = this.#table(kind);
    return version < compacted ? null : history.filter((change) => change.version > version);
  }

  /** Returns a function that ends the calls. */
  listen(listener: (change: Change) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Forgets the changes up to `version`. */
  compact(version: bigint): void {
    for (const table of this.#tables.values()) {
      table.compacted = table.history.findLast((each) => each.version <= version)?.version ?? table.compacted;
      table.history = table.history.filter((each) => each.version > version);
    }
  }

  /** An API server that has just started knows no history. */
  forgetHistory(): void {
    this.#startedWith = this.#version;
    for (const table of this.#tables.values())
      Object.assign(table, { history: [], compacted: this.#version });
  }

  /** Afterwards the versions leap, as they would in the hours that usually pass before a restore. */
  backUp(): Backup {
    const objects = [...this.#tables.values()].flatMap((table) => [...table.objects.values()]);
    const { version } = this;
    this.#version += 100_000n;
    return { version, objects };
  }

  /** Versions go back, and no listener is told. */
  restore({ version, objects }: Backup): void {
    this.#version = version;
    this.#startedWith = version;
    this.#tables.clear();
    for (const object of objects) this.#table(textAt(object, 'kind')).objects.set(keyOf(object), object);
  }

  #write(given: JsonObject, isDeletion: boolean): JsonObject {
    const version = (this.#version += 1n);
    const object = withMetadataChanges(given, { resourceVersion: String(version) });
    const kind = textAt(object, 'kind');
    const { objects, history } = this.#table(kind);
    const key = keyOf(object);
    const change = { version, kind, before: objects.get(key) ?? null, object, isDeletion };
    if (isDeletion) objects.delete(key);
    else objects.set(key, object);
    history.push(change);
    for (const listener of this.#listeners) listener(change);
    return object;
  }

  #table(kind: string): Table {
    const table = this.#tables.get(kind) ?? { objects: new Map(), history: [], compacted: this.#startedWith };
    this.#tables.set(kind, table);
    return table;
  }
}

export function keyOf(object: JsonObject): string {
  return `${textAt(object, 'metadata', 'namespace')}/${textAt(object, 'metadata', 'name')}`;
}
