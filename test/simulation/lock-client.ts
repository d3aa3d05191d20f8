/** Reads and writes one lock, as candidates and thieves do. Each method resolves to null if the request fails. */
import type { KubeClient, KubeRequest } from '../../src/kube-client/client.ts';
import { isKubeError, KubeError } from '../../src/kube-client/errors.ts';
import type { LockRef } from '../../src/core/lock.ts';
import { jsonValueAt, objectAt, type JsonObject } from '../../src/general/json.ts';
import { collectionPath } from './api-server/resources.ts';
import { withRecord } from './dialects.ts';

/** The operations of a candidate. */
export type Lock = Pick<LockClient, 'read' | 'create' | 'write'>;

export class LockClient {
  readonly #client: KubeClient;
  readonly #lock: LockRef;
  readonly #collection: string;
  readonly #path: string;
  readonly #timeoutMs: number;

  constructor(client: KubeClient, lock: LockRef, timeoutMs: number) {
    this.#client = client;
    this.#lock = lock;
    this.#collection = collectionPath(lock.kind, lock.namespace);
    this.#path = `${this.#collection}/${lock.name}`;
    this.#timeoutMs = timeoutMs;
  }

  read(): Promise<JsonObject | 'missing' | null> {
    const request = { method: 'GET', path: this.#path, timeoutMs: this.#timeoutMs } as const;
    return this.#client.request(request).then(
      ({ body }) => objectAt(body),
      (error: unknown) => (isKubeError(error, 'not-found') ? 'missing' : failed(error)),
    );
  }

  create(record: JsonObject): Promise<JsonObject | null> {
    const { kind, name } = this.#lock;
    return this.#send({
      method: 'POST',
      path: this.#collection,
      body: withRecord(kind, { metadata: { name } }, record),
    });
  }

  /** Both methods write only if `object` is still the stored version. */
  write(object: JsonObject, record: JsonObject, method: 'PUT' | 'PATCH' = 'PUT'): Promise<JsonObject | null> {
    const base =
      method === 'PUT'
        ? object
        : { metadata: { resourceVersion: jsonValueAt(object, 'metadata', 'resourceVersion') } };
    return this.#send({ method, path: this.#path, body: withRecord(this.#lock.kind, base, record) });
  }

  replace(body: JsonObject): Promise<JsonObject | null> {
    return this.#send({ method: 'PUT', path: this.#path, body });
  }

  delete(): Promise<JsonObject | null> {
    return this.#send({ method: 'DELETE', path: this.#path });
  }

  #send(request: KubeRequest): Promise<JsonObject | null> {
    return this.#client
      .request({ ...request, timeoutMs: this.#timeoutMs })
      .then(({ body }) => objectAt(body), failed);
  }
}

function failed(error: unknown): null {
  if (error instanceof KubeError) return null;
  throw error;
}
