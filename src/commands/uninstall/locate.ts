/** Finds the namespaces that lockwarden is removed from, and the reasons to leave an installation alone. */
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { list } from '../../kube-client/list.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { installerOf } from '../../kube-client/owner.ts';
import { get } from '../../kube-client/requests.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { usageError } from '../../runtime/errors.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { joinWords } from '../../text/print/words.ts';
import { withoutCallKey } from '../../core/names/call-path.ts';
import { webhookConfigurationPlace } from '../../webhook/registration/webhook-configuration.ts';
import {
  heartbeatLocation,
  readServerTimeMs,
  deploymentPlace,
} from '../../inspect/cluster/reading/installation.ts';
import { ownBindingLocation } from '../../inspect/cluster/reading/own-namespace.ts';
import { selectorNamespaceOf, serviceNamespaceOf } from '../../inspect/cluster/snapshot/own-objects.ts';

/** Marks lockwarden's namespace during its removal, because the first steps delete the objects that name it. */
export const uninstallingLabel = 'lockwarden.dev/uninstalling';

export interface WantedNamespace {
  readonly namespace: string;
  /** Whether the user has named it. False if it is only the default. */
  readonly isGiven: boolean;
}

export interface InstallationPlace {
  /** The namespaces to remove lockwarden from. There are several if an earlier installation has left objects in another. */
  readonly names: readonly string[];
  /** Why nothing may be deleted, and what to do instead. */
  readonly obstacle: string | null;
}

/**
 * Finds lockwarden's namespaces, and whether this command may remove the installation.
 * @throws KubeError; LockwardenError `UsageInvalid` if the user has named another namespace than lockwarden's
 */
export async function locateInstallation(
  client: KubeClient,
  { namespace, isGiven }: WantedNamespace,
): Promise<InstallationPlace> {
  const configuration = await get(client, webhookConfigurationPlace);
  const binding = await get(client, ownBindingLocation);
  const marked = await list(client, { ...namespaces, labelSelector: uninstallingLabel });
  const registered = serviceNamespaceOf(configuration) ?? selectorNamespaceOf(configuration);
  const accounts = (binding?.subjects ?? []).filter(({ name }) => name === 'lockwarden');
  const all = [
    registered,
    ...accounts.map((each) => each.namespace),
    ...marked.map((each) => each.metadata?.name),
  ];
  const known = [...new Set(all.flatMap((each) => each ?? []))];
  const names = known.length > 0 ? known : [namespace];

  const read = names.map((each) => get(client, deploymentPlace(each)));
  const running = (await Promise.all(read)).filter((each) => each !== null);
  const runningIn = running.map(({ metadata }) => metadata?.namespace ?? '');
  if (runningIn.length > 1) return { names, obstacle: twoInstallations(runningIn) };
  const installedIn = runningIn.length > 0 ? runningIn : names;
  const home = installedIn[0] ?? namespace;
  if (isGiven && !installedIn.includes(namespace))
    throw usageError(
      `lockwarden is installed in \`${home}\`, not in \`${namespace}\`, so nothing was deleted. This command is for the whole cluster: leave out -n`,
    );

  const url = configuration?.webhooks?.[0]?.clientConfig?.url;
  if (url !== undefined && runningIn.length === 0 && (await isHeartbeatLive(client, registered ?? home)))
    return {
      names,
      obstacle: `A replica outside the cluster runs at ${withoutCallKey(url)}. ${stopReplica}`,
    };
  if (await isReleaseLost(client, binding, home)) return { names, obstacle: null };
  const obstacle =
    managedByTool(running[0] ?? null, ['spec', 'selector'], home) ??
    managedByTool(binding, ['subjects'], home);
  return { names, obstacle };
}

export const stopReplica = 'Stop that process, and run this command again.';

function twoInstallations(runningIn: readonly string[]): string {
  const where = joinWords(runningIn.map((each) => `\`${each}\``));
  return `lockwarden is installed in ${where}, and these installations share all cluster-wide objects. Keep one first (docs/reference/installation.md#two-installations).`;
}

function managedByTool(object: KubeObject | null, field: readonly string[], home: string): string | null {
  const owner = installerOf(object, field);
  if (owner === null) return null;
  const { 'meta.helm.sh/release-name': release, 'meta.helm.sh/release-namespace': namespace = home } =
    object?.metadata?.annotations ?? {};
  const first =
    owner.name === 'Helm' && release !== undefined
      ? `Run ${inlineStep`helm uninstall ${release} -n ${namespace}`}`
      : `It comes from ${owner.source}. Remove it there first (docs/gitops.md#uninstall)`;
  return `${owner.name} manages this installation. ${first}. Then ${inlineStep`lockwarden uninstall -n ${home}`} removes what is left.`;
}

/**
 * Whether Helm's release has gone with lockwarden's namespace, where Helm stores it. `helm uninstall` then finds nothing, and leaves the
 * cluster-wide objects.
 */
async function isReleaseLost(client: KubeClient, binding: KubeObject | null, home: string): Promise<boolean> {
  const stored = binding?.metadata?.annotations?.['meta.helm.sh/release-namespace'];
  if (stored !== home || installerOf(binding, ['subjects'])?.name !== 'Helm') return false;
  const namespace = await get(client, { ...namespaces, name: home });
  return namespace === null || namespace.metadata?.deletionTimestamp !== undefined;
}

async function isHeartbeatLive(client: KubeClient, namespace: string): Promise<boolean> {
  const lease = await get(client, heartbeatLocation(namespace));
  const { holder, renewTime, durationSeconds } = leaseRecordFromSpec(lease?.spec);
  const endsMs = (parseTimestampMs(renewTime) ?? 0) + durationSeconds * 1000;
  return holder !== '' && endsMs > (await readServerTimeMs(client));
}
