/**
 * Works out whether a policy test failed because of the cluster's state, such as lockwarden being down, so that users do not change a
 * policy that is correct. These functions do no I/O.
 */
import { joinAsEnglishList } from '../../../text/print/words.ts';
import type { ExecutedTestSteps } from '../play.ts';

/** The state of the lockwarden installation in the cluster on which policy tests run, at one moment. */
export interface InstallationUnderTest {
  readonly namespace: string;
  /** Why lockwarden checks no writes in this cluster and how to fix that, as a phrase for an error. Null if no cause is known. */
  readonly obstacle: string | null;
  /** Whether lockwarden may still be starting up, in which case it may begin to check writes within seconds. */
  readonly isStarting: boolean;
  /** Whether the cluster's default enforcement is Audit or Warn, so that thefts are reported but not rejected. */
  readonly isAuditOnly: boolean;
}

export interface TestFailureContext {
  readonly installation: InstallationUnderTest;
  readonly passesOffline: boolean;
  /** The names of the policies that exist in the cluster and cover the test's lock, but are not part of the test suite. */
  readonly otherPolicies: readonly string[];
}

/**
 * Explains how the cluster's state made a policy test fail, as a phrase for the report. Null if the test also fails offline and lockwarden
 * is working, so that the test or its policies are wrong.
 */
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
