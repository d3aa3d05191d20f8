/** An API server that stores objects by their paths: enough of one to list, read, create, replace, patch and delete them. */
import { arrayAt, isObject, objectAt, stringAt, type JsonObject } from '../../../src/api-server/json.ts';
import {
  failure,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../api-server/support/fake-api-server.ts';

export interface Cluster {
  readonly server: FakeApiServer;
  readonly objects: Map<string, JsonObject>;
  /** `PUT /apis/…`, in order. */
  readonly writes: string[];
  /** Answers instead, if it returns something. */
  answer: (asked: Asked) => { readonly status: number; readonly body: unknown } | null;
}

export async function startCluster(): Promise<Cluster> {
  const server = await startFakeApiServer();
  const cluster: Cluster = { server, objects: new Map(), writes: [], answer: () => null };
  void (async () => {
    for (;;) {
      const asked = await server.next();
      const { status, body } = cluster.answer(asked) ?? answerTo(asked, cluster);
      asked.reply(status, body);
    }
  })();
  return cluster;
}

let version = 1;

function answerTo({ method, url, body }: Asked, cluster: Cluster): { status: number; body: unknown } {
  const { objects } = cluster;
  const path = url.pathname;
  const stored = objects.get(path);
  if (method !== 'GET') cluster.writes.push(`${method} ${path}`);
  const store = (at: string, object: unknown): { status: number; body: unknown } => {
    version += 1;
    const metadata = { ...objectAt(object, 'metadata'), resourceVersion: String(version) };
    const whole = { ...(isObject(object) ? object : {}), metadata };
    objects.set(at, whole);
    return { status: 200, body: whole };
  };
  if (method === 'POST') return store(`${path}/${stringAt(objectAt(body, 'metadata'), 'name')}`, body);
  if (method === 'PATCH') {
    const whole = path.replace(/\/status$/, '');
    return store(whole, { ...objects.get(whole), ...(isObject(body) ? body : {}) });
  }
  if (stored === undefined) {
    const [key = '', value = ''] = (url.searchParams.get('labelSelector') ?? '').split('=');
    const items = [...objects]
      .filter(([each]) => isIn(path, each))
      .map(([, object]) => object)
      .filter(
        (object) => key === '' || stringAt(objectAt(objectAt(object, 'metadata'), 'labels'), key) === value,
      );
    const isCollection = path.endsWith('s');
    return isCollection
      ? { status: 200, body: { metadata: { resourceVersion: '1' }, items } }
      : { status: 404, body: failure(404, 'NotFound') };
  }
  if (method === 'DELETE') objects.delete(path);
  return method === 'PUT' ? store(path, body) : { status: 200, body: stored };
}

/** Whether an object is in a collection, of one namespace or of all. */
function isIn(collection: string, path: string): boolean {
  const [, root = '', plural = ''] = /^(.*)\/([^/]+)$/.exec(collection) ?? [];
  const rest = path.startsWith(`${root}/`) ? path.slice(root.length + 1) : '';
  return new RegExp(`^(namespaces/[^/]+/)?${plural}/[^/]+$`).test(rest);
}

export const conditionsOf = (object: unknown): readonly unknown[] =>
  arrayAt(isObject(object) ? object['status'] : undefined, 'conditions');
