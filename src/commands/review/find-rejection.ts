/**
 * Finds one logged rejection by the uid of its admission request, with the lock's other records and a policy that would let the write pass.
 */
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import { loggedLockName } from '../../features/diagnosis/checked-writes.ts';
import type { LockLoss } from '../../features/diagnosis/evidence.ts';
import { formatPolicyAsYaml } from '../../inspect/locks/exception.ts';
import { PolicyPredictor, logPredictor } from './enforcing.ts';
import { loggedLockKey, type LockLogEntry, type LoggedViolation } from '../../inspect/logs/entry.ts';
import { tryReadPolicies } from './may-enforce.ts';
import { NewestLogEntries } from '../../inspect/logs/newest.ts';
import { readPeriod } from './read-period.ts';
import { mergeRepeats, isDuplicateIdentityRejection, strangerBehind } from '../../inspect/logs/rejections.ts';
import { logPeriodStartMs, type LogSourceOptions, type LogReaderIo } from '../../inspect/logs/source.ts';

export interface RejectionWithRemedy {
  readonly rejection: LoggedViolation;
  readonly ofLock: readonly LockLogEntry[];
  readonly losses: readonly LockLoss[];
  /**
   * How the rejected write could be allowed.
   * - `policy`: a new exception policy would let it pass.
   * - `passes`: enforcing the present policies would not reject it.
   * - `none`: only a change to an existing policy can help.
   * - `wanted`: the rejection is intended, because it stops a second pod with the holder's identity, or a standby after a deletion.
   */
  readonly wayOut: 'policy' | 'passes' | 'none' | 'wanted';
  /** The YAML of the smallest policy that lets this user write this lock. Empty unless `wayOut` is `policy`. */
  readonly policy: string;
}

/** @throws LockwardenError unless exactly one logged uid starts with `uid` */
export async function findRejectionByUid(
  uid: string,
  sources: LogSourceOptions,
  io: LogReaderIo,
): Promise<RejectionWithRemedy> {
  const { namespace } = sources;
  const startMs = logPeriodStartMs(sources, io) ?? -Infinity;
  const isAsked = ({ lastMs, record }: LockLogEntry): boolean =>
    lastMs >= startMs && (namespace === undefined || record.namespace === namespace);
  const hasUid = ({ kind, record }: LockLogEntry): boolean =>
    kind === 'rejection' && record.reviewUid.startsWith(uid);
  // INVARIANT: log records with the wanted uid have their own buffer, so that newer, unrelated records cannot evict them.
  const [matches, all] = [new NewestLogEntries(), new NewestLogEntries()];
  const onEntry = (entry: LockLogEntry): void => {
    if (!isAsked(entry)) return;
    if (hasUid(entry)) matches.add(entry);
    all.add(entry);
  };
  const losses: LockLoss[] = [];
  const reading = await readPeriod(sources, io, { onEntry, onLoss: ({ loss }) => losses.push(loss) });
  const summarised = reading.summarised.filter(isAsked);

  const rejection = singleMatch(uid, mergeRepeats([...matches.entries(), ...summarised.filter(hasUid)]));
  const { record } = rejection;
  const ofLock = [...all.entries(), ...summarised].filter(
    (each) => loggedLockKey(each.record) === loggedLockKey(record),
  );
  const scope = { ...sources, namespace: record.namespace };
  const store = sources.cluster ? ((await tryReadPolicies(scope, io))?.store ?? null) : null;
  const enforcing = store === null ? logPredictor : new PolicyPredictor(store, scope);
  const found = { rejection, ofLock, losses: losses.filter(({ lock }) => lock === loggedLockName(record)) };
  if (isDuplicateIdentityRejection(record)) return { ...found, wayOut: 'wanted', policy: '' };
  if (enforcing.rejectionsOf(record).length === 0) return { ...found, wayOut: 'passes', policy: '' };
  if (strangerBehind(rejection, ofLock) !== null) return { ...found, wayOut: 'wanted', policy: '' };
  const exception = enforcing.exceptionFor([record]);
  if (exception === null) return { ...found, wayOut: 'none', policy: '' };
  return { ...found, wayOut: 'policy', policy: formatPolicyAsYaml(exception) };
}

function singleMatch(uid: string, matches: readonly LoggedViolation[]): LoggedViolation {
  const uids = [...new Set(matches.map(({ record }) => record.reviewUid))].slice(0, 5);
  if (uids.length > 1)
    throw usageError(`several uids start with \`${uid}\`: give more of one (${uids.join(', ')})`);
  if (matches[0] !== undefined) return matches[0];
  const advice =
    'list the uids with `lockwarden review -o wide` and the same logs or --cluster, or try older logs; a repeated write has the uid of the first';
  throw new LockwardenError('StorageFailed', `the logs have no rejection \`${uid}\`: ${advice}`);
}
