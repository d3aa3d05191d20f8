/** A cluster in memory that has the objects of the real manifests, and runs `lockwarden uninstall` without waiting. */
import { Readable } from 'node:stream';

import { uninstall } from '../../../../../src/commands/uninstall/uninstall.ts';
import { textAt } from '../../../../../src/general/json.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import type { KubeClient, KubeRequest } from '../../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../../src/kube-client/errors.ts';
import type { KubeObject, ObjectMeta } from '../../../../../src/kube-client/objects.ts';
import { objectsIn } from '../../../../../tools/render.ts';
import { files, read } from '../../../../project/style/tree.ts';
import { memoryClient, type MemoryRequest } from '../../../../support/kube-client/memory-client.ts';
import { processIo, type CommandIo } from '../../../../../src/commands/cli/io.ts';

export const home = 'lockwarden-system';
export const nowMs = Date.UTC(2026, 0, 1);

/** The base comes last, and replaces the patches of components. */
const manifests = [
  ...files('{manifests/components/*,certs/cert-manager}/*.yaml'),
  'policies/control-plane-guard/policy.yaml',
  'manifests/monitoring/prometheus-rule.yaml',
  'manifests/examples/on-call.yaml',
  'manifests/install.yaml',
].filter((path) => !path.endsWith('kustomization.yaml'));

const pluralOf = ({ kind = '' }: KubeObject): string =>
  `${kind.toLowerCase()}s`.replace(/ys$/, 'ies').replace(/tss$/, 'ts');

/** `Kind/name` or `Kind/namespace/name`. */
const keyOf = ({ kind, metadata }: KubeObject): string =>
  [kind, metadata?.namespace, metadata?.name].filter(Boolean).join('/');

type Flags = Partial<Parameters<typeof uninstall>[2]>;

export class FakeCluster {
  readonly objects = new Map<string, KubeObject>();
  /** The keys, in the order of deletion. */
  readonly deleted: string[] = [];
  readonly deleteOptions = new Map<string, unknown>();
  /** May throw, or change the cluster. */
  before: (request: KubeRequest) => void = () => undefined;
  mayNot: readonly string[] = [];

  /** With all components, and with what controllers and replicas add. */
  install(namespace = home): this {
    for (const path of manifests)
      for (const object of objectsIn(read(path).replaceAll(home, namespace)) as readonly KubeObject[])
        this.objects.set(keyOf(object), structuredClone(object));
    const add = (kind: string, name: string, metadata: ObjectMeta = {}, apiVersion = 'v1') =>
      this.add(apiVersion, kind, { namespace, name, ...metadata });
    add('ServiceAccount', 'default');
    for (const name of ['kube-root-ca.crt', 'lockwarden-dashboard', 'lockwarden-facts-03'])
      add('ConfigMap', name);
    add('ConfigMap', 'lockwarden-early-release-stopped.team');
    add('ConfigMap', 'lockwarden-enforced');
    add('Event', 'lockwarden.1');
    add('Endpoints', 'lockwarden');
    add('Secret', 'lockwarden-certs');
    add('Secret', 'lockwarden-tls', {
      annotations: { 'cert-manager.io/certificate-name': 'lockwarden-tls' },
    });
    add('Secret', 'lockwarden-program-0', {
      labels: { 'app.kubernetes.io/part-of': 'lockwarden', 'app.kubernetes.io/component': 'program' },
    });
    for (const name of ['lockwarden-suspended', 'lockwarden-suspended.team'])
      add('RoleBinding', name, {}, 'rbac.authorization.k8s.io/v1');
    const roleRef = { kind: 'Role', name: 'lockwarden-suspended' };
    this.add('rbac.authorization.k8s.io/v1', 'RoleBinding', { namespace, name: 'incident' }, { roleRef });
    this.addWorkload(namespace, 'lockwarden');
    this.addFence('lockwarden-fence-team.orders', { 'lockwarden.dev/kept-by': 'lockwarden' });
    return this;
  }

  add(apiVersion: string, kind: string, metadata: ObjectMeta, rest: object = {}): void {
    const object = { apiVersion, kind, metadata, ...rest };
    this.objects.set(keyOf(object), object);
  }

  /** The ReplicaSet and the pod of a Deployment, with the labels of a replica. */
  addWorkload(namespace: string, name: string): void {
    const labels = {
      'app.kubernetes.io/name': 'lockwarden',
      'app.kubernetes.io/component': 'webhook',
      'pod-template-hash': '5d8',
    };
    const ownedBy = (kind: string, name: string) => ({
      namespace,
      labels,
      ownerReferences: [{ kind, name }],
    });
    this.add('apps/v1', 'ReplicaSet', { name: `${name}-5d8`, ...ownedBy('Deployment', name) });
    this.add('v1', 'Pod', { name: `${name}-5d8-x`, ...ownedBy('ReplicaSet', `${name}-5d8`) });
  }

