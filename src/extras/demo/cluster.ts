/**
 * Creates the Kubernetes objects of the demo. The demo's pods never run: they exist so that tokens can be bound to them, which lets the API
 * server tell lockwarden which pod sent a write.
 */
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createKubeClient, type KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import * as identity from '../../kube-client/login/identity.ts';
import type { ContainerState, KubeObject } from '../../kube-client/objects.ts';
import { create, get, getOrThrow, patch } from '../../kube-client/requests.ts';
import { configMaps, namespaces, pods } from '../../kube-client/resources.ts';
import { loadKubeconfig } from '../../kube-client/login/kubeconfig.ts';
import type { JsonObject } from '../../general/json.ts';
import { pollUntil } from '../../runtime/until.ts';
import { fenceObjects } from '../fences/objects.ts';
import { apiVersion, lockPolicyDefinition, policyResources } from '../../policy/api.ts';
import type { ControlPlane } from '../../sandbox/control-plane.ts';
import { credentialValiditySeconds } from '../../sandbox/credentials.ts';
import { formatKubeconfig } from '../../sandbox/kubeconfig.ts';
import { outlastStall } from './stalls.ts';

export const lockwardenNamespace = 'lockwarden-system';
export const namespace = 'demo';
/** The first holder of the lock in the README's first command. Its standby starts once it leads. */
export const readmeHolder = { namespace: 'default', name: 'orders-0' };
/** The name of the demo's Leases, and also of the candidates' ServiceAccount and their fence. */
export const lockName = 'orders';
/** The pod and ServiceAccount that try to steal the lock. */
export const rogueClientName = 'rogue';
/** The ConfigMap with the counter that the leader increments. */
export const counterName = 'numbers';

/** LIMIT: a new namespace or policy takes effect in a second or two, or later on a busy machine. */
const setupTimeoutMs = 60_000;

/** Creates the demo's namespace, ServiceAccounts, counter and fence. */
export async function createDemoObjects(admin: KubeClient, signal: AbortSignal): Promise<void> {
  await create(admin, namespaces, { metadata: { name: namespace } });
  // The API server may be ready before it has created its own namespaces.
  await pollUntil(() => get(admin, { ...namespaces, name: readmeHolder.namespace }), {
    what: `the namespace ${readmeHolder.namespace} exists`,
    timeoutMs: setupTimeoutMs,
    signal,
  });

  // Like many real controllers, these may write all Leases in their namespace.
  const leases = { apiGroups: ['coordination.k8s.io'], resources: ['leases'] };
  await createAccount(admin, { namespace, name: rogueClientName }, [
    { ...leases, verbs: ['get', 'create', 'update', 'patch', 'delete'] },
  ]);
  const electing = { ...leases, verbs: ['get', 'create', 'update'] };
  await createAccount(admin, { ...readmeHolder, name: lockName }, [electing]);
  await createAccount(admin, { namespace, name: lockName }, [
    electing,
    { apiGroups: [''], resources: ['configmaps'], verbs: ['get', 'patch'] },
  ]);

  const counter = { metadata: { name: counterName }, data: { last: '0' } };
  await create(admin, { ...configMaps, namespace }, counter);
  const writes = [{ resources: ['configmaps'], namespaces: [namespace] }];
  const fence = {
    name: lockName,
    namespace,
    lock: lockName,
    candidates: { serviceAccount: lockName },
    writes,
  };
  for (const object of fenceObjects(fence, lockwardenNamespace)) await createFromManifest(admin, object);
}

/** Creates an object. Guesses the resource from the kind, which works for all kinds in the demo. */
export async function createFromManifest(admin: KubeClient, object: KubeObject & JsonObject): Promise<void> {
  const { kind = '', metadata } = object;
  const plural = `${kind.toLowerCase().replace(/y$/, 'ie')}s`;
  await create<KubeObject>(
    admin,
    { apiVersion: object.apiVersion ?? '', plural, namespace: metadata?.namespace },
    object,
  );
}

type Named = Readonly<Record<'namespace' | 'name', string>>;

