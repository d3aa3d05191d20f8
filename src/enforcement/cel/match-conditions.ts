/**
 * The writes that the API server sends to lockwarden at all: `matchConditions`, in CEL.
 *
 * A webhook in front of every renewal can cost a healthy leader its lock when the webhook is slow or down. So a plain
 * renewal is recognised inside the API server and passes without a call, as does every object that is not a lock. A webhook entry for locks
 * has at most one condition, because the API server evaluates all conditions before it uses any result. The term that excludes most writes
 * comes first, and the usual form of a renewal is tried before the general case. Field reads make up half of a condition's cost.
 *
 * INVARIANT: an expression never fails. Under `failurePolicy: Ignore` one that fails would let a theft pass unseen,
 * under `Fail` it would reject a renewal. So every field access is optional or guarded. Sizes and types are checked before anything that is
 * expensive or could fail (`&&` short-circuits). Times are compared as text; only the API server's own stamps are parsed.
 *
 * A skipped write can do little harm: it keeps holder and duration, moves the renew time forward and at most a
 * minute past the API server's own stamp, and brings no stamp but the one that the API server wrote for it.
 */
import { canaryLeaseName, canaryTakeoverIdentities } from '../../core/canary.ts';
import { controlPlaneDeleterUsers } from '../../core/identity.ts';
import { leaderAnnotation } from '../../core/locks/annotation.ts';
import { all, any, isRequestForNameCel, isUpdateCel, celList, celString, not } from './cel.ts';
import {
  newLeaseCel,
  oldLeaseCel,
  isMicroTimeCel,
  hasManagedFieldsTimeCel,
  keepsSpecFieldCel,
  managedFieldsEntryOwnsCel,
  isSameFieldManagerCel,
  type FieldOwnershipCelBuilder,
} from './lease-cel.ts';
import { isLockwardenSuspendedCel } from './suspension.ts';

export interface MatchCondition {
  readonly name: string;
  readonly expression: string;
}

export interface NonLockObjectRef {
  /** The object's namespace. If it is absent, the name is excluded in every namespace. */
  readonly namespace?: string;
  readonly name: string;
}

/** The writes that a webhook entry covers. If a policy fails closed, two entries split the writes. */
export type LockMatchConditionName =
  'a-lock' | 'not-a-plain-renewal' | 'fails-closed' | 'fails-open' | 'fails-open-or-a-plain-renewal';

const annotation = celString(leaderAnnotation);

/** LIMIT: identities are pod names with a suffix. With a longer identity, every renewal goes to the webhook. */
const holderCharactersMax = 512;
/** LIMIT: an annotation's record is some 300 bytes; searching 4 KiB costs CEL a thousandth of its budget. */
const recordCharactersMax = 4096;
/** LIMIT: clients read the time before they send, so a renew time precedes its stamp. A minute ahead means a wrong clock. */
const renewTimeAhead = "duration('60s')";

/** The accepted years in Lease times and stamps. Times outside this range may not sort correctly as text. */
const years = '[12][0-9]{3}';
/** The date and second of a time, and how many characters they take. */
const toTheSecond = celString('[12][0-9]{3}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}');
const secondCharacters = 19;
/**
 * The renew time inside an annotation's record: RFC 3339 in UTC, or as Python's `str(datetime)` writes it, without a
 * zone. A time with another offset cannot be compared as text; such renewals are sent.
 */
const renewTimeMember = celString(
  '"renewTime": ?"[12][0-9]{3}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z?"',
);

/** The renew time inside an annotation's record, with any offset. */
const anyRenewTimeMember = celString('"renewTime": ?"[0-9]{4}-[-0-9T :.Z+]{14,40}"');

/**
 * The conditions for the canary: a dry run on that one Lease. The other conditions are true for dry runs as well.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/admission/plugin/cel/compile.go (BuildRequestType: `dryRun` may be absent)
 */
export const canaryLeaseMatchConditions: readonly MatchCondition[] = [
  { name: 'the-canary', expression: `request.?name.orValue('') == ${celString(canaryLeaseName)}` },
  { name: 'a-dry-run', expression: 'request.?dryRun.orValue(false) == true' },
];

/**
 * A match condition that skips the routine probe during a suspension. A probe that reaches a replica then also proves that there is no
 * suspension, which saves reading the RoleBinding.
 */
export function skipCanaryWhileSuspendedCondition(ownNamespace: string): MatchCondition {
  const isOther = `object.?spec.?holderIdentity.orValue('') != ${celString(canaryTakeoverIdentities.unlessSuspended)}`;
  return {
    name: 'no-probe-while-suspended',
    expression: any(isOther, not(isLockwardenSuspendedCel(ownNamespace))),
  };
}

