/**
 * `lockwarden fence`: turns LockFence manifests into ValidatingAdmissionPolicies, which reject the writes of a former leader. The output
 * may include the anchor, a no-op admission policy that keeps API servers watching Leases, and must never be deleted.
 */
import { fstatSync } from 'node:fs';
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError } from '../../../kube-client/errors.ts';
import { anchorObjects, hasAnchor, fenceAnchorName } from '../../../webhook/registration/anchors.ts';
import { isValidName } from '../../../policy/names.ts';
import type { AdmissionPolicyBinding } from '../../../kube-client/objects.ts';
import { emptiedBindingsOf, fenceObjects } from '../objects.ts';
import { LockwardenError, usageError } from '../../../runtime/errors.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import {
  kubeconfigOf,
  withKubeClient,
  type KubeconfigFlags,
} from '../../../inspect/cluster/reading/connect.ts';
import { readAdmissionPolicies } from './reading.ts';
import { findOwnNamespace } from '../../../inspect/cluster/reading/own-namespace.ts';
import { defaultOwnNamespace } from '../../../commands/cli/command.ts';
import { readFencesFromFiles } from './files.ts';
import type { CommandIo } from '../../../commands/cli/io.ts';
import { manifestFormatters } from '../../../commands/output/object-printers.ts';

interface FenceOptions extends KubeconfigFlags {
  /** Files or folders; `-` is standard input. */
  readonly files: readonly string[];
  readonly output: 'yaml' | 'json';
}

/** LIMIT: the wait for the cluster is short, because the command also works without one. */
const timeoutMs = 3_000;

const aboutExpiredLock = (): string =>
  `once its lock has expired, a fence that is applied by hand still rejects deletions, scaling, evictions and the removal of finalizers, until a pod takes the lock or you run ${inlineStep`lockwarden release`}. With components/fences, a replica ends that within 30 s`;
const keepAnchor = `the output includes ${fenceAnchorName}. Keep it when you delete the fence, or API servers may stop watching Leases until they restart`;

/**
 * Prints the admission policies for the fences in the files, with an anchor where one is needed.
 *
 * @throws LockwardenError `UsageInvalid` if a fence is invalid, or if there is none
 */
export async function runFenceCommand(
  options: FenceOptions,
  io: CommandIo,
  isPiped = isPipe(io.stdout),
): Promise<number> {
  const print = manifestFormatters[options.output];
  const named = namespaceInVariable(io);
  const fences = await readFencesFromFiles(options.files, io);
  const { anchorServer, installedIn, bindings } = await askCluster(options, isPiped);
  const ownNamespace = named ?? installedIn ?? defaultOwnNamespace;
  const anchor = anchorServer === null ? anchorObjects('Validating', fenceAnchorName) : [];
  const aboutAnchor =
    anchorServer === null ? keepAnchor : `the anchor is left out, because ${printable(anchorServer)} has one`;
  for (const note of [aboutExpiredLock(), aboutAnchor, aboutSuspension(ownNamespace, installedIn)])
    io.stderr.write(`lockwarden: ${note}\n`);
  const objects = fences.flatMap((fence) => [
    ...fenceObjects(fence, ownNamespace),
    ...emptiedBindingsOf(fence, bindings),
  ]);
  io.stdout.write(print([...anchor, ...objects]));
  return 0;
}

function namespaceInVariable({ env }: CommandIo): string | null {
  const name = env['LOCKWARDEN_NAMESPACE'] ?? '';
  if (name === '') return null;
  if (isValidName(name, 'namespace')) return name;
  throw usageError(`LOCKWARDEN_NAMESPACE does not take \`${printable(name)}\`: give the name of a namespace`);
}

function aboutSuspension(ownNamespace: string, found: string | null): string {
  const stops = `${inlineStep`lockwarden suspend`} stops the fence if lockwarden is installed in \`${printable(ownNamespace)}\``;
  if (found === null) return `no installation was found. ${stops}`;
  return found === ownNamespace
    ? `${stops}, as in this cluster`
    : `${stops}, but this cluster has it in \`${printable(found)}\``;
}

/** Whether the stream is a pipe. A socket counts too, because programs that start lockwarden often connect its output to one. */
function isPipe(stream: object): boolean {
  const stats = 'fd' in stream && typeof stream.fd === 'number' ? fstatSync(stream.fd) : null;
  return stats !== null && (stats.isFIFO() || stats.isSocket());
}

/** What the cluster already has. Each field is null or empty if it has none, or was not or cannot be asked. */
interface ClusterFacts {
  /** The URL of the API server whose anchor makes another one needless. */
  readonly anchorServer: string | null;
  /** lockwarden's namespace. */
  readonly installedIn: string | null;
  readonly bindings: readonly AdmissionPolicyBinding[];
}

async function askCluster(flags: KubeconfigFlags, isPiped: boolean): Promise<ClusterFacts> {
  // An unreachable cluster is an error only if the user has named it, and the output is about to be applied.
  const isNeeded = isPiped && (flags.kubeconfig ?? flags.context) !== undefined;
  const ask = async <T>(question: (client: KubeClient) => Promise<T | null>): Promise<T | null> => {
    try {
      return await withKubeClient(kubeconfigOf(flags), (client) =>
        question({ ...client, request: (request) => client.request({ ...request, timeoutMs }) }),
      );
    } catch (error) {
      if (!isNeeded && (error instanceof KubeError || error instanceof LockwardenError)) return null;
      throw error;
    }
  };
  const found = await ask(readAdmission);
  return {
    bindings: found?.bindings ?? [],
    // A pipe may end in `kubectl delete`, so it gets no needless anchor. A file always gets one, because it may be applied to any cluster.
    anchorServer:
      isPiped && found !== null && hasAnchor(found.policies, found.bindings) ? found.server : null,
    installedIn: await ask(findOwnNamespace),
  };
}

async function readAdmission(client: KubeClient) {
  const found = await readAdmissionPolicies(client, { timeoutMs });
  return found && { ...found, server: client.server };
}
