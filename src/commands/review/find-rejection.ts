/**
 * Finds one logged rejection by the uid of its admission request, with the lock's other records and a policy that would let the write pass.
 */
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import { formatPolicyAsYaml } from '../../inspect/locks/exception.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { PolicyPredictor, logPredictor } from './enforcing.ts';
import { loggedLockKey, type LockLogEntry, type LoggedViolation } from '../../inspect/logs/entry.ts';
import { tryReadPolicies } from './may-enforce.ts';
import { NewestLogEntries } from '../../inspect/logs/newest.ts';
import { readLockFacts } from './lock-facts.ts';
import { withCluster } from './read-holders.ts';
import { SeenClients } from './seen-clients.ts';
import { candidacyOf } from '../../inspect/locks/candidacy.ts';
import {
  priceOfExemption,
  priceOfMilderRule,
  priceOfTolerance,
  type LockFacts,
} from '../../inspect/locks/proposal.ts';
import { readPeriod, type PeriodReading } from './read-period.ts';
import { whyNotFound } from './unseen.ts';
import { describeGoneLogs } from '../../inspect/logs/gone-logs.ts';
import { withFreedBy } from '../../inspect/logs/freeings.ts';
import { asTotals } from '../../inspect/logs/totals.ts';
import { mergeRepeats, isDuplicateIdentityRejection } from '../../inspect/logs/rejections.ts';
import { isInPeriod } from '../../inspect/logs/asked-period.ts';
import type { LogSourceOptions, LogReaderIo } from '../../inspect/logs/source.ts';
import { policyChangesIn } from '../../inspect/cluster/snapshot/loaded-policies.ts';
import type { LockLoss } from '../../symptoms/loss.ts';
import { loggedLockName } from '../../webhook/log/record.ts';

/** A logged rejection, with its lock's history and the way to allow the write. */
export interface RejectionWithRemedy {
  readonly rejection: LoggedViolation;
  readonly ofLock: readonly LockLogEntry[];
  readonly losses: readonly LockLoss[];
  /**
   * How the rejected write could be allowed.
   * - `policy`: a new exception policy would let it pass.
   * - `passes`: enforcing the present policies would not reject it.
   * - `none`: no new policy is known to be safe and to work.
   * - `wanted`: the rejection is intended, because it stops a second pod with the holder's identity, or another candidate.
   */
  readonly wayOut: 'policy' | 'passes' | 'none' | 'wanted';
  /** The YAML of the smallest policy that lets this write pass. Empty unless `wayOut` is `policy`. */
  readonly policy: string;
  /** Why there is no policy. If there is one that helps candidates or all writers, the warning about the protection that it costs. */
  readonly note: string;
}

/**
 * Finds the rejection whose uid starts with `uid`, and works out how its write could be allowed.
 * @throws LockwardenError unless exactly one logged uid starts with `uid`
 */
export async function findRejectionByUid(
  uid: string,
  sources: LogSourceOptions,
  io: LogReaderIo,
): Promise<RejectionWithRemedy> {
  const { namespace, period } = sources;
  const isAsked = (entry: LockLogEntry): boolean =>
    isInPeriod(entry, period) && (namespace === undefined || entry.record.namespace === namespace);
  const hasUid = ({ kind, record }: LockLogEntry): boolean =>
    kind === 'rejection' && record.reviewUid.startsWith(uid);
  // INVARIANT: log records with the wanted uid have their own buffer, so that newer, unrelated records cannot evict them.
  const matches = new NewestLogEntries();
  const all = new NewestLogEntries();
  const onEntry = (entry: LockLogEntry): void => {
    if (!isAsked(entry)) return;
    if (hasUid(entry)) matches.add(entry);
    all.add(entry);
  };
  const losses: LockLoss[] = [];
  const reading = await readPeriod(sources, io, {
    onEntry,
    onLoss: ({ loss }) => losses.push(loss),
    filters: namespace === undefined ? {} : { namespace },
  });
  const summarised = asTotals(reading.summarised.filter(isAsked));

  // `all` is preferred while it is complete: there, a saved total has been reduced by the writes that other entries count too.
  const entries = all.entries();
  const found = all.leftOut === 0 && entries.some(hasUid) ? entries.filter(hasUid) : matches.entries();
  const merged = mergeRepeats([...found, ...summarised.filter(hasUid)]);
  const rejection = singleMatch(uid, withFreedBy(merged, [...entries, ...summarised]), reading);
  if (rejection.total?.hasChanges === false) io.onCaveat(describeMissingChanges(reading));
  const { record } = rejection;
  const ofLock = [...entries, ...summarised].filter(
    (each) => loggedLockKey(each.record) === loggedLockKey(record),
  );
  const wayOut = await findWayOut(rejection, ofLock, { ...sources, namespace: record.namespace }, io);
  return {
    rejection,
    ofLock,
    losses: losses.filter(({ lock }) => lock === loggedLockName(record)),
    ...wayOut,
  };
}