async function createAccount(admin: KubeClient, account: Named, rules: identity.PolicyRule[]): Promise<void> {
  await identity.createServiceAccount(admin, account);
  await identity.grantRole(admin, account, { rules, subjects: [{ kind: 'ServiceAccount', ...account }] });
}

export async function createPodWithKubeconfig(
  plane: ControlPlane,
  admin: KubeClient,
  { account, signal, ...named }: Named & { account: string; signal: AbortSignal },
): Promise<Readonly<Record<'namespace' | 'identity' | 'kubeconfig', string>>> {
  const pod = await identity.createUnscheduledPod(admin, named, account);
  const kubeconfig = await writePodKubeconfig(plane, admin, { pod, account, signal });
  return { namespace: named.namespace, identity: named.name, kubeconfig };
}

/** Writes a kubeconfig with a token that is bound to the pod. Resolves to the file's path once the API server accepts the token. */
export async function writePodKubeconfig(
  { kubeconfig: adminKubeconfig, server, authority }: ControlPlane,
  admin: KubeClient,
  { pod, account, signal }: { pod: identity.TokenBoundPod; account: string; signal: AbortSignal },
): Promise<string> {
  const { name } = pod;
  const token = await identity.requestToken(
    admin,
    { ...pod, name: account },
    { pod, expirationSeconds: credentialValiditySeconds },
  );
  const kubeconfig = join(dirname(adminKubeconfig), `${pod.namespace}.${name}.kubeconfig`);
  const content = formatKubeconfig({ name, server, authority, user: { token } });
  await writeFile(kubeconfig, content, { mode: 0o600 });
  const client = clientFromKubeconfig(kubeconfig);
  const untilKnown = () => identity.waitUntilAuthenticated(client, `the pod \`${name}\``, signal);
  await outlastStall(untilKnown, signal).finally(() => client.close());
  return kubeconfig;
}

export function clientFromKubeconfig(kubeconfig: string): KubeClient {
  return createKubeClient(loadKubeconfig({ file: kubeconfig }));
}

/** A pod's namespace, and the name of its only container. */
type Place = Readonly<Record<'namespace' | 'container', string>>;
const candidatePlace: Place = { namespace, container: 'main' };

export function reportPodRunning(admin: KubeClient, pod: string, place: Partial<Place>): Promise<void> {
  return reportStatus(admin, pod, { ...candidatePlace, ...place }, 'Running', {
    running: { startedAt: new Date().toISOString() },
  });
}

export function reportPodEnded(admin: KubeClient, pod: string): Promise<void> {
  const terminated = { containerID: 'demo://1', exitCode: 137, finishedAt: new Date().toISOString() };
  return reportStatus(admin, pod, candidatePlace, 'Failed', { terminated });
}

/** Writes a pod's status, because the demo has no kubelet that would. */
async function reportStatus(
  admin: KubeClient,
  pod: string,
  place: Place,
  phase: string,
  state: ContainerState,
): Promise<void> {
  const ready = phase === 'Running';
  const container = { name: place.container, image: 'none', imageID: '', ready, restartCount: 0, state };
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False' }];
  const target = { ...pods, namespace: place.namespace, name: pod, subresource: 'status' };
  await patch(admin, target, { status: { phase, conditions, containerStatuses: [container] } });
}

/** Creates the policy that releases a dead holder's lock. Resolves once lockwarden reports it as Ready. */
export async function applyFailoverPolicy(admin: KubeClient, signal: AbortSignal): Promise<void> {
  const { kind } = lockPolicyDefinition;
  const policies = { ...policyResources[kind], namespace };
  const metadata = { name: 'fast-failover' };
  const body = { apiVersion, kind, metadata, spec: { deadHolder: { action: 'Release' } } };
  // The step may be a repetition.
  await create(admin, policies, body).catch(nullOnErrorKind('already-exists'));
  const isReady = async (): Promise<true | null> => {
    const { status } = await getOrThrow(admin, { ...policies, ...metadata });
    const ready = status?.conditions?.find(({ type }) => type === 'Ready');
    return ready?.status === 'True' ? true : null;
  };
  await pollUntil(isReady, {
    what: `policy ${metadata.name} is in force`,
    timeoutMs: setupTimeoutMs,
    signal,
  });
}
