/** The installer, for `lockwarden install` and `npm run deploy`. Every step can be repeated, so a second run finishes an interrupted one. */
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/connect.ts';
import { loadPolicies } from '../../inspect/cluster/policies.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { patch } from '../../kube-client/requests.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { addOnNamespace } from '../../policy/add-ons.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { ownVersion } from '../../runtime/version.ts';
import { formatData } from '../../text/print/data.ts';
import { printable } from '../../text/print/text.ts';
import { defaultOwnNamespace } from '../cli/command.ts';
import type { CommandIo } from '../cli/io.ts';
import { nameOfComponent } from './components.ts';
import { nothingInstalled, readInstalled, requireKinds, requireNoFences } from './installed.ts';
import { kubectl, objectsOf } from './kubectl.ts';
import { chooseNamespace, requireOwnable } from './namespace.ts';
import type { Patch } from './overlay.ts';
import { overrideWarnings } from './overrides.ts';
import { prometheusPatches, pullSecretPatches } from './patches.ts';
import { componentsFor, obsoleteObjects, planOf, type InstallRequest, type Plan } from './plan.ts';
import { secretOf } from './program.ts';
import { prometheusWarnings } from './prometheus.ts';
import { choosePullSecrets } from './pull-secret.ts';
import { removeUnusedPrograms, storeProgram } from './secrets.ts';
import { lineMax, untilCalled, untilNamespaceUsable, untilRolledOut, type Run } from './waits.ts';

/** Asks no cluster. */
export async function printManifests(request: InstallRequest, io: CommandIo): Promise<number> {
  const namespace = request.namespace ?? defaultOwnNamespace;
  requireOwnable(namespace);
  const patches = pullSecretPatches(request.pullSecret === null ? [] : [request.pullSecret]);
  const { manifests, program } = await planOf(request, {
    client: null,
    installed: nothingInstalled,
    namespace,
    patches,
  });
  const secrets = (program?.parts ?? []).map((part) => formatData(secretOf(part, namespace), 'yaml'));
  // The Secrets need the namespace, and the pods need the Secrets.
  const [ownNamespace = '', ...rest] = manifests.split(/^---\n/m);
  io.stdout.write([ownNamespace, ...secrets, ...rest].join('---\n'));
  return 0;
}

/** Resolves to 0 once an API server calls the new replicas. @throws LockwardenError; KubeError */
export function install(request: InstallRequest, io: CommandIo): Promise<number> {
  const config = kubeconfigOf(request.cluster);
  return withKubeClient(config, async (client) => {
    const say = (line: string): void => void io.stderr.write(`${printable(line, lineMax)}\n`);
    say(
      `Installing lockwarden ${ownVersion()} into the cluster \`${config.getCurrentContext()}\` (${client.server})`,
    );
    const namespace = await chooseNamespace(client, request.namespace);
    const run: Run = { ...io, client, namespace, cluster: request.cluster, say };
    await untilNamespaceUsable(run);
    const installed = await readInstalled(client, namespace);
    if (request.components.removed.includes('fences')) await requireNoFences(client);
    const { components } = componentsFor(request, installed);
    const patches = await patchesFor(run, components, request.pullSecret);
    const plan = await planOf(request, { client, installed, namespace, patches });
    for (const line of describe(plan, request)) say(line);
    await apply(plan, run);
    if (request.components.removed.includes('audit-only')) await endAuditOnly(client, namespace);
    if (components.includes('service-monitor'))
      for (const warning of await prometheusWarnings(client, namespace)) say(warning);
    await untilRolledOut(run);
    // The old pods needed these until now.
    kubectl(
      run.cluster,
      ['delete', '--ignore-not-found'],
      await obsoleteObjects(plan, request.components.removed),
    );
    await removeUnusedPrograms(client, namespace);
    await warnOfOverrides(run);
    return untilCalled(run);
  });
}

async function patchesFor(
  { client, namespace, say }: Run,
  components: readonly string[],
  pullSecret: string | null,
): Promise<readonly Patch[]> {
  const pullSecrets = await choosePullSecrets(client, namespace, pullSecret);
  const forPrometheus = components.includes('service-monitor') ? await prometheusPatches(client) : [];
  if (forPrometheus === null)
    say('The cluster has no Prometheus or several, so the default names are used (docs/alerts.md#set-up)');
  return [...pullSecretPatches(pullSecrets), ...(forPrometheus ?? [])];
}

function describe(
  { namespace, components, source, image }: Plan,
  { shipImage }: InstallRequest,
): readonly string[] {
  const isKept = source.kind === 'image' && source.image !== null && shipImage === null;
  const remark =
    source.kind === 'program'
      ? ', with the program from Secrets'
      : isKept
        ? ', which stays until you give another with --image'
        : '';
  return [
    `Namespace: ${namespace}`,
    `Components: ${components.map(nameOfComponent).join(', ') || 'none'}`,
    `Image: ${image}${remark}`,
  ];
}

async function apply({ manifests, program }: Plan, { client, cluster, namespace, say }: Run): Promise<void> {
  const objects = objectsOf(manifests);
  const isCrd = ({ kind }: KubeObject): boolean => kind === 'CustomResourceDefinition';
  const isFirst = (object: KubeObject): boolean => isCrd(object) || object.kind === 'Namespace';
  const applyAll = (some: readonly KubeObject[]): void => {
    for (const warning of kubectl(cluster, ['apply'], some)) say(warning);
  };
  await requireKinds(client, objects);
  say(`Applying ${objects.length} objects`);
  applyAll(objects.filter(isFirst));
  if (program !== null && (await storeProgram(client, namespace, program)))
    say(`Stored the program in ${program.parts.length} Secrets`);
  // The policies of components need their CRDs.
  kubectl(cluster, ['wait', '--for=condition=Established'], objects.filter(isCrd));
  applyAll(objects.filter((each) => !isFirst(each)));
}

async function warnOfOverrides({ client, namespace: ownNamespace, say }: Run): Promise<void> {
  const { store, errors } = await loadPolicies({ client, namespace: addOnNamespace, ownNamespace }, true);
  if (errors.length === 0) for (const warning of overrideWarnings(store)) say(warning);
}

/** `kubectl apply` leaves a label that was set by hand. */
async function endAuditOnly(client: KubeClient, name: string): Promise<void> {
  await patch(client, { ...namespaces, name }, { metadata: { labels: { [enforcementLabel]: null } } });
}