/** The match conditions of a webhook entry for locks: one, or none if every write is sent. `records` are ConfigMaps and Endpoints. */
export function lockMatchConditions(
  group: 'leases' | 'records',
  name: LockMatchConditionName,
  notLocks: readonly NonLockObjectRef[],
  ownNamespace: string,
): readonly MatchCondition[] {
  const [plain, withAnyClock] =
    group === 'leases'
      ? [plainLeaseRenewal, leaseRenewal]
      : [any(plainRecordRenewal, untouchedRecord), any(recordRenewal, untouchedRecord)];
  const renewals = { isPlain: all(isUpdateCel, plain), isAny: all(isUpdateCel, withAnyClock) };
  const terms = termsByCondition(renewals, isLockwardenSuspendedCel(ownNamespace))[name];
  if (group === 'records') terms.unshift(any(hasRecord('object'), hasRecord('oldObject')));
  if (notLocks.length > 0) terms.push(not(any(...notLocks.map(isRequestFor))));
  return terms.length === 0 ? [] : [{ name, expression: all(...terms) }];
}

/**
 * The entry that fails open gets the renewals of a holder whose clock is wrong, and all writes during a suspension. The authorizer is asked
 * last, and never for a renewal.
 */
function termsByCondition(
  { isPlain, isAny }: { readonly isPlain: string; readonly isAny: string },
  isSuspended: string,
): Record<LockMatchConditionName, string[]> {
  return {
    'a-lock': [],
    'not-a-plain-renewal': [not(isPlain)],
    'fails-closed': [not(isAny), not(failsOpen), not(isSuspended)],
    'fails-open': [any(failsOpen, all(not(isPlain), any(isAny, isSuspended)))],
    'fails-open-or-a-plain-renewal': [any(failsOpen, isAny, isSuspended)],
  };
}

function hasRecord(variable: string): string {
  return all(`${variable} != null`, `${annotation} in ${variable}.?metadata.?annotations.orValue({})`);
}

/** Whether a request is about this excluded object. A CREATE with a generated name never matches. */
function isRequestFor({ namespace, name }: NonLockObjectRef): string {
  if (namespace === undefined) return isRequestForNameCel(name);
  return all(`request.?namespace.orValue('') == ${celString(namespace)}`, isRequestForNameCel(name));
}

/** An update of an object without managedFields. Its renewals cannot be recognised, so it must pass while lockwarden is down. */
const isUntracked = all(isUpdateCel, `size(${oldLeaseCel.entries}) == 0`);

/** Deleting a namespace or an owner waits for these controllers, so an outage of lockwarden must not block them. */
const isBySystem = `request.?userInfo.?username.orValue('') in ${celList(controlPlaneDeleterUsers)}`;

const failsOpen = any(isUntracked, isBySystem);

const fewEntries = all(newLeaseCel.hasFewEntries, oldLeaseCel.hasFewEntries);

/**
 * Whether the entry `m` existed before with the same time. It may have lost fields to another manager. It must not have gained a `guarded`
 * field, because that would give the field an old stamp.
 */
function isOldEntry(guarded: readonly FieldOwnershipCelBuilder[]): string {
  const same = all(
    isSameFieldManagerCel,
    'o.?time == m.?time',
    ...guarded.map((ownsField) => any(not(ownsField('m')), ownsField('o'))),
  );
  return `${oldLeaseCel.entries}.exists(o, ${same})`;
}

/**
 * When the renew time changes, the API server removes it from all other entries and stamps the requester's entry. So after a renewal there
 * is exactly one owner, with the current time. All other entries must be old, which rules out forged or planted stamps.
 *
 * @param renewTimeSecond the renew time, if it must not be far ahead of the stamp
 */
function stampedByThisWrite(
  ownsField: FieldOwnershipCelBuilder,
  guarded: readonly FieldOwnershipCelBuilder[],
  renewTimeSecond?: string,
): string {
  const isCurrent = (entry: string): string => {
    if (renewTimeSecond === undefined) return hasManagedFieldsTimeCel(entry, years);
    const limit = `string(timestamp(${entry}.time) + ${renewTimeAhead}).substring(0, ${secondCharacters})`;
    return all(
      hasManagedFieldsTimeCel(entry, years),
      // The client's clock is right, or slightly ahead. A time cut to seconds is a prefix of an equal stamp, so it sorts first.
      any(`${renewTimeSecond} <= ${entry}.time`, `${renewTimeSecond} <= ${limit}`),
    );
  };
  const only = 'object.metadata.managedFields[0]';
  // Comparing the entries of a long list in pairs would cost too much. It is enough that the list does not grow.
  const isLong = all(
    not(newLeaseCel.hasFewEntries),
    `size(${newLeaseCel.entries}) == size(${oldLeaseCel.entries})`,
  );
  const isOld = any(not(newLeaseCel.hasFewEntries), isOldEntry(guarded));
  const several = all(
    any(fewEntries, isLong),
    `${newLeaseCel.entries}.exists_one(m, ${ownsField('m')})`,
    `${newLeaseCel.entries}.all(m, ${ownsField('m')} ? (${isCurrent('m')}) : (${isOld}))`,
  );
  return `size(${newLeaseCel.entries}) == 1 ? (${all(ownsField(only), isCurrent(only))}) : (${several})`;
}

