/**
 * Works out whether a policy test failed because of the cluster's state, such as lockwarden being down, so that users do not change a
 * policy that is correct. These functions do no I/O.
 */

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

interface TestFailureContext {
  readonly installation: InstallationUnderTest;
  readonly passesOffline: boolean;
  /** Whether the user could mark the test's lock and namespaces. */
  readonly isMarked: boolean;
}

/**
 * Explains how the cluster's state made a policy test fail, as a phrase for the report. Null if the test also fails offline and lockwarden
 * is working, so that the test or its policies are wrong.
 */
export function clusterCauseOfTestFailure({
  installation,
  passesOffline,
  isMarked,
}: TestFailureContext): string | null {
  if (installation.obstacle !== null) return installation.obstacle;
  if (!passesOffline) return null;
  if (!isMarked)
    return `the test passes offline, but you may not patch the namespace ${installation.namespace}, so the cluster’s own policies and enforcement applied to it`;
  return 'the test passes offline, so look for the difference with `lockwarden status`; replicas older than this command also apply the cluster’s own policies';
}
