/**
 * Simulates how an API server handles writes to one lock, for offline policy tests: it decodes the object, updates managedFields, calls
 * webhooks, stores the object, and sends watch events. Time is virtual, so nothing waits. test/integration compares the simulation with a
 * real API server.
 */
import { isDeepStrictEqual } from 'node:util';
import { formatMetaV1Time } from '../../../core/locks/recorded-time.ts';
import { lockKindApiInfo, type LockRef } from '../../../core/lock.ts';
import { jsonValueAt, isObject, listAt, type JsonObject } from '../../../general/json.ts';
import { readLock } from '../../../core/locks/registry.ts';
import type { AdmissionReviewResponse } from '../../../webhook/judge/response.ts';
import { apiVersionOf } from '../../../core/locks/lock-object.ts';
import type { WriteResponse } from '../outcome.ts';
import { withMetadataChanges } from '../../../inspect/admission/json.ts';
import { managedFieldsAfterWrite } from './managed-fields.ts';
import { mergePatch } from '../../../core/locks/merge-patch.ts';
import { ApiRejection, decodeLikeApiServer } from './typed.ts';
import type { SimulatedRequest } from '../../../inspect/admission/webhooks.ts';

/** A write to a test's lock. The body of a PATCH is a JSON merge patch. */
export type SimulatedLockRequest =
  | { readonly method: 'POST' | 'PUT' | 'PATCH'; readonly body: JsonObject }
  | { readonly method: 'DELETE' };

export interface SimulatedCaller {
  readonly userInfo: JsonObject;
  readonly fieldManager: string;
}

export type WebhookResponses = readonly AdmissionReviewResponse['response'][];

interface Environment {
  readonly nowMs: () => number;
  /** Calls the webhooks that match the request. */
  readonly admit: (review: SimulatedRequest) => Promise<WebhookResponses>;
  /** Receives each watch event. For a deletion, `object` is the lock's last state. */
  readonly onEvent: (type: 'ADDED' | 'MODIFIED' | 'DELETED', object: JsonObject) => void;
}

/** The metadata fields that only the API server sets. A client's values for them are not stored. */
const serverFields = [
  'uid',
  'creationTimestamp',
  'resourceVersion',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'generation',
  'selfLink',
];

/** A simulated API server that stores one lock. */
export class ApiServerModel {
  readonly #lock: LockRef;
  readonly #environment: Environment;
  #stored: JsonObject | null = null;
  #revision = 0;
  #uids = 0;

  constructor(lock: LockRef, environment: Environment) {
    this.#lock = lock;
    this.#environment = environment;
  }

  get object(): JsonObject | null {
    return this.#stored;
  }

  async handle(request: SimulatedLockRequest, caller: SimulatedCaller): Promise<WriteResponse> {
    try {
      const old = request.method === 'POST' ? null : this.#existing();
      const object = this.#prepare(request, old, caller);
      const responses = await this.#admit(object, old, caller);
      this.#commit(object, old);
      return {
        status: 200,
        warnings: responses.flatMap(({ warnings }) => warnings ?? []),
        audited: responses.flatMap(({ auditAnnotations }) => auditAnnotations?.['reason'] ?? []),
        skippedWebhook: responses.length === 0,
      };
    } catch (error) {
      if (!(error instanceof ApiRejection)) throw error;
      return { status: error.status, message: error.message };
    }
  }

