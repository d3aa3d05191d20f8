/**
 * The webhook's `matchConditions`: the CEL that decides which writes the API server sends to lockwarden.
 *
 * A webhook in front of every renewal can cost a healthy leader its lock when the webhook is slow or down. So the API server itself
 * recognises an ordinary renewal and lets it pass without a call, as it does every object that is not a lock. These webhooks have at
 * most one condition, because the API server evaluates all conditions before it uses any result. The test that excludes most writes comes
 * first, and the usual form of a renewal is tried before the general case. Field reads make up half of a condition's cost.
 *
 * INVARIANT: an expression never fails. Under `failurePolicy: Ignore` a failure would let a theft pass unseen, and under `Fail` it would
 * reject a renewal. So every field access is optional or checked first. Sizes and types are checked before anything that is expensive or
 * could fail (`&&` short-circuits). Times are compared as text; only the API server's own managedFields timestamps are parsed.
 *
 * A write that skips the webhook can do little harm: it keeps holder and duration, moves the renew time forward and at most a minute past
 * the API server's time, and adds no managedFields timestamp except the one that the API server wrote for it. Only of an
 * overlong managedFields list is less checked (`stampedByThisWrite`).
 */
import { canaryLeaseName, canaryIdentities } from '../../core/names/canary.ts';
import { controlPlaneDeleters } from '../../core/holder/identity.ts';
import { leaderAnnotation } from '../../core/locks/annotation.ts';
import { excludedNamespaces, openShiftNamespacePrefix } from '../../policy/built-in.ts';
import { all, any, hasNameCel, isUpdateCel, celList, celString, not, type NamedCel } from './cel.ts';
import {
  newLeaseCel,
  oldLeaseCel,
  isMicroTimeCel,
  hasEntryTimeCel,
  keepsSpecFieldCel,
  entryOwnsCel,
  isSameManagerCel,
  type OwnershipCel,
} from './lease-cel.ts';
import { isClusterSuspendedCel, isSuspendedCel } from './suspension.ts';

/** An object that is known not to be a lock, so that its writes skip the webhook. */
export interface NonLockObjectRef {
  /** If absent, the name skips the webhook in every namespace. */
  readonly namespace?: string;
  readonly name: string;
}

/** Says which writes a webhook receives. */
export type LockMatchConditionName =
  | 'a-lock'
  | 'not-a-system-renewal'
  | 'not-a-plain-renewal'
  | 'fails-closed';

const annotation = celString(leaderAnnotation);

/** LIMIT: renewals by a longer identity go to the webhook. Real ones are pod names with a suffix, and much shorter. */
const holderCharactersMax = 512;
/**
 * LIMIT: renewals of a longer leader annotation go to the webhook. A usual one has some 300 bytes, and searching 4 KiB costs a thousandth
 * of the CEL budget.
 */
const recordCharactersMax = 4096;
/**
 * LIMIT: a renewal that is further ahead of the API server's time goes to the webhook. Clients read their clock before they send, so that
 * means a wrong clock.
 */
const renewTimeAhead = "duration('60s')";

/** Times in other years may not sort correctly as text. */
const years = '[12][0-9]{3}';
/** A timestamp up to its whole seconds, and the length of that part. */
const toTheSecond = celString('[12][0-9]{3}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}');
const secondCharacters = 19;
/**
 * The renew time in a leader annotation: RFC 3339 in UTC, or without a zone, as Python's `str(datetime)` writes it. Another offset cannot
 * be compared as text, so such renewals go to the webhook.
 */
const renewTimeMember = celString(
  '"renewTime": ?"[12][0-9]{3}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])[T ]([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]([.][0-9]{1,9})?Z?"',
);

/** The same with any offset. */
const anyRenewTimeMember = celString('"renewTime": ?"[0-9]{4}-[-0-9T :.Z+]{14,40}"');

/**
 * The conditions that select dry runs on the canary. Those for real locks do not tell dry runs from other writes.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/admission/plugin/cel/compile.go (BuildRequestType: `dryRun` may be
 * absent)
 */
export const canaryMatchConditions: readonly NamedCel[] = [
  { name: 'the-canary', expression: `request.?name.orValue('') == ${celString(canaryLeaseName)}` },
  { name: 'a-dry-run', expression: 'request.?dryRun.orValue(false) == true' },
];

