/** `lockwarden resume`: deletes the suspension, and waits until protection is proven again. */
import { createKubeClient, type KubeClient } from '../../api-server/client.ts';
import { nullIf } from '../../api-server/errors.ts';
import { loadKubeconfig } from '../../api-server/kubeconfig.ts';
import { namespaceOf } from '../../config.ts';
import { describeLock } from '../../core/lock.ts';
import { suspensionPlace } from '../../judge/suspension.ts';
import { showProgress } from '../../print/progress.ts';
import { printable } from '../../print/text.ts';
import { readGuard } from '../../inspect/cluster/guard.ts';
import { requireOwnNamespace } from '../../inspect/cluster/own-namespace.ts';
import { readPolicies } from '../../inspect/cluster/policies.ts';
import { processIo, type Io } from '../io.ts';
import { readStatus } from '../../inspect/status/read-status.ts';
import { timeoutOf, waitUntil } from '../wait.ts';
import { chooseProbes, tryProbes } from '../../inspect/suspend/probes.ts';

export interface ResumeOptions {
  readonly kubeconfig?: string;
  readonly context?: string;
  /** lockwarden's own namespace. */
  readonly namespace: string;
  readonly timeout: string;
}

const lineMax = 1_024;

/** Resolves to the exit code: 0 once protection is proven, 1 if that takes longer than the timeout. */
export async function resume(options: ResumeOptions, io: Io = processIo()): Promise<number> {
  const timeoutMs = timeoutOf(options.timeout);
  const namespace = namespaceOf(options.namespace);
  const client = createKubeClient(loadKubeconfig({ file: options.kubeconfig, context: options.context }));
  const say = (line: string): unknown => io.stdout.write(`${printable(line, lineMax)}\n`);
  try {
    await requireOwnNamespace(client, namespace);
    const { path } = suspensionPlace(namespace);
    const deleted = await client.request({ method: 'DELETE', path }).catch(nullIf('not-found'));
    say(deleted === null ? 'lockwarden was not suspended.' : 'The suspension has ended.');
    const shown = showProgress(io.stderr);
    const missing = await waitUntil(() => awaited(client, namespace), { ...io, shown, timeoutMs }).finally(
      shown.done,
    );
    const { protection, called } = await readStatus({
      client,
      clock: io.clock,
      namespace: null,
      ownNamespace: namespace,
    });
    if (missing !== null && called) say(`Protection is not proven: gave up waiting for ${missing}.`);
    else say(`Protected: ${protection.answer}: ${protection.sentence}`);
    return missing === null ? 0 : 1;
  } finally {
    client.close();
  }
}

/** The missing proof, or null. The canary is refused during a suspension too, so thefts of other locks must be tried. */
async function awaited(client: KubeClient, namespace: string): Promise<string | null> {
  const { store } = await readPolicies(client, null, namespace);
  const { obstacle, suspension } = await readGuard(client, namespace, store);
  if (suspension !== null) return `the end of a new suspension by ${suspension.by}`;
  if (obstacle !== null) return obstacle.awaited;
  const thefts = (await chooseProbes(client, store, namespace)).filter(({ isViolation }) => isViolation);
  const results = await tryProbes(client, thefts);
  const [first] = results;
  // One refusal is enough: the others may have passed because the user is exempt.
  if (first === undefined || results.some(({ outcome }) => outcome === 'replica')) return null;
  const why = first.outcome === 'failed' ? ` (${first.message})` : '';
  return `lockwarden to object to a dry run on ${describeLock(first.lock)}${why}`;
}
