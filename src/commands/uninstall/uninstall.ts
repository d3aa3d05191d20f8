/** `lockwarden uninstall`: says what it will delete from which cluster, asks, and then removes lockwarden. */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { usageError } from '../../runtime/errors.ts';
import { firstOfEach } from '../../general/lists.ts';
import { printable } from '../../text/print/text.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import type { OwnNamespaceFlags } from '../cli/own-namespace.ts';
import { locateInstallation } from './locate.ts';
import { isEmptyPlan, readPlan, type UninstallPlan } from './plan.ts';
import { removeAll } from './removal.ts';
import { describePlan } from './text.ts';
import type { CommandIo } from '../cli/io.ts';
import { requireAccess, type Access } from '../cli/access.ts';
import { namespaces as namespaceResource } from '../../kube-client/resources.ts';

interface UninstallOptions extends OwnNamespaceFlags {
  /** lockwarden's own namespace. */
  readonly namespace: string;
  readonly yes?: boolean;
  readonly deletePolicies?: boolean;
}

const lineMax = 1_024;

/** Uninstalls lockwarden from the kubeconfig's cluster. Resolves to 0 once it is gone, and to 1 if anything of it is left. */
export async function runUninstallCommand(options: UninstallOptions, io: CommandIo): Promise<number> {
  parseNamespace(options.namespace);
  const config = kubeconfigOf(options);
  return withKubeClient(config, (client) =>
    uninstall(client, `the cluster \`${config.getCurrentContext()}\` (${client.server})`, options, io),
  );
}

/**
 * Plans the removal, asks the user unless `--yes` is given, and carries it out. Resolves to the exit code.
 * @param cluster the cluster's name in messages
 */
export async function uninstall(
  client: KubeClient,
  cluster: string,
  { namespace, findsOwnNamespace, yes = false, deletePolicies = false }: UninstallOptions,
  io: CommandIo,
): Promise<number> {
  if (!yes && !io.stdinIsTerminal)
    throw usageError(
      `there is no terminal to ask, so nothing was deleted: give --yes to remove lockwarden from ${cluster}`,
    );
  const say = (line: string): void => void io.stdout.write(`${printable(line, lineMax)}\n`);
  const stop = (exitCode: number, ...lines: readonly string[]): number => {
    for (const line of lines) say(line);
    return exitCode;
  };
  const { names, obstacle } = await locateInstallation(client, { namespace, isGiven: !findsOwnNamespace });
  if (obstacle !== null) return stop(1, `Nothing was deleted from ${cluster}.`, obstacle);
  let plan = await readPlan(client, names, deletePolicies);
  if (isEmptyPlan(plan))
    return stop(0, `lockwarden is not installed in ${cluster}, and has left nothing in \`${namespace}\`.`);
  await requireAccess(client, 'nothing was deleted', accessNeededFor(plan));
  for (const line of [`This removes lockwarden from ${cluster}.`, ...describePlan(plan)]) say(line);
  if (!yes) {
    if (!(await agrees(io))) return stop(1, 'Nothing was deleted.');
    // The question may have waited for long, and somebody may have created objects in the namespace meanwhile.
    const agreed = deletedNamespaces(plan);
    plan = await readPlan(client, names, deletePolicies);
    if (deletedNamespaces(plan) !== agreed)
      return stop(
        1,
        'Nothing was deleted, because the content of the namespace has changed. Run this command again.',
      );
  }
  const left = await removeAll({ ...io, client, say }, plan).catch(describeInterruption);
  return left === null ? stop(0, 'lockwarden is uninstalled.') : stop(1, left);
}

/** The permissions that the plan needs. They are checked first, so that a missing one cannot leave half an installation. */
function accessNeededFor(plan: UninstallPlan): readonly Access[] {
  // One review for each kind is enough, however many policies there are.
  const outdatedKinds = firstOfEach(
    plan.outdated.map(({ place }) => place),
    ({ plural }) => plural,
  );
  return [
    ...plan.steps.flatMap(({ objects }) => objects.map((place) => ({ place, verbs: ['delete'] }))),
    ...outdatedKinds.map((place) => ({ place: { ...place, namespace: null, name: '' }, verbs: ['patch'] })),
    ...plan.namespaces.map(({ name, keptBecause }) => ({
      place: { ...namespaceResource, name },
      verbs: keptBecause === null ? ['patch', 'delete'] : ['patch'],
    })),
  ];
}

function deletedNamespaces({ namespaces }: UninstallPlan): string {
  return namespaces.flatMap(({ name, keptBecause }) => (keptBecause === null ? name : [])).join();
}

async function agrees(io: CommandIo): Promise<boolean> {
  io.stderr.write('Go on? [y/N] ');
  let typed = '';
  for await (const chunk of io.stdin()) {
    typed += chunk.toString();
    if (typed.includes('\n')) break;
  }
  return /^y(?:es)?$/i.test(typed.trim());
}

function describeInterruption(error: unknown): string {
  if (!(error instanceof KubeError)) throw error;
  return `lockwarden is not fully removed: ${error.message}. The same command finishes the work.`;
}
