/** `lockwarden fence prove`: checks with dry runs that fences work. */
import { withoutLogin } from '../../../kube-client/cluster-urls.ts';
import { redactUrlCredentials } from '../../../kube-client/errors.ts';
import { loadKubeconfig } from '../../../kube-client/login/kubeconfig.ts';
import { usageError } from '../../../runtime/errors.ts';
import { withKubeClient, type KubeconfigFlags } from '../../../inspect/cluster/reading/connect.ts';
import { findOwnNamespace } from '../../../inspect/cluster/reading/own-namespace.ts';
import {
  isExpectedResult,
  proveFence,
  type FenceProof,
  type ProofOptions,
  type FenceTrial,
} from './proof.ts';
import { inlineStep, shellStep } from '../../../text/print/advice.ts';
import { Table, type Column } from '../../../text/print/table.ts';
import { terminalWidth } from '../../../text/print/terminal.ts';
import { printable } from '../../../text/print/text.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { defaultOwnNamespace } from '../../../commands/cli/command.ts';
import type { CommandIo } from '../../../commands/cli/io.ts';
import { joinParagraphs } from '../../../commands/output/report-text.ts';
import { readFencesFromFiles } from './files.ts';
import { describeFence } from '../../../webhook/registration/fence-names.ts';

interface FenceProveOptions extends KubeconfigFlags {
  readonly files: readonly string[];
  /** The URLs of the API servers to test. If empty, the kubeconfig's server is used. */
  readonly server: readonly string[];
}

/** Tests the fences and prints the results. Resolves to 0 if every fence is wholly proven, else to 3. */
export async function runFenceProveCommand(options: FenceProveOptions, io: CommandIo): Promise<number> {
  const insecure = options.server.find((server) => !/^https:\/\/[^/]/.test(server));
  if (insecure !== undefined)
    throw usageError(`--server cannot be \`${redactUrlCredentials(insecure)}\`: give https://HOST:PORT`);
  const fences = await readFencesFromFiles(options.files, io);
  const source = { file: options.kubeconfig, context: options.context };
  return withKubeClient(loadKubeconfig(source), async (admin) => {
    const servers = options.server.length === 0 ? [admin.server] : options.server.map(withoutLogin);
    const configFor: ProofOptions['configFor'] = (server) => loadKubeconfig({ ...source, server });
    const ownNamespace = (await findOwnNamespace(admin)) ?? defaultOwnNamespace;
    const scope = { admin, servers, configFor, ownNamespace, clock: io.clock, sleep: io.sleep };
    const proofs: FenceProof[] = [];
    for (const fence of fences) proofs.push(await proveFence(fence, scope));
    const trials = proofs.flatMap((proof) => (proof.isProven ? [] : proof.trials));
    const table = tableOf({ fences, servers }, terminalWidth(io.stdout));
    const verdicts = proofs.flatMap(verdictLines).map((line) => printable(line));
    io.stdout.write(joinParagraphs([verdicts.join('\n'), table.print(trials), nextStep(proofs)]));
    return proofs.every(isWhollyProven) ? 0 : 3;
  });
}

function isWhollyProven({ isProven, isComplete, mayImpersonate }: FenceProof): boolean {
  return isProven && isComplete && mayImpersonate === false;
}

function verdictLines(proof: FenceProof): readonly string[] {
  const { fence, isProven, notes, trials } = proof;
  const failed = trials.filter(({ result }) => result === 'failed' || result === 'forbidden');
  // All dry runs of a fence usually fail for the same reason.
  const reasons = [...new Set([...notes, ...failed.map(({ why }) => why)])];
  const proven = isWhollyProven(proof) ? 'proven' : 'only partly proven';
  const verdict = `${describeFence(fence)} is ${isProven ? proven : 'not proven'}${reasons.length === 0 ? '.' : ':'}`;
  return [verdict, ...reasons.map((note) => `  ${note}`), ...(isProven ? [describeTrials(trials)] : [])];
}

/** Sums up the dry runs of a proven fence, which get no table. */
function describeTrials(trials: readonly FenceTrial[]): string {
  const count = (result: FenceTrial['result']): number =>
    trials.filter((each) => each.result === result).length;
  const servers = countWithNoun(new Set(trials.map(({ server }) => server)).size, 'API server');
  const rejected = countWithNoun(count('refused'), 'of another pod was', 'of other pods were');
  return `Dry runs through ${servers}: ${count('passes')} of the leader passed, and ${rejected} rejected.`;
}

