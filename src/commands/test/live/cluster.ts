/** Runs the steps of a policy test against a lock on a real API server, with real identities and in real time. */
import type { KubeClient, KubeRequest } from '../../../kube-client/client.ts';
import { KubeError } from '../../../kube-client/errors.ts';
import { lockLocation, type LockObject } from '../../../kube-client/lock-resources.ts';
import { collectionPath, objectPath, type ObjectLocation } from '../../../kube-client/paths.ts';
import { patch } from '../../../kube-client/requests.ts';
import { pods } from '../../../kube-client/resources.ts';
import type { LockRef } from '../../../core/lock.ts';
import { isObject } from '../../../general/json.ts';
import {
  lockObjectWithRecord,
  newLock,
  releasedLock,
  storedRecordOf,
  type ClientElectionRecord,
} from '../../../core/locks/lock-object.ts';
import type { SimulatedLockRequest } from '../model/api-server.ts';
import type { WriteResponse } from '../outcome.ts';
import type { TestCluster } from '../play.ts';
import type { Actor } from '../test-case.ts';
import type { LiveActors } from './actors.ts';
import type { TestSession } from './session.ts';

const mergePatchType = 'application/merge-patch+json';

/** One test's lock on a real API server. */
export class LiveCluster implements TestCluster {
  readonly seesAudit = false;
  /** The longest delay from a write's scheduled time to its response. The API server processed it somewhere in between. */
  delayMs = 0;
  readonly #lock: LockRef;
  readonly #session: TestSession;
  readonly #actors: Pick<LiveActors, 'clientOf'>;
  readonly #container: string;
  readonly #place: ObjectLocation<LockObject>;
  /** When the current step was scheduled. Infinity before the first, so that no delay counts. */
  #dueMs = Infinity;
  /** The actor that last took the lock. Null if none has, or if that actor has released it. */
  #holder: { readonly actor: Actor; readonly record: ClientElectionRecord } | null = null;

  /** @param container is reported as terminated when a step simulates a crash */
  constructor(lock: LockRef, session: TestSession, actors: Pick<LiveActors, 'clientOf'>, container = 'main') {
    this.#lock = lock;
    this.#session = session;
    this.#actors = actors;
    this.#container = container;
    this.#place = lockLocation(lock);
  }

  nowMs(): number {
    return this.#session.nowMs();
  }

  until(ms: number): Promise<void> {
    this.#dueMs = ms;
    return this.#session.sleep(ms - this.nowMs());
  }

  read(): Promise<LockObject | null> {
    return this.#session.get(this.#place);
  }

  async write(actor: Actor, request: SimulatedLockRequest): Promise<WriteResponse> {
    this.#session.signal.throwIfAborted();
    const answer = await this.#send(actor, request);
    this.delayMs = Math.max(this.delayMs, this.nowMs() - this.#dueMs);
    return answer;
  }

  /** Simulates the crash of an actor's container. Test pods never run, so this writes the status that a kubelet would report. */
  async crash({ as }: Actor): Promise<void> {
    if (as.kind === 'user' || as.pod === null) return;
    const { admin, signal } = this.#session;
    const finishedAt = new Date(this.nowMs()).toISOString();
    const terminated = { containerID: 'locktest://crashed', exitCode: 137, reason: 'Error', finishedAt };
    const name = this.#container;
    const status = { name, image: '', imageID: '', ready: false, restartCount: 0, state: { terminated } };
    const place = { ...pods, namespace: as.namespace, name: as.pod, subresource: 'status' };
    await patch(admin, place, { status: { containerStatuses: [status] } }, { signal });
  }

  /**
   * Deletes the lock, also after an abort. Releases it first: lockwarden remembers the lease of a lock that is deleted while held, and
   * would still show it after the test.
   */
  async removeLock(): Promise<void> {
    const { admin } = this.#session;
    const path = objectPath(this.#place);
    await this.#releaseAsHolder();
    const object = await this.#session.get(this.#place, new AbortController().signal);
    if (object === null) return;
    const record = storedRecordOf(this.#lock.kind, object);
    if (record !== null && record.holder !== '') {
      const body = releasedLock(this.#lock.kind, object, this.nowMs());
      const query = { fieldManager: 'lockwarden-test' };
      await send(admin, { method: 'PUT', path, query, body });
    }
    await send(admin, { method: 'DELETE', path });
  }

  /**
   * Releases the lock as its holder, because nobody else may end a lease early. If another actor has deleted or released the lock, the
   * holder first takes it back.
   */
  async #releaseAsHolder(): Promise<void> {
    if (this.#holder === null) return;
    const { actor, record } = this.#holder;
    const { kind } = this.#lock;
    const nowMs = this.nowMs();
    const stored = await this.#session.get(this.#place, new AbortController().signal);
    let object: unknown = stored;
    if (stored === null)
      object = (await this.#send(actor, { method: 'POST', body: newLock(this.#lock, record, nowMs) })).body;
    else if (storedRecordOf(kind, stored)?.holder !== record.holder)
      object = (
        await this.#send(actor, { method: 'PUT', body: lockObjectWithRecord(kind, stored, record, nowMs) })
      ).body;
    if (isObject(object)) await this.#send(actor, { method: 'PUT', body: releasedLock(kind, object, nowMs) });
  }

  /** Sends a write as an actor, and tracks who holds the lock. An abort does not cancel the write: the cleanup needs its result. */
  async #send(actor: Actor, request: SimulatedLockRequest): Promise<Reply> {
    const reply = await send(this.#actors.clientOf(actor), {
      ...request,
      path: request.method === 'POST' ? collectionPath(this.#place) : objectPath(this.#place),
      query: request.method === 'DELETE' ? {} : { fieldManager: actor.fieldManager },
      contentType: request.method === 'PATCH' ? mergePatchType : 'application/json',
    });
    if (!isObject(reply.body) || request.method === 'DELETE') return reply;
    const record = storedRecordOf(this.#lock.kind, reply.body);
    if (record === null || record.holder === this.#holder?.record.holder) return reply;
    if (record.holder !== '') this.#holder = { actor, record };
    else if (actor.name === this.#holder?.actor.name) this.#holder = null;
    return reply;
  }
}

/** The response to a write, with a body if it succeeded. */
type Reply = WriteResponse & { readonly body?: unknown };

/** Sends a request, and returns an HTTP error as a result. Rejects only if no response arrives. */
async function send(client: KubeClient, request: KubeRequest): Promise<Reply> {
  try {
    return await client.request(request);
  } catch (error) {
    if (!(error instanceof KubeError) || error.status === null) throw error;
    return { status: error.status, message: error.message };
  }
}