/** A renewal as all surveyed clients write it to a Lease, whatever else of the record it changes. */
const plainLeaseRenewal = all(
  keepsSpecFieldCel('holderIdentity'),
  keepsSpecFieldCel('leaseDurationSeconds'),
  newLeaseCel.isHeld,
  `size(${newLeaseCel.holder}) <= ${holderCharactersMax}`,
  newLeaseCel.hasDuration,
  isMicroTimeCel(newLeaseCel.renewTime, years),
  isMicroTimeCel(oldLeaseCel.renewTime, years),
  `${newLeaseCel.renewTime} > ${oldLeaseCel.renewTime}`,
  stampedByThisWrite(
    managedFieldsEntryOwnsCel.renewTime,
    [managedFieldsEntryOwnsCel.holder],
    `${newLeaseCel.renewTime}.substring(0, ${secondCharacters})`,
  ),
);

/** A renewal with any clock: it may be far ahead, or have been set back. */
const leaseRenewal = all(
  keepsSpecFieldCel('holderIdentity'),
  keepsSpecFieldCel('leaseDurationSeconds'),
  newLeaseCel.isHeld,
  newLeaseCel.hasDuration,
  `type(${newLeaseCel.renewTime}) == string`,
  `${newLeaseCel.renewTime} != ''`,
  not(keepsSpecFieldCel('renewTime')),
  stampedByThisWrite(managedFieldsEntryOwnsCel.renewTime, [managedFieldsEntryOwnsCel.holder]),
);

const newRecord = `object.?metadata.?annotations[?${annotation}].orValue('')`;
const oldRecord = `oldObject.?metadata.?annotations[?${annotation}].orValue('')`;

const ownsRecord: FieldOwnershipCelBuilder = (entry) =>
  `${celString(`f:${leaderAnnotation}`)} in ${entry}.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})`;

const smallRecords = all(
  `size(${newRecord}) <= ${recordCharactersMax}`,
  `size(${oldRecord}) <= ${recordCharactersMax}`,
  `${newRecord} != ''`,
  `${oldRecord} != ''`,
);

/**
 * A renewal of a record in an annotation: everything but the value of its one renew time is the same, byte for byte and
 * in the same place. So the JSON need not be read, and nothing can be smuggled in that some client would read otherwise.
 * `[x].exists(name, ...)` binds a search result to a name, which is cheaper than searching again. If the new text has exactly one renew
 * time and the surrounding text is equal, the old text has exactly one too.
 */
function renewsRecord(member: string, timesAgree: readonly string[], renewTimeSecond?: string): string {
  return all(
    smallRecords,
    `[${newRecord}.findAll(${member})].exists(now, ${all(
      'size(now) == 1',
      `[${oldRecord}.find(${member})].exists(then, ${all(
        ...timesAgree,
        `${newRecord}.split(now[0]) == ${oldRecord}.split(then)`,
        stampedByThisWrite(ownsRecord, [], renewTimeSecond),
      )})`,
    )})`,
  );
}

const plainRecordRenewal = renewsRecord(
  renewTimeMember,
  [
    // Both renew times must have the same form and length, so that comparing them as text orders them by time.
    'size(now[0]) == size(then)',
    "now[0].lastIndexOf('T') == then.lastIndexOf('T')",
    "now[0].lastIndexOf(' ') == then.lastIndexOf(' ')",
    `now[0].endsWith('Z"') == then.endsWith('Z"')`,
    'now[0] > then',
  ],
  `now[0].find(${toTheSecond}).replace(' ', 'T')`,
);

/** A renewal of a record with any clock, and in any time zone. */
const recordRenewal = renewsRecord(anyRenewTimeMember, ["then != ''", 'now[0] != then']);

/**
 * A write that leaves the record alone (data, subsets, labels). The record's stamps are untouched, and at most one entry, the
 * requester's, differs from what was there.
 */
const untouchedRecord = all(
  fewEntries,
  smallRecords,
  `${newRecord} == ${oldRecord}`,
  `${newLeaseCel.entries}.filter(m, ${ownsRecord('m')}).size() == ${oldLeaseCel.entries}.filter(m, ${ownsRecord('m')}).size()`,
  `${newLeaseCel.entries}.filter(m, ${ownsRecord('m')}).all(m, ${isOldEntry([ownsRecord])})`,
  `${newLeaseCel.entries}.filter(m, ${not(isOldEntry([ownsRecord]))}).size() <= 1`,
);
