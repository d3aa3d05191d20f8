/** A cluster for commands that read locks. */
import { afterEach, beforeEach } from 'vitest';
import type { JsonObject } from '../../../src/general/json.ts';
import { failure, kubeconfigText, startFakeApiServer, type Asked } from '../kube-client/fake-api-server.ts';
import { lease, orders, t0, type Written } from './leases.ts';
import { ServedModel } from '../../simulation/api-server/http.ts';
import { temporaryFiles } from '../commands/files.ts';
import { ownWebhookConfigurationApiPath } from '../paths.ts';

/** The model of an API server at the time `t0`, with paths that the user may not read. */
export class Cluster extends ServedModel {
  readonly forbidden = new Set<string>();
  readonly unwatchable = new Set<string>();
  /** Whether the CRDs of policies are installed. */
  hasPolicyCrds = true;
  /** `GET /version` and so on, in order. */
  readonly asked: string[] = [];
  /** The last Accept header for each path. */
  readonly accepted = new Map<string, string>();
  /** The collections that a test has filled. Those of lockwarden's optional CRDs exist only then. */
  readonly #listed = new Set<string>();
  readonly lists = {
    get: (path: string): readonly JsonObject[] => this.objects.list(path),
    set: (path: string, items: readonly JsonObject[]): void => {
      this.#listed.add(path);
      this.objects.setList(path, items);
    },
    clear: (): void => this.#listed.forEach((path) => this.objects.setList(path, [])),
  };
  /** A test may replace `nowMs`, to let the API server's time pass. */
  time = { nowMs: (): number => t0 };
  /** Answers all requests other than GET. */
  onWrite = (asked: Asked): void => asked.reply(500, {});

  static override async start(): Promise<Cluster> {
    const time = { nowMs: () => t0 };
    const cluster = new Cluster(await startFakeApiServer(), { nowMs: () => time.nowMs() });
    cluster.time = time;
    cluster.objects.set(ownWebhookConfigurationApiPath, {});
    return cluster;
  }

  leases(namespace: string, written: Readonly<Record<string, Written>>): void {
    const items = Object.entries(written).map(([name, each]) => lease({ ...orders, namespace, name }, each));
    this.lists.set(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, items);
  }

  /** Adds a pod of the program that writes the Leases, so that somebody wants those without a leader. */
  runElector(namespace: string): void {
    const metadata = { name: 'elector-0', namespace, uid: 'uid-elector', resourceVersion: '1' };
    const paths = ['/api/v1/pods', `/api/v1/namespaces/${namespace}/pods`];
    const lists = paths.map((path) => [path, this.#listed.has(path) ? this.lists.get(path) : []] as const);
    for (const [path, pods] of lists) this.lists.set(path, [...pods, { metadata }]);
  }

  override intercept = (asked: Asked): boolean => {
    const { pathname, searchParams } = asked.url;
    const isInstalled =
      !pathname.startsWith('/apis/lockwarden.dev/') ||
      (this.hasPolicyCrds && pathname.endsWith('lockpolicies')) ||
      this.#listed.has(pathname) ||
      this.objects.has(pathname);
    this.asked.push(`${asked.method} ${pathname}`);
    this.accepted.set(pathname, asked.headers.accept ?? '');
    if (asked.method !== 'GET') this.onWrite(asked);
    else if (this.forbidden.has(pathname)) asked.reply(403, rejection(pathname));
    else if (searchParams.has('watch') && this.unwatchable.has(pathname))
      asked.reply(403, rejection(pathname, 'watch'));
    else if (isInstalled) return false;
    else asked.reply(404, '404 page not found');
    return true;
  };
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

function rejection(pathname: string, verb = 'list'): object {
  const [, resource = ''] = /([^/]+)$/.exec(pathname) ?? [];
  const [, namespace] = /namespaces\/([^/]+)\//.exec(pathname) ?? [];
  const where = namespace === undefined ? 'at the cluster scope' : `in the namespace "${namespace}"`;
  const said = `${resource} is forbidden: User "eve" cannot ${verb} resource "${resource}" in API group "" ${where}`;
  return failure(403, 'Forbidden', said);
}