  addFence(name: string, more: Readonly<Record<string, string>> = {}): void {
    const labels = { 'app.kubernetes.io/component': 'fence', ...more };
    for (const kind of ['ValidatingAdmissionPolicy', 'ValidatingAdmissionPolicyBinding'])
      this.add('admissionregistration.k8s.io/v1', kind, { name, labels });
  }

  change(key: string, metadata: ObjectMeta, rest: object = {}): void {
    const { metadata: old, ...object } = this.objects.get(key)!;
    const labels = Object.entries({ ...old?.labels, ...metadata.labels }).filter(
      ([, value]) => typeof value === 'string',
    );
    this.objects.set(key, {
      ...object,
      ...rest,
      metadata: { ...old, ...metadata, labels: Object.fromEntries(labels) },
    });
  }

  get keys(): readonly string[] {
    return [...this.objects.keys()].sort();
  }

  /** With `typed`, there is a terminal and no `--yes`. */
  async uninstall(flags: Flags = {}, typed?: () => string): Promise<{ code: number; text: string }> {
    let text = '';
    let elapsedMs = 0;
    const stream = { write: (part: string) => (text += part) };
    const real = processIo();
    const io: CommandIo = {
      ...real,
      stdout: stream,
      stderr: stream,
      stdin: () => Readable.from([Buffer.from(typed?.() ?? '')]),
      stdinIsTerminal: typed !== undefined,
      clock: { ...real.clock, monotonicMs: () => monotonicMs(elapsedMs) },
      sleep: (ms) => Promise.resolve((elapsedMs += ms * 20)),
    };
    const defaults = { namespace: home, findsOwnNamespace: !flags.namespace, yes: typed === undefined };
    const code = await uninstall(this.#client(), 'the cluster `test`', { ...defaults, ...flags }, io);
    return { code, text };
  }

  #client(): KubeClient {
    const client = memoryClient((asked) => {
      const body = this.#answer(asked);
      asked.reply(body === undefined ? 404 : 200, body);
    });
    const request = async (request: KubeRequest) => {
      this.before(request);
      return { ...(await client.request(request)), dateMs: nowMs };
    };
    return { ...client, request };
  }

  #answer({ method, url, body }: MemoryRequest): object | undefined {
    if (url.pathname === '/version') return {};
    if (method === 'POST') {
      const asked = ['verb', 'resource'].map((key) => textAt(body, 'spec', 'resourceAttributes', key));
      return { status: { allowed: !this.mayNot.includes(asked.join(' ')) } };
    }
    const all = [...this.objects.values()];
    const versions = [...new Set(all.map((each) => each.apiVersion))].filter((each) => each !== 'v1');
    if (url.pathname === '/apis')
      return { groups: [{ versions: versions.map((groupVersion) => ({ groupVersion })) }] };
    const [, apiVersion, namespace, plural, name] =
      /^\/apis?\/(v1|[^/]+\/[^/]+)(?:\/namespaces\/([^/]+)(?=\/))?(?:\/([^/]+))?(?:\/([^/]+))?(?:\/status)?$/.exec(
        url.pathname,
      )!;
    const served = all.filter((each) => each.apiVersion === apiVersion);
    if (plural === undefined) return { resources: resourcesOf(served) };
    const label = url.searchParams.get('labelSelector');
    const items = served
      .filter((each) => pluralOf(each) === plural)
      .filter(({ metadata }) => namespace === undefined || metadata?.namespace === namespace)
      .filter(({ metadata }) => label === null || metadata?.labels?.[label] !== undefined)
      .map((each) => ({ ...each, metadata: { ...each.metadata, resourceVersion: '1' } }));
    if (name === undefined) return { metadata: { resourceVersion: '1' }, items };
    const object = items.find(({ metadata }) => metadata.name === name);
    if (object !== undefined && method === 'PATCH') {
      const { metadata = {}, ...rest } = body as KubeObject;
      this.change(keyOf(object), metadata, rest);
    }
    if (object !== undefined && method === 'DELETE') this.#delete(object, body);
    return object;
  }

  #delete(object: KubeObject, options: unknown): void {
    const { name, finalizers } = object.metadata!;
    this.deleted.push(keyOf(object));
    this.deleteOptions.set(keyOf(object), options);
    if (finalizers !== undefined) {
      this.change(keyOf(object), { deletionTimestamp: 'now' });
      return;
    }
    this.objects.delete(keyOf(object));
    for (const [key, each] of this.objects) {
      const isContent = object.kind === 'Namespace' && each.metadata?.namespace === name;
      if (isContent || name === `${pluralOf(each)}.lockwarden.dev`) this.objects.delete(key);
    }
  }
}

function resourcesOf(objects: readonly KubeObject[]): readonly object[] {
  return [...new Map(objects.map((each) => [each.kind, each])).values()].map((each) => ({
    name: pluralOf(each),
    kind: each.kind,
    namespaced: each.metadata?.namespace !== undefined,
    verbs: ['list', 'delete'],
  }));
}

export function unreachable(): never {
  throw new KubeError('unreachable', 'the connection was reset');
}
