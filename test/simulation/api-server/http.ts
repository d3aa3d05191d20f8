/** Serves the model over HTTP, for tests that use the real client or a whole command. */
import type { KubeRequest } from '../../../src/kube-client/client.ts';
import { textAt } from '../../../src/general/json.ts';
import {
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../support/kube-client/fake-api-server.ts';
import { ApiServer, type ApiServerOptions } from './api-server.ts';
import { Fixtures } from './fixtures.ts';

export type Stream = ReturnType<Asked['stream']>;

export class ServedModel {
  readonly api: ApiServer;
  readonly server: FakeApiServer;
  readonly objects: Fixtures;
  /** Every request so far. */
  readonly requests: Asked[] = [];
  /** The latest watch of each path. */
  readonly watches = new Map<string, Stream>();
  /** Sees each request first, and returns true if it takes care of it. */
  intercept: (asked: Asked) => boolean = () => false;

  constructor(server: FakeApiServer, options: Partial<ApiServerOptions> = {}) {
    this.server = server;
    this.api = new ApiServer({ nowMs: Date.now, ...options });
    this.objects = new Fixtures(this.api.etcd);
    void this.#serve();
  }

  static async start(options: Partial<ApiServerOptions> = {}): Promise<ServedModel> {
    return new ServedModel(await startFakeApiServer(), options);
  }

  /** The writes so far, as `PUT /apis/…`. */
  get writes(): readonly string[] {
    return this.requests.flatMap(({ method, url }) => (method === 'GET' ? [] : `${method} ${url.pathname}`));
  }

  /** Carries out a request, which may have been intercepted before. */
  async carryOut(asked: Asked): Promise<void> {
    const { url, body, headers } = asked;
    const date = new Date(this.api.nowMs()).toUTCString();
    const document = this.objects.documents.get(url.pathname);
    if (document !== undefined && asked.method === 'GET') {
      asked.reply(200, document, { date });
      return;
    }
    const method = asked.method as KubeRequest['method'];
    const request = {
      method,
      path: url.pathname,
      query: Object.fromEntries(url.searchParams),
      body,
      accept: headers.accept ?? '',
    };
    const caller = { userInfo: { username: 'eve' }, manager: textAt(headers, 'user-agent') };
    const answer = url.searchParams.has('watch')
      ? this.api.watch(request, caller)
      : await this.api.handle(request, caller);
    if ('status' in answer) {
      const [warning] = answer.warnings ?? [];
      asked.reply(answer.status, answer.body ?? '404 page not found', {
        date,
        ...(warning !== undefined && { warning: `299 - ${JSON.stringify(warning)}` }),
      });
      return;
    }
    const stream = asked.stream();
    this.watches.set(url.pathname, stream);
    answer.start(({ type, object }) => stream.event(type, object));
  }

  async #serve(): Promise<never> {
    for (;;) {
      const asked = await this.server.next();
      this.requests.push(asked);
      if (!this.intercept(asked)) await this.carryOut(asked);
    }
  }
}