/**
 * The condition that keeps one of the canary's identities from the webhook while the cluster is suspended. A probe that arrives in spite of it also
 * proves that lockwarden is not suspended, which saves reading the RoleBinding.
 */
export function unlessSuspendedCondition(ownNamespace: string): NamedCel {
  const isOther = `object.?spec.?holderIdentity.orValue('') != ${celString(canaryIdentities.unlessSuspended)}`;
  return {
    name: 'no-probe-while-suspended',
    expression: any(isOther, not(isClusterSuspendedCel(ownNamespace))),
  };
}

/** The match conditions of a webhook for locks: one, or none if every write is sent. `records` means ConfigMap and Endpoints locks. */
export function lockMatchConditions(
  group: 'leases' | 'records',
  name: LockMatchConditionName,
  notLocks: readonly NonLockObjectRef[],
  ownNamespace: string,
): readonly NamedCel[] {
  const plain = group === 'leases' ? plainLeaseRenewal : any(plainRecordRenewal, untouchedRecord);
  const withAnyClock =
    group === 'leases' ? leaseRenewalByAnyClock : any(recordRenewalByAnyClock, untouchedRecord);
  const renewals = { isPlain: all(isUpdateCel, plain), isAny: all(isUpdateCel, withAnyClock) };
  const terms = termsByCondition(renewals, isSuspendedCel(ownNamespace, 'request.namespace'))[name];
  if (group === 'records') terms.unshift(any(hasRecord('object'), hasRecord('oldObject')));
  if (notLocks.length > 0) terms.push(not(any(...notLocks.map(isRequestFor))));
  return terms.length === 0 ? [] : [{ name, expression: all(...terms) }];
}

/**
 * The terms of each match condition. A webhook that fails closed gets neither the renewals of a holder whose clock is wrong, nor the writes
 * during a suspension. The test for that calls the authorizer, so it comes last and never runs for a renewal.
 */
function termsByCondition(
  { isPlain, isAny }: { readonly isPlain: string; readonly isAny: string },
  isSuspended: string,
): Record<LockMatchConditionName, string[]> {
  return {
    'a-lock': [],
    'not-a-system-renewal': [not(all(isInExcludedNamespace, isPlain))],
    'not-a-plain-renewal': [not(isPlain)],
    'fails-closed': [not(isAny), not(failsOpen), not(isSuspended)],
  };
}

function hasRecord(variable: string): string {
  return all(`${variable} != null`, `${annotation} in ${variable}.?metadata.?annotations.orValue({})`);
}

function isRequestFor({ namespace, name }: NonLockObjectRef): string {
  if (namespace === undefined) return hasNameCel(name);
  return all(`${requestNamespace} == ${celString(namespace)}`, hasNameCel(name));
}

/**
 * Matches an update of a lock that has no managedFields. Without managedFields, renewals cannot be recognised, so all updates must pass
 * while lockwarden is down.
 */
const isUntracked = all(isUpdateCel, `size(${oldLeaseCel.entries}) == 0`);

/**
 * Matches a write by one of the control plane's deleting controllers. The deletion of a namespace or an owner waits for these controllers,
 * so an outage of lockwarden must not block them.
 */
const isBySystem = `request.?userInfo.?username.orValue('') in ${celList(controlPlaneDeleters)}`;

const requestNamespace = "request.?namespace.orValue('')";

/** Matches a write in a namespace like `kube-system`. Renewals there are never inspected: the control plane must not wait for lockwarden. */
const isInExcludedNamespace = any(
  `${requestNamespace} in ${celList(excludedNamespaces)}`,
  `${requestNamespace}.startsWith(${celString(openShiftNamespacePrefix)})`,
);

const failsOpen = any(isUntracked, isBySystem);

const fewEntries = all(newLeaseCel.hasFewEntries, oldLeaseCel.hasFewEntries);

/**
 * Whether the managedFields entry `m` existed before the write, with the same time. It may have lost fields to another manager. It must not
 * have gained a `guarded` field, which would then look older than it is.
 */
function isOldEntry(guarded: readonly OwnershipCel[]): string {
  const same = all(
    isSameManagerCel,
    'o.?time == m.?time',
    ...guarded.map((ownsField) => any(not(ownsField('m')), ownsField('o'))),
  );
  return `${oldLeaseCel.entries}.exists(o, ${same})`;
}

/**
 * Whether managedFields look as after an honest renewal. When the renew time changes, the API server removes that field from all other
 * entries and puts the current time on the requester's. So the field has exactly one owner, and all other entries are old, which rules out
 * forged timestamps.
 *
 * @param renewTimeSecond the renew time, if it must not be far ahead of its entry's time
 */
