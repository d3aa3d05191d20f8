/**
 * Maintains the admission policies of all LockFences while this replica leads. Policies that users applied themselves (`lockwarden fence`)
 * are left alone.
 */
import type { KubeClient } from '../api-server/client.ts';
import { isKind } from '../api-server/errors.ts';
import { KeptObject } from '../api-server/kept-object.ts';
import { arrayAt, objectAt, stringAt, type JsonObject } from '../api-server/json.ts';
import { listPages } from '../api-server/list.ts';
import { Loop } from '../api-server/loop.ts';
import type { Logger, MonotonicClock, Sleep } from '../api-server/ports.ts';
import type { WatchedObject, WatchedResource } from '../api-server/resource.ts';
import { secondTime } from '../api-server/times.ts';
import { collectionOf, describeObject, isPolicy, nameOf, pathOf } from '../cel/admission-paths.ts';
import { specDrift } from '../cel/webhook-drift.ts';
import { writeLimitsOf, type LeaderTask } from '../election/leader-task.ts';
import type { Term } from '../election/term.ts';
import { messageOf } from '../errors.ts';
import { apiVersion } from '../policy/api.ts';
import { lockFence } from './api.ts';
import { fenceObjects, policyNameOf } from './objects.ts';
import { parseFence } from './parse.ts';

export interface FenceKeeperOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  /** The API server's time, in Unix milliseconds; null: not known yet. */
  readonly nowMs: () => number | null;
  readonly logger: Logger;
  readonly sleep?: Sleep;
}

/** LIMIT: a new fence is in force within ten seconds. Three lists in that time cost an API server next to nothing. */
const tickMs = 10_000;
/** Marks the policies and bindings that this task manages, and deletes with their LockFence. */
const keptBy = 'lockwarden.dev/kept-by';
const kinds = ['ValidatingAdmissionPolicyBinding', 'ValidatingAdmissionPolicy'];
const fencesPath = `/apis/${apiVersion}/${lockFence.plural}`;

/** The condition of a LockFence that says whether it is in force. */
interface Ready {
  readonly status: 'True' | 'False';
  readonly reason: string;
  readonly message: string;
}

const inForce: Ready = { status: 'True', reason: 'InForce', message: 'the API server enforces the fence' };

export class FenceKeeper implements LeaderTask {
  readonly #options: FenceKeeperOptions;

  constructor(options: FenceKeeperOptions) {
    this.#options = options;
  }

  wake(): void {
    // The changes that wake other tasks do not affect fences.
  }

  async run(term: Term): Promise<void> {
    const { logger, sleep } = this.#options;
    const loop = new Loop({
      check: () => this.#check(term),
      onError: (error, retryInMs) =>
        logger.warn({ reason: messageOf(error), retryInMs }, 'fences not written'),
      ...(sleep !== undefined && { sleep }),
    });
    await loop.run(term.signal);
  }