function nextStep(proofs: readonly FenceProof[]): string {
  const open = proofs.filter(({ isProven }) => !isProven);
  if (open.length === 0) return stepAfterProof(proofs);
  if (open.some(({ staleServers }) => staleServers.length > 0)) return stepForStaleServer();
  const [first] = open;
  if (first !== undefined && open.every(onlyWarns))
    return open.every(({ fence }) => fence.enforcement === 'Warn') ? stepBeforeDeny(first) : notYetApplied;
  const isUnapplied = open.some(
    ({ gaps, trials }) =>
      gaps.every(({ kind }) => kind !== 'LockRunOut') && trials.every(({ result }) => result === 'passes'),
  );
  return isUnapplied
    ? `Next: no write was rejected. Apply the fence (\`${shellStep`lockwarden fence FILE`} | ${shellStep`kubectl apply -f -`}\`), and check ${inlineStep`lockwarden status`} for a suspension.`
    : 'Next: correct what is listed above, and prove it again.';
}

function stepAfterProof(proofs: readonly FenceProof[]): string {
  if (proofs.some(({ mayImpersonate }) => mayImpersonate !== false))
    return 'Next: find out whether the program impersonates, as Flux does for its tenants. Do not rely on the fence for such writes.';
  return proofs.every(({ isComplete }) => isComplete)
    ? 'Next: nothing. Prove it again after a change of the fence, its workload or its permissions.'
    : 'Next: check the entries that were not tried, and prove it again once they have objects that the candidates may patch.';
}

const notYetApplied =
  'Next: apply the file. If you have just done that, wait ten seconds for the change to take effect, and prove it again.';

const stepForStaleServer = (): string =>
  [
    `Next: unless ${inlineStep`lockwarden status`} shows a suspension, that API server’s view of Leases lags or is frozen. It freezes when the anchor is deleted.`,
    'Add the anchor if it is missing, and then restart the API server. On a managed cluster, ask the provider.',
    'Until then, set `enforcement: Warn`, because the fence can reject the next leader.',
  ].join('\n');

function onlyWarns({ gaps, trials }: FenceProof): boolean {
  return (
    !gaps.some(({ isFault }) => isFault) &&
    trials.every(({ holds, result }) => result === (holds ? 'passes' : 'warned'))
  );
}

function stepBeforeDeny({ fence: { namespace, candidates } }: FenceProof): string {
  const pods = shellStep`kubectl get pods -n ${namespace} -o name --field-selector spec.serviceAccountName=${candidates.serviceAccount}`;
  const logs = shellStep`kubectl logs -n ${namespace} POD --all-containers --prefix`;
  return [
    'Next: see whom it would reject. Go through a rollout and a failover, and search the logs for the warnings:',
    `  ${pods} | xargs -I POD ${logs} | grep NotTheHolder`,
    // A leader exits when it loses its lock, so the warnings about its last writes are in the log of the previous container.
    `  ${pods} | xargs -I POD ${logs} --previous --ignore-errors | grep NotTheHolder`,
    'A log ends with its pod, and not every client logs warnings. The audit log and the API servers’ metrics have them all. If only old leaders were warned, set `enforcement: Deny`.',
  ].join('\n');
}

function tableOf(tested: Record<'fences' | 'servers', readonly unknown[]>, width: number): Table<FenceTrial> {
  const fence: Column<FenceTrial> = ['FENCE', (trial) => `${trial.fence.namespace}/${trial.fence.name}`];
  const server: Column<FenceTrial> = ['API SERVER', (trial) => trial.server.replace('https://', '')];
  const columns: readonly Column<FenceTrial>[] = [
    ...(tested.fences.length > 1 ? [fence] : []),
    ...(tested.servers.length > 1 ? [server] : []),
    ['RESOURCE', ({ target }) => target.resource],
    ['POD', ({ pod }) => pod],
    ['LEADS', ({ holds }) => (holds ? 'yes' : 'no')],
    ['WRITE', ({ result }) => (result === 'refused' ? 'rejected' : result)],
    ['CORRECT', (trial) => (isExpectedResult(trial) ? 'yes' : 'no')],
  ];
  return new Table(columns, { fit: { width, shorten: ['FENCE', 'RESOURCE', 'POD'] } });
}
