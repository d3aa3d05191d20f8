/** The steps that an upgrade may ask of an administrator. Each has a check, so that `install` names only those that this cluster needs. */
import { isEarlierRelease } from '../../inspect/cluster/snapshot/health/outdated-replicas.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError, resultOrKubeError } from '../../kube-client/errors.ts';
import { usageError } from '../../runtime/errors.ts';
import { inlineStep } from '../../text/print/advice.ts';
import type { Installed } from './installed.ts';

/** The cluster before the run has changed anything. */
interface Cluster {
  readonly client: KubeClient;
  readonly namespace: string;
  readonly installed: Installed;
}

interface UpgradeStep {
  /** Whether `install` changes nothing while the step applies. Otherwise it prints the step, and goes on. */
  readonly isRequired: boolean;
  /** Only reads. It runs at every `install`, so it must turn false once the step is taken. */
  readonly applies: (cluster: Cluster) => boolean | Promise<boolean>;
  /** What to do, and why, in lower case. */
  readonly text: (cluster: Cluster) => string;
}

/** The replicas of this version are tested only beside those of the last release. */
const lastRelease = '0.11.0';

const upgradeSteps: readonly UpgradeStep[] = [
  {
    isRequired: true,
    applies: ({ installed }) => isEarlierRelease(installed.version ?? '', lastRelease),
    text: ({ installed }) =>
      `upgrade from ${installed.version ?? ''} to ${lastRelease} first: get the command of ${lastRelease} (docs/install.md#get-the-command), take the steps in its changelog, and run ${inlineStep`lockwarden install`} with it`,
  },
];

/**
 * Checks each step, and resolves to a line for each that applies.
 * @throws LockwardenError `UsageInvalid` if a required step applies; KubeError if one cannot be checked
 */
export async function checkUpgradeSteps(cluster: Cluster, steps = upgradeSteps): Promise<readonly string[]> {
  for (const step of steps.filter(({ isRequired }) => isRequired))
    if (await step.applies(cluster)) throw usageError(`nothing was changed; ${step.text(cluster)}`);
  const others = steps.filter(({ isRequired }) => !isRequired);
  const lines = await Promise.all(others.map((step) => describeStep(step, cluster)));
  return lines.filter((line) => line !== null);
}

async function describeStep(step: UpgradeStep, cluster: Cluster): Promise<string | null> {
  const applies = await resultOrKubeError(Promise.resolve(step.applies(cluster)));
  if (applies instanceof KubeError)
    return `Upgrade step, which may not apply (${applies.message}): ${step.text(cluster)}`;
  return applies ? `Upgrade step: ${step.text(cluster)}` : null;
}
