/** A cluster for commands that read locks. */
import { afterEach, beforeEach } from 'vitest';
import { configurationPath } from '../../../src/cel/webhook-configuration.ts';
import type { JsonObject } from '../../../src/locks/json.ts';
import {
  failure,
  kubeconfigText,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../api-server/support/fake-api-server.ts';
import { lease, orders, t0, type Written } from '../../history/support/leases.ts';
import { temporaryFiles } from './files.ts';

export type Stream = ReturnType<Asked['stream']>;

/** A cluster: what its API server lists by path, and the watches on it. */
export class Cluster {
  readonly server: FakeApiServer;
  readonly lists = new Map<string, readonly JsonObject[]>();
  readonly forbidden = new Set<string>();
  readonly unwatchable = new Set<string>();
  readonly asked: string[] = [];
  readonly accepted = new Map<string, string>();
  readonly watches = new Map<string, Stream>();
  /** Single objects by path. */
  readonly objects = new Map<string, JsonObject>([
    ['/version', {}],
    [configurationPath, {}],
  ]);
  /** Answers all requests other than GET. */
  onWrite = (asked: Asked): void => asked.reply(500, {});

  private constructor(server: FakeApiServer) {
    this.server = server;
  }

  static async start(): Promise<Cluster> {
    const cluster = new Cluster(await startFakeApiServer());
    void (async () => {
      for (;;) cluster.#answer(await cluster.server.next());
    })();
    return cluster;
  }

  leases(namespace: string, written: Readonly<Record<string, Written>>): void {
    const items = Object.entries(written).map(([name, each]) => lease({ ...orders, namespace, name }, each));
    this.lists.set(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, items);
    this.lists.set('/apis/coordination.k8s.io/v1/leases', items);
  }

  #answer(asked: Asked): void {
    const { pathname, searchParams } = asked.url;
    const date = { date: new Date(t0).toUTCString() };
    const body = this.objects.get(pathname) ?? this.#list(pathname);
    this.asked.push(`${asked.method} ${pathname}`);
    this.accepted.set(pathname, asked.headers.accept ?? '');
    if (asked.method !== 'GET') this.onWrite(asked);
    else if (this.forbidden.has(pathname)) asked.reply(403, refusal(pathname));
    else if (searchParams.get('watch') === 'true' && this.unwatchable.has(pathname))
      asked.reply(403, refusal(pathname, 'watch'));
    else if (searchParams.get('watch') === 'true') this.watches.set(pathname, asked.stream());
    else if (body === undefined) asked.reply(404, failure(404, 'NotFound'));
    else asked.reply(200, body, date);
  }

  /** Built-in collections are empty by default. Everything else is missing. */
  #list(path: string): JsonObject | undefined {
    const isBuiltIn = /(leases|configmaps|endpoints|pods|namespaces|bindings)$/.test(path);
    const items = this.lists.get(path) ?? (isBuiltIn ? [] : undefined);
    return items && { metadata: { resourceVersion: '1' }, items };
  }
}

/** Starts a new cluster before each test. The context of its kubeconfig has the namespace `team`. */
export function clusterPerTest(setUp: (cluster: Cluster) => void): { readonly kubeconfig: string } {
  const { fileOf } = temporaryFiles();
  let cluster: Cluster;
  beforeEach(async () => {
    cluster = await Cluster.start();
    fileOf(kubeconfigText(cluster.server.url, 'team'), 'kubeconfig');
    setUp(cluster);
  });
  afterEach(() => cluster.server.close());
  return { kubeconfig: fileOf('', 'kubeconfig') };
}

function refusal(pathname: string, verb = 'list'): object {
  const [, resource = ''] = /([^/]+)$/.exec(pathname) ?? [];
  const [, namespace] = /namespaces\/([^/]+)\//.exec(pathname) ?? [];
  const where = namespace === undefined ? 'at the cluster scope' : `in the namespace "${namespace}"`;
  const said = `${resource} is forbidden: User "eve" cannot ${verb} resource "${resource}" in API group "" ${where}`;
  return failure(403, 'Forbidden', said);
}