  async #check(term: Term): Promise<number> {
    const fences = await this.#list({ path: fencesPath }, term.signal);
    const unclaimed = await this.#storedPolicies(term.signal);
    for (const fence of fences) {
      const ready = await this.#enforce(fence, unclaimed, term);
      // The previous policy stays in force until the mistake is corrected.
      if (ready !== inForce)
        for (const [path, object] of unclaimed) if (belongsTo(object, fence)) unclaimed.delete(path);
      await this.#writeStatus(fence, ready, term);
    }
    for (const object of unclaimed.values()) await this.#remove(object, term);
    return tickMs;
  }

  /** By path, bindings first: a binding must not outlive its policy. */
  async #storedPolicies(signal: AbortSignal): Promise<Map<string, JsonObject>> {
    const stored = new Map<string, JsonObject>();
    for (const kind of kinds) {
      const resource = { path: collectionOf({ kind }), labelSelector: `${keptBy}=lockwarden` };
      for (const { object } of await this.#list(resource, signal)) {
        const whole = { ...object, kind };
        stored.set(pathOf(whole), whole);
      }
    }
    return stored;
  }

  async #list(resource: WatchedResource, signal: AbortSignal): Promise<readonly WatchedObject[]> {
    const found: WatchedObject[] = [];
    await listPages(this.#options.client, resource, (objects) => found.push(...objects), signal);
    return found;
  }

  /** Writes the objects of one fence, and removes them from `unclaimed`. */
  async #enforce(fence: WatchedObject, unclaimed: Map<string, JsonObject>, term: Term): Promise<Ready> {
    const metadata = { namespace: fence.namespace, name: fence.name };
    const parsed = parseFence({ apiVersion, kind: lockFence.kind, metadata, spec: fence.object['spec'] });
    if ('faults' in parsed) {
      const messages = parsed.faults.map(({ path, message }) => `${path.join('.')}: ${message}`);
      return notReady('Invalid', messages.join('; '));
    }
    try {
      for (const desired of fenceObjects(parsed.fence).map(withLabel)) {
        if (specDrift(unclaimed.get(pathOf(desired)), desired).length > 0) await this.#write(desired, term);
        unclaimed.delete(pathOf(desired));
      }
      return inForce;
    } catch (error) {
      // One refused fence must not block the others.
      if (!isKind(error, 'invalid') && !isKind(error, 'forbidden')) throw error;
      return notReady('Refused', error.message);
    }
  }

  async #write(desired: JsonObject, term: Term): Promise<void> {
    const result = await this.#objectOf(desired).keep(desired, { ...writeLimitsOf(term), mayCreate: true });
    if (result.kind === 'missing' && result.refusal !== null) throw result.refusal;
    this.#options.logger.info({ object: describeObject(desired) }, 'fence written');
  }

  async #remove(object: JsonObject, term: Term): Promise<void> {
    term.guard();
    await this.#objectOf(object).remove(() => true, term.signal);
    this.#options.logger.info({ object: describeObject(object) }, 'fence removed');
  }

  #objectOf(object: JsonObject): KeptObject {
    const { client, clock } = this.#options;
    const place = { collection: collectionOf(object), name: nameOf(object) };
    return new KeptObject({ client, clock, ...place, drift: specDrift });
  }

  /** Writes the fence's `Ready` condition if it has changed. */
  async #writeStatus({ namespace, name, object }: WatchedObject, ready: Ready, term: Term): Promise<void> {
    const { client, nowMs, logger } = this.#options;
    const observedGeneration = objectAt(object, 'metadata')['generation'];
    const [before] = arrayAt(object['status'], 'conditions');
    const isSame = Object.entries(ready).every(([key, value]) => stringAt(before, key) === value);
    const now = nowMs();
    const isWritten = isSame && objectAt(object, 'status')['observedGeneration'] === observedGeneration;
    if (isWritten || now === null) return;
    if (ready !== inForce)
      logger.warn({ fence: `${namespace}/${name}`, reason: ready.message }, 'fence not written');
    const lastTransitionTime =
      stringAt(before, 'status') === ready.status ? stringAt(before, 'lastTransitionTime') : secondTime(now);
    const conditions = [{ type: 'Ready', ...ready, observedGeneration, lastTransitionTime }];
    term.guard();
    await client.request({
      method: 'PATCH',
      path: `/apis/${apiVersion}/namespaces/${namespace}/${lockFence.plural}/${name}/status`,
      body: { status: { observedGeneration, conditions } },
      contentType: 'application/merge-patch+json',
    });
  }
}

/** LIMIT: the first errors are enough. The API server rejects a message over 32 KiB, which would block the other fences. */
const messageMax = 1_024;

function notReady(reason: string, message: string): Ready {
  return { status: 'False', reason, message: message.slice(0, messageMax) };
}

function withLabel(object: JsonObject): JsonObject {
  const labels = { ...objectAt(object, 'metadata', 'labels'), [keptBy]: 'lockwarden' };
  return { ...object, metadata: { ...objectAt(object, 'metadata'), labels } };
}

function belongsTo(object: JsonObject, fence: WatchedObject): boolean {
  const policy = isPolicy(object) ? nameOf(object) : stringAt(object, 'spec', 'policyName');
  return policy === policyNameOf(fence);
}
