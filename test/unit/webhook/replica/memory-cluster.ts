/** An API server in memory that stores whatever it is sent, for tests of several components together. */
import { setImmediate as settle } from 'node:timers/promises';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { memoryClient, type MemoryRequest } from '../../../support/kube-client/memory-client.ts';

/** Waits without a timer. Keys are generated on the thread pool, so that may take many turns of the event loop. */
export async function until(holds: () => unknown): Promise<void> {
  const endsAt = performance.now() + 20_000;
  while (!holds()) {
    if (performance.now() > endsAt) throw new Error(`never true: ${String(holds)}`);
    await settle();
  }
}

export class MemoryCluster {
  /** By `resource/name`. Namespaces are ignored. */
  readonly objects = new Map<string, JsonObject>();
  readonly client = memoryClient((asked) => this.#answer(asked));
  readonly #watches: { prefix: string; stream: ReturnType<MemoryRequest['stream']> }[] = [];
  #version = 1;

  put(resource: string, object: unknown): JsonObject {
    const resourceVersion = String((this.#version += 1));
    const metadata = { uid: 'u', ...objectAt(object, 'metadata'), resourceVersion };
    const stored = { ...objectAt(object), metadata };
    const key = `${resource}/${textAt(stored, 'metadata', 'name')}`;
    const type = this.objects.has(key) ? 'MODIFIED' : 'ADDED';
    this.objects.set(key, stored);
    for (const { prefix, stream } of this.#watches) if (key.startsWith(prefix)) stream.event(type, stored);
    return stored;
  }

  #answer(asked: MemoryRequest): void {
    const { method, url, body } = asked;
    const [, resource = '', name] =
      /^\/(?:api|apis\/[^/]+)\/[^/]+\/(?:namespaces\/[^/]+\/)?([^/]+)(?:\/([^/]+))?/.exec(url.pathname) ?? [];
    const selected = /^metadata\.name=(.*)/.exec(url.searchParams.get('fieldSelector') ?? '')?.[1];
    const prefix = `${resource}/${name ?? selected ?? ''}`;
    const stored = this.objects.get(prefix);
    if (url.searchParams.has('watch')) this.#watches.push({ prefix, stream: asked.stream() });
    else if (method === 'POST') asked.reply(201, this.put(resource, body));
    else if (name === undefined) {
      const items = [...this.objects].flatMap(([key, object]) => (key.startsWith(prefix) ? [object] : []));
      asked.reply(200, { metadata: { resourceVersion: String(this.#version) }, items });
    } else if (stored === undefined) asked.reply(404, failure(404, 'NotFound'));
    else if (method === 'GET') asked.reply(200, stored);
    else if (method === 'DELETE') asked.reply(200, { deleted: this.objects.delete(prefix) });
    else asked.reply(200, this.put(resource, { ...stored, ...objectAt(body), metadata: stored['metadata'] }));
  }
}
