/** The objects of the model by their paths, for tests that set them up and look at them. */
import { objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import type { Etcd } from './etcd.ts';
import { resources, selectorOf, targetOf } from './resources.ts';

export class Fixtures {
  /** Fixed answers for paths at which the model stores nothing, such as those of discovery. */
  readonly documents = new Map<string, JsonObject>();
  readonly #etcd: Etcd;

  constructor(etcd: Etcd) {
    this.#etcd = etcd;
  }

  get(path: string): JsonObject | undefined {
    const { resource, namespace, name } = placeOf(path);
    return resource === undefined
      ? this.documents.get(path)
      : (this.#etcd.get(resource.kind, namespace, name) ?? undefined);
  }

  has(path: string): boolean {
    return this.get(path) !== undefined;
  }

  /** Stores the object as it is, with its own version and stamps. Its kind and name come from the path. */
  set(path: string, object: JsonObject): this {
    const { resource, namespace, name } = placeOf(path);
    if (resource === undefined) this.documents.set(path, object);
    else {
      const metadata = { ...objectAt(object, 'metadata'), name, ...(namespace !== '' && { namespace }) };
      this.#etcd.seed({ apiVersion: resource.apiVersion, ...object, kind: resource.kind, metadata });
    }
    return this;
  }

  delete(path: string): void {
    const object = this.get(path);
    if (object !== undefined && !this.documents.delete(path)) this.#etcd.delete(object);
  }

  list(collection: string): readonly JsonObject[] {
    const { resource, namespace } = placeOf(collection);
    return this.#etcd.list(resource?.kind ?? '').filter(selectorOf(namespace, {}));
  }

  /** Replaces all objects of a collection. */
  setList(collection: string, items: readonly JsonObject[]): void {
    const { resource, namespace } = placeOf(collection);
    if (resource === undefined) {
      this.documents.set(collection, { metadata: { resourceVersion: '1' }, items });
      return;
    }
    for (const old of this.list(collection)) this.#etcd.delete(old);
    for (const item of items) {
      const own = textAt(item, 'metadata', 'namespace') || namespace;
      const metadata = { ...objectAt(item, 'metadata'), ...(own !== '' && { namespace: own }) };
      this.#etcd.seed({ apiVersion: resource.apiVersion, ...item, kind: resource.kind, metadata });
    }
  }

  clear(): void {
    this.documents.clear();
    this.#etcd.restore({ version: this.#etcd.version, objects: [] });
  }
}

function placeOf(path: string) {
  const target = targetOf(path);
  const resource = resources.find(
    ({ apiVersion, plural }) => apiVersion === target.apiVersion && plural === target.plural,
  );
  return { ...target, resource };
}
