/** Turns the requests of the search's model into requests to a real API server. */
import { randomUUID } from 'node:crypto';

import type { LockRef } from '../../../src/core/lock.ts';
import { objectAt, type JsonObject } from '../../../src/general/json.ts';
import { leaderAnnotation, withMetadata, type Namespace } from '../../support/kube-client/cluster.ts';
import { fieldsOf, kubectlManager, type Content, type Fields, type Request } from '../../search/object.ts';

const plurals = { Lease: 'leases', ConfigMap: 'configmaps', Endpoints: 'endpoints' } as const;
const finalizers = { none: [], custom: ['example.com/kept'], foreground: ['foregroundDeletion'] };
const deadOwner = { apiVersion: 'v1', kind: 'Pod', name: 'nobody', uid: randomUUID() };

export class StoryLock {
  readonly ref: LockRef;
  readonly plural: (typeof plurals)[keyof typeof plurals];
  /** A step of the model takes no time, and a real one does. So a time of the model gets its real value when it is first written. */
  readonly #times = new Map<number, number>();

  constructor(ref: LockRef) {
    this.ref = ref;
    this.plural = plurals[ref.kind];
  }

  async read(reader: Namespace): Promise<JsonObject | null> {
    const query = { fieldSelector: `metadata.name=${this.ref.name}` };
    const { body } = await reader.client.request({
      method: 'GET',
      path: reader.collection(this.plural),
      query,
    });
    const [item] = objectAt(body)['items'] as JsonObject[];
    return item === undefined ? null : reader.object(this.plural, this.ref.name, item);
  }

  send(writer: Namespace, request: Request, old: JsonObject | null, nowMs: number): Promise<unknown> {
    const { name } = this.ref;
    if (request.verb === 'delete') {
      const body = { propagationPolicy: request.isForeground ? 'Foreground' : 'Background' };
      return writer.client.request({ method: 'DELETE', path: writer.path(this.plural, name), body });
    }
    const manager = request.isByHand && kubectlManager;
    const content = request.emptiesHolder
      ? { ...request.content, record: { ...fieldsOf(request.content), holder: '' } }
      : request.content;
    return request.verb === 'create'
      ? writer.post(this.plural, name, this.objectWith(content, null, nowMs), manager)
      : writer.putWhole(this.plural, name, this.objectWith(content, old, nowMs), manager);
  }

  /** `old` with the content of the model. */
  objectWith(
    { record, finalizer, isOrphaned, hasStamps }: Content,
    old: JsonObject | null,
    nowMs: number,
  ): JsonObject {
    const object = withMetadata(old ?? {}, {
      finalizers: finalizers[finalizer],
      ownerReferences: isOrphaned ? [deadOwner] : [],
      ...(old !== null && !hasStamps && { managedFields: [{}] }),
    });
    if (record === 'missing') return withMetadata(object, { annotations: {} });
    const fields =
      record === 'garbled' ? { holderIdentity: 'one', HolderIdentity: 'two' } : this.#fieldsOf(record, nowMs);
    if (this.ref.kind === 'Lease')
      return Object.keys(fields).length === 0 && old === null ? object : { ...object, spec: fields };
    return withMetadata(object, { annotations: { [leaderAnnotation]: JSON.stringify(fields) } });
  }

  #fieldsOf({ holder, durationS, renewed, acquired, transitions }: Fields, nowMs: number): JsonObject {
    const fields = {
      holderIdentity: holder,
      leaseDurationSeconds: durationS,
      acquireTime: acquired && this.#timeOf(acquired, nowMs),
      renewTime: renewed && this.#timeOf(renewed, nowMs),
      [this.ref.kind === 'Lease' ? 'leaseTransitions' : 'leaderTransitions']: transitions,
    };
    return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));
  }

  #timeOf(modelMs: number, nowMs: number): string {
    const realMs = this.#times.get(modelMs) ?? Date.now() + modelMs - nowMs;
    this.#times.set(modelMs, realMs);
    return new Date(realMs).toISOString().replace('Z', '000Z');
  }
}
