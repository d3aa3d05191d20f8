/**
 * Tells which replicas are outdated, by their version or their flags, and removes the advice from their failures. A rollout will replace
 * such a replica, and it asks for whatever an upgrade or a component has taken away on purpose, such as a permission. Pure.
 */
import type { KubeObject } from '../../../../kube-client/objects.ts';
import { labelsOf } from '../../../../kube-client/resource.ts';
import type { ReplicaReport } from '../../../../webhook/replica/presence.ts';
import type { FailureCause, ReplicaTaskFailure } from '../../../../webhook/replica/tasks.ts';
import type { DeployedFlags } from './replica-flags.ts';

type ReportedSetup = Pick<ReplicaReport, 'name' | 'version' | 'flags' | 'brought'>;

export interface ReplicaVersions {
  /** The version of the manifests. Empty if it is not known. */
  readonly installed: string;
  /** The flags of the manifests. Null or absent if they are not known. */
  readonly flags?: DeployedFlags | null;
  readonly reports: readonly ReportedSetup[];
}

/** The version label of the first of these objects that has one. */
export function installedVersionOf(...objects: readonly (KubeObject | null)[]): string {
  return objects.map((each) => labelsOf(each)['app.kubernetes.io/version']).find(Boolean) ?? '';
}

/** Whether `version` is earlier than `than`. False if either is no version number. A suffix such as `-rc.1` is ignored. */
export function isEarlierRelease(version: string, than: string): boolean {
  const [one, other] = [version, than].map((each) => /^v?(\d+\.\d+\.\d+)/.exec(each)?.[1]);
  return one !== undefined && other !== undefined && one.localeCompare(other, 'en', { numeric: true }) < 0;
}

export function isOutdated({ replica }: ReplicaTaskFailure, versions: ReplicaVersions): boolean {
  return whyOutdated(replica, versions) !== null;
}

/** Says that a replica's version is older than the manifests, or that its flags differ from theirs. Null if neither is known. */
export function whyOutdated(replica: string, { installed, flags, reports }: ReplicaVersions): string | null {
  const report = reports.find(({ name }) => name === replica);
  if (report === undefined) return null;
  if (isEarlierRelease(report.version, installed))
    return `the replica is older than the manifests of ${installed}`;
  return flags && hasOtherFlags(report, flags) ? 'the replica has other flags than the Deployment' : null;
}

function hasOtherFlags(
  { flags, brought: certificateSource = '' }: ReportedSetup,
  deployed: DeployedFlags,
): boolean {
  if (flags === undefined) return false;
  const tlsSecret = /^secret\/(.+)/.exec(certificateSource)?.[1] ?? '';
  return (
    flags.enforcement !== deployed.enforcement ||
    flags.leasesOnly !== deployed.leasesOnly ||
    tlsSecret !== deployed.tlsSecret
  );
}

/**
 * Puts a note in the place of a failure's advice, if that may be to grant a permission. Where the cause does not say which part of the
 * reason is advice, all of it is left out.
 */
export function withoutGrantAdvice(
  failure: ReplicaTaskFailure,
  cause: FailureCause,
  note: string,
): ReplicaTaskFailure {
  if (failure.cause !== 'PermissionMissing' && failure.cause !== 'Other') return failure;
  return { ...failure, cause, reason: `${failure.denial ?? 'its message is left out'} (${note})` };
}

/** Cuts the advice from the failure of an outdated replica. */
export function withoutOldAdvice(failure: ReplicaTaskFailure, versions: ReplicaVersions): ReplicaTaskFailure {
  const why = whyOutdated(failure.replica, versions);
  return why === null ? failure : withoutGrantAdvice(failure, 'ReplicaOutdated', why);
}

export function reportsWithoutOldAdvice(
  reports: readonly ReplicaReport[],
  manifests: Omit<ReplicaVersions, 'reports'>,
): readonly ReplicaReport[] {
  return reports.map((report) => {
    const failures = report.failures?.map((each) => withoutOldAdvice(each, { ...manifests, reports }));
    return failures === undefined ? report : { ...report, failures };
  });
}
