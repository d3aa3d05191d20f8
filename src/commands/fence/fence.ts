/**
 * `lockwarden fence`: turns LockFence manifests into ValidatingAdmissionPolicies. The anchor is a no-op admission policy that keeps API
 * servers watching Leases, and must never be deleted.
 */
import { fstatSync } from 'node:fs';
import { KubeError } from '../../kube-client/errors.ts';
import { anchorObjects, hasAnchor, fenceAnchorName } from '../../webhook/registration/anchors.ts';
import { fenceObjects } from '../../features/fences/objects.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { printable } from '../../text/print/text.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/connect.ts';
import { readAdmissionPolicies } from '../../inspect/cluster/fences.ts';
import { parseFlagChoice } from '../cli/choice.ts';
import { readFencesFromFiles } from './files.ts';
import { processIo, type CommandIo } from '../cli/io.ts';
import { manifestFormatters } from '../output/object-printers.ts';

interface FenceOptions extends KubeconfigFlags {
  /** Files or folders; `-` is standard input. */
  readonly files: readonly string[];
  readonly output: string;
}

/** LIMIT: the wait for the cluster is short, because the command also works without one. */
const timeoutMs = 3_000;

const withoutClock =
  'once its lock has expired, a fence that is applied by hand still rejects deletions, scaling, evictions and the removal of finalizers, until a pod takes the lock or you run `lockwarden release`. With components/fences, a replica ends that within 30 s';
const keepAnchor = `the output includes ${fenceAnchorName}. Keep it when you delete the fence, or API servers may stop watching Leases until they restart`;

/** @throws LockwardenError `UsageInvalid` if a fence is invalid, or if there is none */
export async function runFenceCommand(
  options: FenceOptions,
  io: CommandIo = processIo(),
  isPiped = isPipe(io.stdout),
): Promise<number> {
  const print = manifestFormatters[parseFlagChoice('--output', options.output, ['yaml', 'json'])];
  const fences = await readFencesFromFiles(options.files, io.stdin);
  // Piped output omits the anchor if the cluster has one, because the pipe may end in `kubectl delete`. A file always includes it, because
  // it may be applied to any cluster.
  const anchored = isPiped ? await serverWithAnchor(options) : null;
  const anchor = anchored === null ? anchorObjects('Validating', fenceAnchorName) : [];
  const aboutAnchor =
    anchored === null ? keepAnchor : `the anchor is left out, because ${printable(anchored)} has one`;
  for (const note of [withoutClock, aboutAnchor]) io.stderr.write(`lockwarden: ${note}\n`);
  io.stdout.write(print([...anchor, ...fences.flatMap(fenceObjects)]));
  return 0;
}

/** A socket counts too, because programs that start lockwarden often connect its output to one. */
function isPipe(stream: object): boolean {
  const stats = 'fd' in stream && typeof stream.fd === 'number' ? fstatSync(stream.fd) : null;
  return stats !== null && (stats.isFIFO() || stats.isSocket());
}

/** The API server's URL. Null if the cluster has no anchor, or cannot be asked. */
async function serverWithAnchor(flags: KubeconfigFlags): Promise<string | null> {
  try {
    return await withKubeClient(kubeconfigOf(flags), async (client) => {
      const found = await readAdmissionPolicies(client, { timeoutMs });
      return found !== null && hasAnchor(found.policies, found.bindings) ? client.server : null;
    });
  } catch (error) {
    // An unreachable cluster is an error only if the user has named it.
    const isNamed = (flags.kubeconfig ?? flags.context) !== undefined;
    if (!isNamed && (error instanceof KubeError || error instanceof LockwardenError)) return null;
    throw error;
  }
}