function describeMissingChanges({ goneLogs }: PeriodReading): string {
  const why = goneLogs === null ? 'this rejection was saved without its log' : describeGoneLogs(goneLogs);
  return `${why}, so changes of holder may be missing`;
}

async function findWayOut(
  rejection: LoggedViolation,
  ofLock: readonly LockLogEntry[],
  sources: LogSourceOptions,
  io: LogReaderIo,
): Promise<Pick<RejectionWithRemedy, 'wayOut' | 'policy' | 'note'>> {
  const { record } = rejection;
  const policies = sources.cluster ? await tryReadPolicies(sources, io) : null;
  const enforcing =
    policies === null
      ? logPredictor
      : new PolicyPredictor(policies.store, { ...sources, changes: policyChangesIn(policies) });
  const wanted = 'this rejection is wanted';
  if (isDuplicateIdentityRejection(record))
    return { wayOut: 'wanted', policy: '', note: `${wanted}, because an exception would let two pods lead` };
  if (enforcing.rejectedOf([rejection]).length === 0)
    return {
      wayOut: 'passes',
      policy: '',
      note:
        record.enforcement === 'Deny'
          ? 'this write needs no policy any more, because the present policies would not reject it'
          : 'this write needs no policy, because enforcing would not reject it',
    };
  const facts = await factsOf([rejection], ofLock, sources, io);
  const { policy, leftOut } = enforcing.exceptionFor([record], facts);
  if (policy !== null) {
    const price = [priceOfExemption, priceOfTolerance].find((each) => policy.comments.includes(each));
    const isOnlyForWriter = policy.spec.exempt?.users?.includes(record.requester) === true;
    const note = price ?? (isOnlyForWriter ? '' : priceOfMilderRule);
    return { wayOut: 'policy', policy: formatPolicyAsYaml(policy), note };
  }
  const [omission] = leftOut.values();
  return omission?.isWanted
    ? { wayOut: 'wanted', policy: '', note: `${wanted}, and its writer gets no policy: ${omission.why}` }
    : { wayOut: 'none', policy: '', note: `this writer gets no policy: ${omission?.why}` };
}

/** Finds what the proposal of an exception must know, above all whether the rejected writer is a candidate of the lock. */
async function factsOf(
  asked: readonly [LoggedViolation],
  ofLock: readonly LockLogEntry[],
  sources: LogSourceOptions,
  io: LogReaderIo,
): Promise<LockFacts> {
  const clients = new SeenClients();
  const [{ record }] = asked;
  for (const entry of ofLock) if (entry.kind === 'change') clients.addChange(entry);
  const read = sources.cluster
    ? await withCluster(sources, io, (scope) => readLockFacts(scope, [asked], clients))
    : null;
  const facts = read?.get(asked) ?? { holders: clients.electedTo(record).map(({ requester }) => requester) };
  // An exemption is for a user, so its other writes count too.
  const roles = ofLock.flatMap((each) =>
    each.kind === 'rejection' && each.record.requester === record.requester
      ? candidacyOf(each.record, facts.holders)
      : [],
  );
  return {
    ...facts,
    ...(roles.includes('candidate') && { holders: [record.requester] }),
    ...(roles.includes('unknown') && { mayBeCandidates: [record.requester] }),
    ...(record.requester === '' ? { isEarlyByDesign: false } : { isAskedAbout: true }),
  };
}

function singleMatch(
  uid: string,
  matches: readonly LoggedViolation[],
  reading: PeriodReading,
): LoggedViolation {
  const uids = [...new Set(matches.map(({ record }) => record.reviewUid))].slice(0, 5);
  if (uids.length > 1)
    throw usageError(`several uids start with \`${uid}\`: give more of one (${uids.join(', ')})`);
  if (matches[0] !== undefined) return matches[0];
  const advice = `list the uids with ${inlineStep`lockwarden review -o wide`} and the same logs or --cluster, or try older logs; a repeated write has the uid of the first`;
  throw new LockwardenError(
    'StorageFailed',
    `the logs have no rejection \`${uid}\`: ${whyNotFound(reading, advice)}`,
  );
}
