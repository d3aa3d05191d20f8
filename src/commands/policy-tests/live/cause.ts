/** Says whether the state of the cluster has made a test fail, so that nobody corrects a policy that is right. Pure. */
import { joinAsEnglishList } from '../../../text/print/words.ts';
import type { ExecutedTestSteps } from '../play.ts';

/** The state of lockwarden in the cluster at one moment. */
export interface InstallationUnderTest {
  readonly namespace: string;
  /** A clause that says why lockwarden checks no writes, and what to do; null if no such obstacle is known. */
  readonly obstacle: string | null;
  /** Whether lockwarden may be starting, so that the obstacle may end within seconds. */
  readonly isStarting: boolean;
  /** Whether the cluster's default is Audit or Warn. */
  readonly isAuditOnly: boolean;
}

export interface TestFailureContext {
  readonly installation: InstallationUnderTest;
  readonly passesOffline: boolean;
  /** The policies of the cluster that cover the test's lock, and are not part of the suite. */
  readonly otherPolicies: readonly string[];
}

/** A clause that says which state of the cluster has made a test fail. Null if the suite itself is at fault. */
export function clusterCauseOfTestFailure(
  { steps }: ExecutedTestSteps,
  circumstances: TestFailureContext,
): string | null {
  const { installation, passesOffline, otherPolicies } = circumstances;
  if (installation.obstacle !== null) return installation.obstacle;
  if (!passesOffline) return null;
  if (otherPolicies.length > 0)
    return `the test passes offline, but in this cluster its lock is also covered by ${joinAsEnglishList(otherPolicies)}; add that to the suite’s \`policies\`, or test another lock`;
  const last = steps.at(-1);
  const isMilder = last?.outcome.kind === 'allow' || last?.outcome.kind === 'warn';
  if (installation.isAuditOnly && isMilder && last.expect.kind !== 'allow')
    return 'the test passes offline, but this cluster is audit-only; repeat it once lockwarden enforces';
  return 'the test passes offline, so look for the difference in the cluster, with `lockwarden status`';
}
