/** `lockwarden render`: prints the stand-in's ValidatingAdmissionPolicies, for users who apply them with GitOps. */
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import { requireEmptyExport } from '../../text/input/looks-like.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { loadPoliciesFromFiles } from '../../inspect/policy-files/lint.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { standInObjects } from '../../features/stand-in/policies.ts';
import { standInScopeOf } from '../../features/stand-in/scope-of-policies.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import { readPolicies } from '../../inspect/cluster/reading/policies.ts';
import type { CommandIo } from '../cli/io.ts';
import { warnOfLintFindings } from '../cli/lint-warnings.ts';
import { manifestFormatters } from '../output/object-printers.ts';
import { readPolicyFiles } from '../cli/policy-files.ts';
import { ownNamespaceOf } from '../cli/own-namespace.ts';

export interface RenderCommandOptions extends KubeconfigFlags {
  /** Files or folders; `-` is standard input. If empty, the policies are read from the cluster. */
  readonly files: readonly string[];
  /** lockwarden's own namespace. */
  readonly namespace: string;
  /** lockwarden's own ServiceAccount, which renews the heartbeat. */
  readonly serviceAccount: string;
  readonly output: 'yaml' | 'json';
}

/**
 * Prints the stand-in for the policies in the files, or else for those in the cluster.
 *
 * @throws LockwardenError or KubeError for invalid or unreadable policies
 */
export async function runRenderCommand(given: RenderCommandOptions, io: CommandIo): Promise<number> {
  const print = manifestFormatters[given.output];
  const ownNamespace = await ownNamespaceOf(given, given.namespace);
  const options = { ...given, namespace: ownNamespace };
  const store = await (options.files.length > 0 ? storeOfFiles(options, io) : storeOfCluster(options));
  const username = `system:serviceaccount:${ownNamespace}:${options.serviceAccount}`;
  const objects = standInObjects({
    scope: standInScopeOf(store, ownNamespace),
    ownNamespace,
    username,
  });
  io.stdout.write(print(objects));
  return 0;
}

async function storeOfFiles({ files, namespace }: RenderCommandOptions, io: CommandIo): Promise<PolicyStore> {
  const read = await readPolicyFiles(files, io.stdin);
  const { store, byLabels, errors } = loadPoliciesFromFiles(read, namespace);
  const [first] = errors;
  if (first !== undefined) {
    const { file, line, message, suggestion } = first;
    throw usageError(
      `${file}:${line}: ${message}: ${suggestion}; ${inlineStep`lockwarden lint`} lists all errors`,
    );
  }
  if ([...store.policies].length === 0) requireEmptyExport(read);
  await warnOfLintFindings(read, namespace, io.stderr);
  for (const ref of byLabels) {
    const warning = 'selects namespaces by labels: it applies only to the Namespaces in these files';
    io.stderr.write(`lockwarden: ${printable(describePolicy(ref))} ${warning}\n`);
  }
  return store;
}

async function storeOfCluster(options: RenderCommandOptions): Promise<PolicyStore> {
  const { store, caveats } = await withKubeClient(kubeconfigOf(options), (client) =>
    readPolicies(client, null, options.namespace),
  );
  // The printed stand-in would ignore the policies that could not be read.
  const [first] = caveats;
  if (first !== undefined) throw new LockwardenError('PermissionMissing', first);
  return store;
}
