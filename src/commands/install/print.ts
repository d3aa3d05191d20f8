/** Prints the manifests: those of a new installation, or a saved file's successor. It changes no cluster and no file. */
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import { findOwnNamespace } from '../../inspect/cluster/reading/own-namespace.ts';
import { requirePolicies } from '../../inspect/cluster/reading/policies.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { labelsOf } from '../../kube-client/resource.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { usageError } from '../../runtime/errors.ts';
import { ownVersion } from '../../runtime/version.ts';
import { inputFileName, readText } from '../../text/input/files.ts';
import { formatData } from '../../text/print/data.ts';
import { printable } from '../../text/print/text.ts';
import { defaultOwnNamespace } from '../cli/command.ts';
import type { CommandIo } from '../cli/io.ts';
import { requireAgreement } from './agreement.ts';
import { describeUnremovable } from './components.ts';
import { editableKinds, withDefaults } from './editable.ts';
import { describeEdit } from './edits.ts';
import { loadSystemPolicies, nothingInstalled, readInstalled, type Installed } from './installed.ts';
import { objectsOf, requireKubectl } from './kubectl.ts';
import { printedHeader } from './mode.ts';
import { requireOwnable } from './namespace.ts';
import { needsStandInForKubeSystem } from './overrides.ts';
import { pullSecretPatches } from './patches.ts';
import { componentsFor, describePlan, planOf, type InstallRequest, type Plan } from './plan.ts';
import { secretOf } from './program.ts';
import { pullSecretsOf } from './pull-secret.ts';
import { withRecord, type InstallRecord } from './record.ts';
import { addedObjects, parseSavedFile, withSavedEdits, type SavedFile } from './saved-file.ts';
import { shippedImage } from './shipped.ts';
import { checkUpgradeSteps } from './upgrade-steps.ts';
import { describeVersions } from './version.ts';
import { lineMax } from './waits.ts';

/** What the manifests keep, unless a flag says otherwise. */
interface Kept extends Omit<SavedFile, 'name'> {
  readonly pullSecrets: readonly string[];
  readonly coversKubeSystem: boolean;
}

/** Prints the manifests of a new installation, without contacting a cluster. */
export async function printManifests(request: InstallRequest, io: CommandIo): Promise<number> {
  const namespace = request.namespace ?? defaultOwnNamespace;
  const kept = {
    namespace,
    installed: nothingInstalled,
    objects: [],
    pullSecrets: [],
    coversKubeSystem: false,
  };
  await print(request, kept, io);
  return 0;
}

/**
 * Prints this version's manifests with the settings and edits of a saved file. It reads the cluster, because the file may be outdated.
 * @throws LockwardenError; KubeError
 */
export async function printSuccessor(path: string, request: InstallRequest, io: CommandIo): Promise<number> {
  const saved = parseSavedFile({ name: inputFileName(path), text: await readText(path, io.stdin) });
  const { namespace } = saved;
  return withKubeClient(kubeconfigOf(request.cluster), async (client) => {
    const live = await readAgreeingCluster(client, request, saved);
    const current = live ?? saved.installed;
    const steps = await checkUpgradeSteps({ client, namespace, installed: current });
    const { store } = requirePolicies(await loadSystemPolicies(client, namespace));
    const coversKubeSystem = needsStandInForKubeSystem(store, request.components.removed);
    const pullSecrets = [
      ...new Set([saved.installed, current].flatMap((each) => pullSecretsOf(each.deployment))),
    ];
    const plan = await print(request, { ...saved, pullSecrets, coversKubeSystem }, io);
    say(io, [...describeVersions(current, ownVersion()), ...describePlan(plan, request), ...steps]);
    return 0;
  });
}

/** Reads the cluster's installation, and throws if it is not that of the file. Null if the cluster has none. */
async function readAgreeingCluster(
  client: KubeClient,
  request: InstallRequest,
  saved: SavedFile,
): Promise<Installed | null> {
  const installedIn = await findOwnNamespace(client);
  const other = [installedIn, request.namespace].find((each) => each !== null && each !== saved.namespace);
  if (other !== undefined)
    throw usageError(
      `\`${saved.name}\` is for lockwarden in \`${saved.namespace}\`, and not in \`${other}\`. Check that the file belongs to the cluster of your context`,
    );
  if (installedIn === null) return null;
  const live = await readInstalled(client, installedIn, null);
  requireAgreement(request, saved, live, shippedImage());
  return live;
}

async function print(request: InstallRequest, kept: Kept, io: CommandIo): Promise<Plan> {
  const { namespace, installed } = kept;
  requireOwnable(namespace);
  requireKubectl();
  const pullSecrets = request.pullSecret === null ? kept.pullSecrets : [request.pullSecret];
  const patches = pullSecretPatches(pullSecrets);
  const { components } = componentsFor(request, installed);
  const plan = await planOf(request, { ...kept, client: null, components, patches });
  say(io, describeUnremovable(components, request.components.removed));
  const record = {
    version: ownVersion(),
    declined: [],
    apiServerPorts: [],
    source: plan.source,
    pullSecrets,
  };
  io.stdout.write(documentsOf(plan, record, kept.objects, io).join('---\n'));
  return plan;
}

function documentsOf(
  { manifests, namespace, program }: Plan,
  record: InstallRecord,
  saved: readonly KubeObject[],
  io: CommandIo,
): readonly string[] {
  const [ownNamespace = '', ...rest] = manifests.split(/^---\n/m);
  const header = printedHeader(labelsOf(objectOf(ownNamespace))[enforcementLabel] ?? null);
  const secrets = (program?.parts ?? []).map((part) => formatData(secretOf(part, namespace), 'yaml'));
  const texts = rest.map(withoutStrayNamespace);
  const objects = texts.map(objectOf);
  const others = objects.map((object, index) => {
    const { merged, edits } = withSavedEdits(withNotes(object, record), saved);
    say(
      io,
      edits.map((edit) => `Keeping your edit of the ${object.kind ?? ''}: ${describeEdit(edit)}`),
    );
    return merged === object ? (texts[index] ?? '') : formatData(merged, 'yaml');
  });
  const added = addedObjects(saved, [objectOf(ownNamespace), ...objects]).map((each) =>
    formatData(each, 'yaml'),
  );
  // The Secrets need the namespace, and the pods need the Secrets.
  return [header + ownNamespace, ...secrets, ...others, ...added];
}

function objectOf(manifest: string): KubeObject {
  return objectsOf(manifest)[0] ?? {};
}

function say({ stderr }: CommandIo, lines: readonly string[]): void {
  for (const line of lines) stderr.write(`${printable(line, lineMax)}\n`);
}

const clusterScopedKind = /^kind: (?:Cluster|Validating|Mutating|FlowSchema|PriorityLevel)/m;

/**
 * Removes the namespace that kustomize gives to cluster-scoped kinds that it does not know. kubectl ignores it, but Terraform rejects the
 * object. A patch cannot do this, because kustomize then no longer moves the stand-in's `paramRef` to the namespace.
 */
function withoutStrayNamespace(manifest: string): string {
  if (!clusterScopedKind.test(manifest)) return manifest;
  return manifest.replace(/^metadata:\n(?: .*\n|\n)*/m, (part) => part.replace(/^ {2}namespace: .*\n/m, ''));
}

/** Adds what a later run needs: the record, and the defaults of the editable objects, which the user may edit before applying them. */
function withNotes(object: KubeObject, record: InstallRecord): KubeObject {
  if (editableKinds.includes(object.kind ?? '')) return withDefaults(object);
  return withRecord([object], record)[0] ?? object;
}