function stampedByThisWrite(
  ownsField: OwnershipCel,
  guarded: readonly OwnershipCel[],
  renewTimeSecond?: string,
): string {
  const isCurrent = (entry: string): string => {
    if (renewTimeSecond === undefined) return hasEntryTimeCel(entry, years);
    const limit = `string(timestamp(${entry}.time) + ${renewTimeAhead}).substring(0, ${secondCharacters})`;
    return all(
      hasEntryTimeCel(entry, years),
      // A renew time cut to seconds is a prefix of an equal timestamp, so it sorts first.
      any(`${renewTimeSecond} <= ${entry}.time`, `${renewTimeSecond} <= ${limit}`),
    );
  };
  const only = 'object.metadata.managedFields[0]';
  // Comparing each old entry with each new one costs too much for a long list, which need only keep its length.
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

/** A renewal as all the studied election libraries write it: same holder and duration, and a later renew time. Other fields may change. */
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
    entryOwnsCel.renewTime,
    [entryOwnsCel.holder],
    `${newLeaseCel.renewTime}.substring(0, ${secondCharacters})`,
  ),
);

/** A renewal by a holder whose clock may be far ahead, or may have been set back. */
const leaseRenewalByAnyClock = all(
  keepsSpecFieldCel('holderIdentity'),
  keepsSpecFieldCel('leaseDurationSeconds'),
  newLeaseCel.isHeld,
  newLeaseCel.hasDuration,
  `type(${newLeaseCel.renewTime}) == string`,
  `${newLeaseCel.renewTime} != ''`,
  not(keepsSpecFieldCel('renewTime')),
  stampedByThisWrite(entryOwnsCel.renewTime, [entryOwnsCel.holder]),
);

const newRecord = `object.?metadata.?annotations[?${annotation}].orValue('')`;
const oldRecord = `oldObject.?metadata.?annotations[?${annotation}].orValue('')`;

const ownsRecord: OwnershipCel = (entry) =>
  `${celString(`f:${leaderAnnotation}`)} in ${entry}.?fieldsV1[?'f:metadata'][?'f:annotations'].orValue({})`;

const smallRecords = all(
  `size(${newRecord}) <= ${recordCharactersMax}`,
  `size(${oldRecord}) <= ${recordCharactersMax}`,
  `${newRecord} != ''`,
  `${oldRecord} != ''`,
);

/**
 * Matches a renewal of a ConfigMap or Endpoints lock. In the leader annotation, everything but the value of its one renew time stays the
 * same, byte for byte. So the JSON need not be parsed, and nothing can be smuggled in that some client would read differently.
 * `[x].exists(name, ...)` binds a search result to a name, which is cheaper than searching again. If the new text has exactly one renew
 * time and the surrounding text is equal, the old text has exactly one too. `timesAgree` compares `now[0]`, the new renew
 * time, with `then`, the old one.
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
    // Only times of the same form and length can be ordered as text.
    'size(now[0]) == size(then)',
    "now[0].lastIndexOf('T') == then.lastIndexOf('T')",
    "now[0].lastIndexOf(' ') == then.lastIndexOf(' ')",
    `now[0].endsWith('Z"') == then.endsWith('Z"')`,
    'now[0] > then',
  ],
  `now[0].find(${toTheSecond}).replace(' ', 'T')`,
);

/** A renewal whatever the holder's clock and time zone. */
const recordRenewalByAnyClock = renewsRecord(anyRenewTimeMember, ["then != ''", 'now[0] != then']);

/**
 * A write that changes other things than the leader annotation (data, subsets, labels). The managedFields entries that own the annotation
 * are unchanged, and at most one other, the requester's, is new or changed.
 */
const untouchedRecord = all(
  fewEntries,
  smallRecords,
  `${newRecord} == ${oldRecord}`,
  `${newLeaseCel.entries}.filter(m, ${ownsRecord('m')}).size() == ${oldLeaseCel.entries}.filter(m, ${ownsRecord('m')}).size()`,
  `${newLeaseCel.entries}.filter(m, ${ownsRecord('m')}).all(m, ${isOldEntry([ownsRecord])})`,
  `${newLeaseCel.entries}.filter(m, ${not(isOldEntry([ownsRecord]))}).size() <= 1`,
);
