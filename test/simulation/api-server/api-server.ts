/**
 * An API server in memory. contract.ts runs the same tests against it and against a real one.
 *
 * It has no RBAC, no schemas for custom resources, no finalizers and no server-side apply.
 */
import type { KubeRequest } from '../../../src/kube-client/client.ts';
import { jsonValueAt, isObject, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { mergePatch } from '../../../src/core/locks/merge-patch.ts';
import { ApiRejection } from '../../../src/commands/test/model/typed.ts';
import { Cache } from './cache.ts';
import { Etcd, type Change } from './etcd.ts';
import { objectToStore, viewOf } from './objects.ts';
import { resourceOf, resources, selectorOf, targetOf, type Resource, type Target } from './resources.ts';
import { conflict, describe, failure, forbidden, notFound, type Answer } from './status.ts';

export interface Caller {
  readonly userInfo: { readonly username: string } & JsonObject;
  /** The field manager, unless a request names one. */
  readonly manager: string;
}

/** A write that has passed validation, and that admission may still reject. */
export interface Attempt {
  readonly resource: Resource;
  readonly subresource: string;
  readonly namespace: string;
  readonly name: string;
  /** Null for a deletion. */
  readonly object: JsonObject | null;
  readonly oldObject: JsonObject | null;
  readonly caller: Caller;
  readonly dryRun: boolean;
  /** Admission learns the field manager only if the request names it. */
  readonly fieldManager?: string | undefined;
  /** `oldObject` is from a cache that is behind. Whatever the verdict, the write starts again on the stored object. */
  readonly isStale: boolean;
  /** How long the client waits. */
  readonly timeoutMs?: number | undefined;
}

export interface Admitted {
  readonly rejection: Answer | null;
  readonly warnings: readonly string[];
  /** Called right before the write is stored, if it is. */
  readonly onStore?: () => void;
}

export interface ApiServerOptions {
  readonly nowMs: () => number;
  /** Several API servers share one. */
  readonly etcd?: Etcd;
  readonly firstVersion?: bigint;
  /** The address by which `/api` names it. */
  readonly address?: () => string;
  readonly admit?: (attempt: Attempt) => Promise<Admitted>;
  readonly isForbidden?: (caller: Caller, verb: string, target: Target) => boolean;
}

export interface WatchEvent {
  readonly type: string;
  readonly object: JsonObject;
}

export interface OpenWatch {
  /** Sends the events that are due, and then each new one. The stream ends after an `ERROR`. */
  start(send: (event: WatchEvent) => void): void;
  bookmark(): void;
  stop(): void;
}

type Routed = Target & { readonly resource: Resource };

const verbs = { POST: 'create', PUT: 'update', PATCH: 'patch', DELETE: 'delete' };

export class ApiServer {
  readonly etcd: Etcd;
  readonly cache: Cache;
  readonly nowMs: () => number;
  readonly #options: ApiServerOptions;
  /** The rest of each list that is being read in pages, by its continue token. */
  readonly #unread: { readonly items: readonly JsonObject[]; readonly version: bigint }[] = [];
  readonly #targets = new Map<string, Target>();

  constructor(options: ApiServerOptions) {
    this.#options = options;
    this.nowMs = options.nowMs;
    this.etcd = options.etcd ?? new Etcd(options.firstVersion ?? 1n);
    this.cache = new Cache(this.etcd);
  }

  /** Creates or replaces an object without admission and preconditions. It is for setting up. */
  store(body: JsonObject, manager = 'kubectl'): JsonObject {
    const resource = resourceOf(textAt(body, 'kind'));
    const namespace = textAt(body, 'metadata', 'namespace');
    const old = this.etcd.get(resource.kind, namespace, textAt(body, 'metadata', 'name'));
    const write = {
      resource,
      namespace,
      subresource: '',
      manager,
      nowMs: this.nowMs(),
      newUid: this.etcd.newUid,
    };
    return this.etcd.put(objectToStore(body, old, write));
  }

  async handle(request: KubeRequest, caller: Caller): Promise<Answer> {
    const routed = this.#route(request, caller);
    if ('status' in routed) return routed;
    if (request.method === 'GET')
      return routed.name === '' ? this.#list(request, routed) : this.#get(request, routed);
    try {
      // The API server starts again if another write was stored during admission.
      for (let isFirst = true; ; isFirst = false) {
        const answer = await this.#write(request, routed, caller, isFirst);
        if (answer !== null) return answer;
      }
    } catch (error) {
      if (!(error instanceof ApiRejection)) throw error;
      return failure(error.status, error.status === 422 ? 'Invalid' : 'BadRequest', error.message);
    }
  }

  watch(request: KubeRequest, caller: Caller): OpenWatch | Answer {
    const routed = this.#route(request, caller);
    if ('status' in routed) return routed;
    const { query = {}, accept } = request;
    const { kind, apiVersion } = routed.resource;
    const selects = selectorOf(routed.namespace, query);
    const from = BigInt(query['resourceVersion'] ?? 0);
    let emit: (type: string, object: JsonObject) => void = () => undefined;
    let stop = (): void => undefined;
    const take = ({ version, kind: changed, before, object, isDeletion }: Change): void => {
      if (changed !== kind || version <= from) return;
      const was = before !== null && selects(before);
      if (!isDeletion && selects(object)) emit(was ? 'MODIFIED' : 'ADDED', viewOf(object, accept));
      else if (was) emit('DELETED', viewOf(object, accept));
    };
    return {
      start: (send) => {
        emit = (type, object) => send({ type, object });
        const missed = from === 0n ? [] : this.cache.changesAfter(kind, from);
        if (missed === null) {
          emit('ERROR', failure(410, 'Expired', `too old resource version: ${from}`).body);
          return;
        }
        if (from === 0n)
          for (const each of this.cache.list(kind).filter(selects)) emit('ADDED', viewOf(each, accept));
        missed.forEach(take);
        stop = this.cache.listen(take);
      },
      bookmark: () => {
        const version = this.cache.versionOf(kind);
        if (query['allowWatchBookmarks'] === 'true' && version >= from)
          emit('BOOKMARK', { kind, apiVersion, metadata: { resourceVersion: String(version) } });
      },
      stop: () => stop(),
    };
  }

  /** Answers by itself unless the request is about a stored resource. */
  #route({ method, path, query }: KubeRequest, caller: Caller): Routed | Answer {
    if (path === '/version') return { status: 200, body: { major: '1', minor: '34' } };
    if (path === '/api' && this.#options.address !== undefined) {
      const serverAddressByClientCIDRs = [
        { clientCIDR: '0.0.0.0/0', serverAddress: this.#options.address() },
      ];
      return { status: 200, body: { kind: 'APIVersions', versions: ['v1'], serverAddressByClientCIDRs } };
    }
    const target = this.#targets.get(path) ?? targetOf(path);
    this.#targets.set(path, target);
    if (target.plural === 'selfsubjectreviews')
      return { status: 201, body: { status: { userInfo: caller.userInfo } } };
    if (target.plural === 'selfsubjectaccessreviews')
      return { status: 201, body: { status: { allowed: true } } };
    const group = resources.filter(({ apiVersion }) => apiVersion === target.apiVersion);
    if (group.length === 0) return { status: 404, body: undefined };
    if (target.plural === '') return { status: 200, body: discoveryOf(target.apiVersion, group) };
    const resource = group.find(({ plural }) => plural === target.plural);
    if (resource === undefined)
      return failure(404, 'NotFound', 'the server could not find the requested resource');
    const read = query?.['watch'] === 'true' ? 'watch' : target.name === '' ? 'list' : 'get';
    const verb = method === 'GET' ? read : verbs[method];
    if (this.#options.isForbidden?.(caller, verb, target) === true)
      return forbidden(caller.userInfo.username, verb, resource, target.namespace);
    return { ...target, resource };
  }

  #get({ accept }: KubeRequest, { resource, namespace, name }: Routed): Answer {
    const object = this.etcd.get(resource.kind, namespace, name);
    return object === null ? notFound(resource, name) : { status: 200, body: viewOf(object, accept) };
  }

  #list({ query = {}, accept }: KubeRequest, { resource, namespace }: Routed): Answer {
    const { items, version } = this.#unread[Number(query['continue'])] ?? {
      items: this.etcd.list(resource.kind).filter(selectorOf(namespace, query)),
      version: this.etcd.version,
    };
    const limit = Number(query['limit'] ?? Infinity);
    const rest = items.slice(limit);
    const next = rest.length > 0 && { continue: String(this.#unread.push({ items: rest, version }) - 1) };
    const page = items.slice(0, limit).map((object) => viewOf(object, accept));
    return { status: 200, body: { metadata: { resourceVersion: String(version), ...next }, items: page } };
  }

  /**
   * Null if the object has changed during admission. The first attempt begins with the cached object, unless it is a dry run.
   * SOURCE: GuaranteedUpdate and Delete in k8s.io/apiserver/pkg/storage/cacher and etcd3
   */
  async #write(
    request: KubeRequest,
    routed: Routed,
    caller: Caller,
    isFirst: boolean,
  ): Promise<Answer | null> {
    const { method, query = {} } = request;
    const { resource, namespace, subresource } = routed;
    const sent = objectAt(asSent(request.body));
    const name = method === 'POST' ? textAt(sent, 'metadata', 'name') : routed.name;
    const stored = (): JsonObject | null => this.etcd.get(resource.kind, namespace, name);
    const dryRun = query['dryRun'] === 'All';
    const current = method === 'POST' ? null : stored();
    const isCached = isFirst && !dryRun && current !== null;
    const old = (isCached ? this.cache.get(resource.kind, namespace, name) : null) ?? current;
    const isStale = old !== current;
    if (method === 'POST' && namespace !== '' && this.etcd.get('Namespace', '', namespace) === null)
      return notFound(resourceOf('Namespace'), namespace);
    if (method !== 'POST' && old === null) return notFound(resource, name);

    const body = method === 'PATCH' ? mergePatch(old ?? {}, sent) : sent;
    const expected = objectAt(body, method === 'DELETE' ? 'preconditions' : 'metadata');
    const differs = (key: string): boolean =>
      (expected[key] ?? '') !== '' && expected[key] !== jsonValueAt(old, 'metadata', key);
    if (old !== null && (differs('uid') || differs('resourceVersion')))
      return isStale ? null : conflict(resource, name);

    const manager = query['fieldManager'] ?? caller.manager;
    const write = {
      resource,
      namespace,
      subresource,
      manager,
      nowMs: this.nowMs(),
      newUid: this.etcd.newUid,
    };
    const object = method === 'DELETE' ? null : objectToStore(body, old, write);
    const attempt = {
      resource,
      subresource,
      namespace,
      name,
      object,
      oldObject: old,
      caller,
      dryRun,
      fieldManager: method === 'DELETE' ? undefined : query['fieldManager'],
      isStale,
      timeoutMs: request.timeoutMs,
    };
    const { rejection = null, warnings = [], onStore } = (await this.#options.admit?.(attempt)) ?? {};
    if (isStale) return null;
    if (rejection !== null) return rejection;

    if (old === null && stored() !== null)
      return failure(409, 'AlreadyExists', `${describe(resource, name)} already exists`);
    if (stored() !== old) return null;
    const status = method === 'POST' ? 201 : 200;
    if (dryRun || object === old) return { status, body: object ?? old ?? {}, warnings };
    onStore?.();
    return { status, body: object === null ? this.etcd.delete(old ?? {}) : this.etcd.put(object), warnings };
  }
}

/** A copy without undefined fields. It avoids the detour through JSON text. */
function asSent(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(asSent);
  if (!isObject(value)) return value;
  const copy: Record<string, unknown> = {};
  for (const key in value) if (value[key] !== undefined) copy[key] = asSent(value[key]);
  return copy;
}

function discoveryOf(groupVersion: string, group: readonly Resource[]): JsonObject {
  const allVerbs = ['get', 'list', 'watch', ...Object.values(verbs)];
  const listed = group.map(({ plural: name, kind, isNamespaced: namespaced }) => ({
    name,
    singularName: kind.toLowerCase(),
    kind,
    namespaced,
    verbs: allVerbs,
  }));
  return { kind: 'APIResourceList', groupVersion, resources: listed };
}
