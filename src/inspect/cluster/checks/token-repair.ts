/**
 * Explains replicas whose tokens the API server rejects, as after a new signing key or a new ServiceAccount. A kubelet replaces a token only
 * when most of its hour is over, so the repair is new pods.
 */
import { inlineStep, shellStep } from '../../../text/print/advice.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { capitalised } from '../../../text/print/words.ts';
import type { Found } from './answer.ts';
import { liveReplicaReports } from '../snapshot/health/health.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import type { TokenRepair } from '../snapshot/own-objects.ts';
import type { ReplicaReport } from '../../../webhook/replica/presence.ts';
import type { ReplicaTaskFailure } from '../../../webhook/replica/tasks.ts';

/** Reports replicas whose tokens the API server rejects. The tasks that fail because of it decide the answer. */
export function tokensRejected({ own, objects }: ClusterSnapshot): Found {
  if (replicasWithoutToken(own.failures, liveReplicaReports(objects)).length === 0) return null;
  const { clause, remedy } = describeTokenRepair(objects.tokenRepair, objects.namespace);
  const awaited = `replicas with new tokens (${clause})`;
  return { headline: `${capitalised(clause)}.`, why: clause, remedy, fails: 'always', awaited };
}

function describeTokenRepair(
  repair: TokenRepair | undefined,
  namespace: string,
): { readonly clause: string; readonly remedy: string } {
  const restart = shellStep`kubectl -n ${namespace} rollout restart deployment lockwarden`;
  const clause = 'the API server rejects the tokens of lockwarden’s replicas';
  switch (repair) {
    case 'AccountMissing':
      return {
        clause:
          'the ServiceAccount of lockwarden is missing, so the API server rejects the tokens of its replicas',
        remedy: `To restore it, ${reinstallAdvice()}. That command also replaces the pods. After another tool, run \`${restart}\`.`,
      };
    case 'PodsLeaving':
      return {
        clause,
        remedy: `Their pods are being replaced. Wait with ${inlineStep`lockwarden status --wait`}.`,
      };
    case 'NoDeployment':
      return { clause, remedy: 'Restart the replicas with new credentials.' };
    case undefined:
      return { clause, remedy: `New pods get new tokens: ${restart}` };
  }
}

function isTokenFailure({ cause }: ReplicaTaskFailure): boolean {
  return cause === 'TokenRejected';
}

/**
 * The replicas whose tokens the API server rejects. It leaves out those that have stored such a failure themselves, because their token has
 * worked since.
 */
export function replicasWithoutToken(
  failures: readonly ReplicaTaskFailure[],
  reports: readonly ReplicaReport[],
): readonly string[] {
  const hasStoredIt = (replica: string): boolean =>
    reports.some(
      ({ name, failures: stored = [] }) =>
        name === replica && stored.some((each) => each.replica === replica && isTokenFailure(each)),
    );
  const names = new Set(failures.filter(isTokenFailure).map(({ replica }) => replica));
  return [...names].filter((replica) => !hasStoredIt(replica));
}