  /** The object that the write would store. Null for a deletion. */
  #prepare(
    request: SimulatedLockRequest,
    old: JsonObject | null,
    { fieldManager }: SimulatedCaller,
  ): JsonObject | null {
    if (request.method === 'DELETE') return null;
    const { kind } = this.#lock;
    const nowMs = this.#environment.nowMs();
    const body = request.method === 'PATCH' ? mergePatch(this.#existing(), request.body) : request.body;
    const typed = decodeLikeApiServer(kind, body);
    if (old !== null) this.#checkPreconditions(typed, old);

    const own = old?.['metadata'] ?? { uid: this.#newUid(), creationTimestamp: formatMetaV1Time(nowMs) };
    const object = withMetadataChanges(
      typed,
      Object.fromEntries(serverFields.map((key) => [key, jsonValueAt(own, key)])),
    );
    const writer = { manager: fieldManager, apiVersion: apiVersionOf(kind), nowMs };
    const stamps = managedFieldsAfterWrite(old, object, writer);
    // Like the API server, omit the list if field tracking is turned off.
    const stamped = withMetadataChanges(object, { managedFields: stamps.length === 0 ? undefined : stamps });
    // A write that would change only the times in `managedFields` is a no-op.
    return old !== null && isDeepStrictEqual(withoutTimes(old), withoutTimes(stamped)) ? old : stamped;
  }

  #checkPreconditions(object: JsonObject, old: JsonObject): void {
    const differs = (key: string): boolean =>
      jsonValueAt(object, 'metadata', key) !== undefined &&
      jsonValueAt(object, 'metadata', key) !== jsonValueAt(old, 'metadata', key);
    if (differs('name')) throw new ApiRejection(400, 'the name of the object is not that of the request');
    if (differs('uid') || differs('resourceVersion'))
      throw new ApiRejection(409, `${this.#name}: the object has been modified`);
  }

  async #admit(
    object: JsonObject | null,
    oldObject: JsonObject | null,
    caller: SimulatedCaller,
  ): Promise<WebhookResponses> {
    const { kind, namespace, name } = this.#lock;
    const { group, version, resource } = lockKindApiInfo[kind];
    const verbIfStored = object === null ? 'Delete' : 'Update';
    const verb = oldObject === null ? 'Create' : verbIfStored;
    const responses = await this.#environment.admit({
      uid: this.#newUid(),
      kind: { group, version, kind },
      resource: { group, version, resource },
      name,
      namespace,
      operation: verb.toUpperCase(),
      userInfo: caller.userInfo,
      object,
      oldObject,
      dryRun: false,
      options: { apiVersion: 'meta.k8s.io/v1', kind: `${verb}Options`, fieldManager: caller.fieldManager },
    });
    const rejection = responses.find(({ allowed }) => !allowed)?.status;
    if (rejection === undefined) return responses;
    throw new ApiRejection(rejection.code, `admission webhook denied the request: ${rejection.message}`);
  }

  #commit(object: JsonObject | null, old: JsonObject | null): void {
    // A real API server also calls webhooks before it checks whether the name is taken.
    if (old === null && this.#stored !== null) throw new ApiRejection(409, `${this.#name} already exists`);
    const next = object ?? this.#existing();
    const isTerminating = readLock(this.#lock.kind, next).terminating;
    const hasFinalizers = listAt(next, 'metadata', 'finalizers').length > 0;
    if ((object === null || isTerminating) && !hasFinalizers) {
      this.#store('DELETED', next);
    } else if (object === null && !isTerminating) {
      const deletionTimestamp = formatMetaV1Time(this.#environment.nowMs());
      this.#store(
        'MODIFIED',
        withMetadataChanges(next, { deletionTimestamp, deletionGracePeriodSeconds: 0 }),
      );
    } else if (next !== old) {
      this.#store(old === null ? 'ADDED' : 'MODIFIED', next);
    }
  }

  #store(type: 'ADDED' | 'MODIFIED' | 'DELETED', object: JsonObject): void {
    this.#revision += 1;
    const versioned = withMetadataChanges(object, { resourceVersion: String(this.#revision) });
    this.#stored = type === 'DELETED' ? null : versioned;
    this.#environment.onEvent(type, versioned);
  }

  #existing(): JsonObject {
    if (this.#stored === null) throw new ApiRejection(404, `${this.#name} not found`);
    return this.#stored;
  }

  #newUid(): string {
    this.#uids += 1;
    return `00000000-0000-4000-8000-${String(this.#uids).padStart(12, '0')}`;
  }

  get #name(): string {
    return `${lockKindApiInfo[this.#lock.kind].resource} "${this.#lock.name}"`;
  }
}

function withoutTimes(object: JsonObject): JsonObject {
  const stamps = listAt(object, 'metadata', 'managedFields').filter(isObject);
  return withMetadataChanges(object, { managedFields: stamps.map((stamp) => ({ ...stamp, time: null })) });
}
