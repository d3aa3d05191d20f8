/**
 * The stand-in's rules: the webhook's decision rewritten in CEL, so that the API server can make it alone, from the admission request.
 * "Now" is the managedFields timestamp that the API server has put on this write. A lease's age counts from the managedFields timestamp of
 * its renew time; a time that the client wrote never makes the lease younger.
 *
 * INVARIANT: an expression never fails, and rejects a write only if the webhook would reject it too. So a write passes if the current time
 * or the lease's age is unknown: the lease may have expired long ago, and the webhook may be there to decide.
 * SOURCE: a list of timestamps has `min`: https://kubernetes.io/docs/reference/using-api/cel/ (Kubernetes list library)
 */
import { protectedLeaseDurationMaxMs } from '../../core/lock.ts';
import { all, any, isUpdateCel, not } from '../../webhook/registration/cel.ts';
import {
  newLeaseCel,
  oldLeaseCel,
  isMicroTimeCel,
  isWholeSecondTimeCel,
  hasManagedFieldsTimeCel,
  keepsSpecFieldCel,
  managedFieldsEntryOwnsCel,
  paramLeaseCel,
  isSameFieldManagerCel,
  type FieldOwnershipCelBuilder,
} from '../../webhook/registration/lease-cel.ts';
import { clockSkewAnnotationKey, clockSkewAnnotationPattern } from '../../webhook/heartbeat/server-report.ts';
import { enforcesRuleCel, isLockCoveredCel, takeoverToleranceMsCel } from './tables.ts';

/** A CEL test for an old Lease that the stand-in can protect: it has a holder, a duration, a renew time and managedFields. */
const isPromise = all(
  oldLeaseCel.isHeld,
  oldLeaseCel.hasDuration,
  oldLeaseCel.hasRenewTime,
  `size(${oldLeaseCel.entries}) > 0`,
);

const keepsHolder = all(newLeaseCel.isHeld, `${newLeaseCel.holder} == ${oldLeaseCel.holder}`);

const isTakeover = all(newLeaseCel.isHeld, `${newLeaseCel.holder} != ${oldLeaseCel.holder}`);

const isShortening = all(
  keepsHolder,
  newLeaseCel.hasDuration,
  oldLeaseCel.hasDuration,
  `${newLeaseCel.duration} < ${oldLeaseCel.duration}`,
);

/**
 * A CEL test for a write that floods managedFields: the list is too long, and grows by more than the requester's own entry. The webhook
 * rejects that whether or not the lease has expired.
 */
const floods = all(
  not(newLeaseCel.hasFewEntries),
  `size(${newLeaseCel.entries}) > size(${oldLeaseCel.entries}) + 1`,
);

/**
 * A CEL test for an ordinary renewal, which nearly all writes are. The stand-in never rejects one, because the API server sets its
 * managedFields timestamp whatever entries the client submits.
 */
const isPlainRenewal = all(
  keepsSpecFieldCel('holderIdentity'),
  keepsSpecFieldCel('leaseDurationSeconds'),
  not(keepsSpecFieldCel('renewTime')),
  newLeaseCel.hasRenewTime,
  not(floods),
);

const renewTimeStays = keepsSpecFieldCel('renewTime');

/**
 * A CEL test of whether a write may tamper with the timestamps that prove the lease's age. If the renew time changes, the API server itself
 * sets its managedFields timestamp, so only a flood of entries and a missing duration or renew time need checking.
 */
const mayFalsify = any(renewTimeStays, floods, not(newLeaseCel.hasDuration), not(newLeaseCel.hasRenewTime));

/** A CEL list of the timestamps of the managedFields entries that own a field. */
function stampsOf(entries: string, ownsField: FieldOwnershipCelBuilder): string {
  return `${entries}.filter(m, ${all(ownsField('m'), hasManagedFieldsTimeCel('m'))}).map(m, timestamp(m.time))`;
}

/** LIMIT: the stand-in ignores a timestamp further than this in the future. A cluster with more clock skew has bigger problems. */
const aheadMax = "duration('10s')";
/** managedFields timestamps are cut to whole seconds, so a write may have happened up to a second after its timestamp. */
const stampResolution = "duration('1s')";
const tolerance = "(duration(string(variables.toleranceMs) + 'ms') + variables.clockSkew)";

/**
 * How far the clocks of the API servers differ, from an annotation that replicas put on the stand-in's parameter Lease. managedFields
 * timestamps are uncertain by that much.
 */
const notedSkew = `params.?metadata.?annotations[?'${clockSkewAnnotationKey}'].orValue('')`;
const clockSkew = `duration(${notedSkew}.matches('${clockSkewAnnotationPattern}') ? ${notedSkew} : '0s')`;

/** A CEL test of whether the write gives a label or an annotation a new value. */
function setsKeyIn(map: 'labels' | 'annotations'): string {
  const valueIn = (variable: string): string => `${variable}.?metadata.?${map}[?k]`;
  return `object.?metadata.?${map}.orValue({}).exists(k, ${valueIn('object')} != ${valueIn('oldObject')})`;
}

/**
 * A CEL test of whether the write gives some field a new value. Only then does the API server put the current time into managedFields; it
 * does not for a write that only removes fields or edits managedFields.
 */
const setsValue = any(
  all(newLeaseCel.hasRenewTime, not(renewTimeStays)),
  all(newLeaseCel.hasDuration, not(keepsSpecFieldCel('leaseDurationSeconds'))),
  all(isMicroTimeCel("object.?spec.?acquireTime.orValue('')"), not(keepsSpecFieldCel('acquireTime'))),
  setsKeyIn('labels'),
  setsKeyIn('annotations'),
);

/**
 * A CEL list with the timestamp of the one managedFields entry that owns a changed field; empty if there are several owners. Only the API
 * server can have written that timestamp.
 */
function soleStampOf(ownsField: FieldOwnershipCelBuilder): string {
  return `${newLeaseCel.entries}.exists_one(m, ${ownsField('m')}) ? ${stampsOf(newLeaseCel.entries, ownsField)} : []`;
}

/**
 * A CEL list with the time of a write that sets some value: the latest timestamp among the changed managedFields entries. One of them is
 * the API server's, so even if the others are forged, the latest is no earlier than the write.
 */
const latestStamp = `${all('size(variables.touchedAt) > 0', setsValue)} ? [variables.touchedAt.max()] : []`;

/**
 * A CEL test of whether the managedFields timestamp of the renew time may come from a later write by the holder's field manager. Such
 * writes mostly set labels, annotations and owner references. So if that manager owns any metadata, the stand-in uses the Lease's own renew
 * time when that is earlier.
 */
const mayBeRestamped = `${oldLeaseCel.entries}.exists(m, ${all(managedFieldsEntryOwnsCel.renewTime('m'), "'f:metadata' in m.?fieldsV1.orValue({})")})`;

/** The CEL variables for the time of this write and of the last renewal. Each is a list of one timestamp, or empty if unknown. */
const timeVariables = {
  takes: isTakeover,
  shortens: isShortening,
  touchedAt: `variables.touched.filter(m, ${hasManagedFieldsTimeCel('m')}).map(m, timestamp(m.time))`,
  now: `variables.takes ? (${soleStampOf(managedFieldsEntryOwnsCel.holder)}) : variables.shortens ? (${soleStampOf(managedFieldsEntryOwnsCel.duration)}) : (${latestStamp})`,
  isJudged: 'size(variables.now) == 1',
  // The managedFields timestamps of the old renew time. A timestamp in the future was forged, and is ignored.
  stamps: `variables.isJudged ? variables.before.filter(t, t <= variables.now[0] + ${aheadMax}) : []`,
  stamped: `size(variables.stamps) > 0 ? [${notBeforeCreation('variables.stamps.min()')}] : []`,
  renewed: `variables.stamped.map(t, ${mayBeRestamped} ? [t, timestamp(${oldLeaseCel.renewTime})].min() : t)`,
};

/**
 * Replaces a managedFields timestamp by the Lease's creation time if it is older, as it is after a restore from a backup. One second is
 * allowed, because a normal create may have a timestamp that much earlier.
 */
function notBeforeCreation(stamp: string): string {
  const isOlder = `variables.created.exists(c, ${stamp} < c - ${stampResolution})`;
  return `${isOlder} ? variables.created[0] : ${stamp}`;
}

/** A CEL duration for how long after its renewal the stand-in protects a lease. */
const guarded = `duration(string([int(${oldLeaseCel.duration}), ${protectedLeaseDurationMaxMs / 1000}].min()) + 's')`;

/**
 * A CEL test of whether the write certainly comes before the lease expires. As in the webhook, the lease's greatest possible age must not
 * exceed its duration minus the tolerance for slightly early takeovers.
 */
const isEarly = all(
  'variables.isJudged',
  'size(variables.renewed) == 1',
  `variables.now[0] - variables.renewed[0] + ${stampResolution} <= ${guarded} - ${tolerance}`,
);

/**
 * A CEL expression for how many whole seconds the lease has left at most, for the rejection message. It is valid only if the write comes
 * before the lease expires.
 */
export const leaseSecondsLeftCel = `string((${guarded} - (variables.now[0] - variables.renewed[0])).getSeconds())`;

/**
 * A CEL test of whether a lease is shortened by another client than its holder; some holders release their lock that way. The holder is
 * recognised by its pod's name, or by its field manager, which owns the renew time. The library Bonny creates the Lease under one field
 * manager and applies under another, but it applies the whole spec, so the second one owns the renew time as well.
 * SOURCE: https://github.com/coryodaniel/bonny/blob/master/lib/bonny/operator/leader_elector.ex
 */
const isByAnother = not(
  any(
    not('variables.isSmall'),
    `request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([]).exists(pod, ${oldLeaseCel.holder}.contains(pod))`,
    `${oldLeaseCel.entries}.exists(o, ${all(
      managedFieldsEntryOwnsCel.renewTime('o'),
      `${newLeaseCel.entries}.exists(m, ${all(managedFieldsEntryOwnsCel.duration('m'), 'm.?manager == o.?manager')})`,
    )})`,
    `${newLeaseCel.entries}.exists(m, ${all(managedFieldsEntryOwnsCel.duration('m'), managedFieldsEntryOwnsCel.renewTime('m'), "m.?operation.orValue('') == 'Apply'")})`,
  ),
);

/**
 * A CEL test of whether the stand-in is inactive at the timestamp `now`. That is so while its parameter, the heartbeat Lease that replicas
 * renew as long as the webhook works, has not expired. A renew time in the future dates from before a clock was set back, and does not
 * count.
 */
function isInactiveAt(now: string): string {
  return all(
    paramLeaseCel.isHeld,
    paramLeaseCel.hasRenewTime,
    paramLeaseCel.hasDuration,
    `timestamp(${paramLeaseCel.renewTime}) <= ${now} + ${aheadMax}`,
    `${now} <= timestamp(${paramLeaseCel.renewTime}) + duration(string(${paramLeaseCel.duration}) + 's')`,
  );
}

/**
 * A CEL test of whether the write takes over or shortens a lease while lockwarden may be down. It is part of the match condition, so that
 * the API server skips the rest of the policy while the webhook works. Otherwise it would convert both objects again for validations,
 * messages and annotations.
 */
const mayBeEarly = any(
  all(isTakeover, not(isInactiveAtStampOf(managedFieldsEntryOwnsCel.holder))),
  all(isShortening, not(isInactiveAtStampOf(managedFieldsEntryOwnsCel.duration))),
);

/**
 * A CEL test of whether the webhook was working, and so the stand-in inactive, when a field was written. It tries the timestamp of each
 * managedFields entry that owns the field, in one pass.
 */
function isInactiveAtStampOf(ownsField: FieldOwnershipCelBuilder): string {
  return `${newLeaseCel.entries}.exists(m, ${all(ownsField('m'), hasManagedFieldsTimeCel('m'), isInactiveAt('timestamp(m.time)'))})`;
}

/** A CEL test for a write that keeps the holder, and removes the renew time or the lease duration. */
const stripsTiming = all(keepsHolder, not(all(newLeaseCel.hasRenewTime, newLeaseCel.hasDuration)));

/**
 * A CEL test of whether the API server itself has added the managedFields entry `m`.
 * SOURCE: https://github.com/kubernetes/apimachinery/tree/master/pkg/util/managedfields/internal (capmanagers.go, skipnonapplied.go)
 */
const isByApiServer = "m.?manager.orValue('') in ['ancient-changes', 'before-first-apply']";

/** A CEL list of the managedFields entries that this write added or gave a new time. An honest write has only the requester's. */
const touched = `${newLeaseCel.entries}.filter(m, ${all(
  not(isByApiServer),
  not(`${oldLeaseCel.entries}.exists(o, ${all(isSameFieldManagerCel, 'o.?time == m.?time')})`),
)})`;

/**
 * A CEL test of whether a write keeps the renew time, and adds or forges managedFields entries beside the one that the API server wrote.
 */
const plants = all(renewTimeStays, not('variables.takes'), 'size(variables.touched) > 1');

/**
 * A CEL test of whether the write moves the managedFields timestamp of the renew time into the past. The timestamp that the API server puts
 * on this write never counts as back-dated, even if that API server's clock is behind.
 */
const backdates = `variables.after.min() < (variables.before + variables.now).min() - (${tolerance} + ${stampResolution})`;

const wasOwner = `${oldLeaseCel.entries}.exists(o, ${all(isSameFieldManagerCel, managedFieldsEntryOwnsCel.renewTime('o'))})`;
const keepsOwner = `${newLeaseCel.entries}.exists(m, ${all(managedFieldsEntryOwnsCel.renewTime('m'), any(isByApiServer, wasOwner))})`;

/**
 * A CEL test for a write that keeps the renew time, but removes its managedFields timestamp, back-dates it, or moves the field to an entry
 * that did not own it.
 */
const falsifies = all(
  'variables.isSmall',
  'size(variables.before) > 0',
  renewTimeStays,
  any('size(variables.after) == 0', backdates, not(keepsOwner)),
);

/** The Lease's creation time, which the API server writes and nobody can change. */
const creationTime = "oldObject.?metadata.?creationTimestamp.orValue('')";

/**
 * The stand-in's match condition, which selects the writes that it might reject. There is only one, because the API server evaluates all
 * match conditions before it uses any result, and for a renewal it short-circuits early. Whether the stand-in covers the lock is not
 * checked here: a match condition cannot use variables, and most writes stop here anyway.
 */
export const standInMatchConditionCel = all(
  all(isUpdateCel, not(isPlainRenewal), isPromise),
  any(mayFalsify, mayBeEarly),
);

/**
 * The CEL variables of the stand-in's admission policy, in dependency order.
 *
 * Validations use only variables, because Kubernetes type-checks validations against the schema. There, a MicroTime is a timestamp and
 * `fieldsV1` is an object without fields. At run time they are a string and a map.
 */
export const standInCelVariables = {
  isCovered: isLockCoveredCel,
  toleranceMs: takeoverToleranceMsCel,
  clockSkew,
  isSmall: all(oldLeaseCel.hasFewEntries, newLeaseCel.hasFewEntries),
  touched: `variables.isSmall ? ${touched} : []`,
  before: stampsOf(oldLeaseCel.entries, managedFieldsEntryOwnsCel.renewTime),
  after: `variables.isSmall ? ${stampsOf(newLeaseCel.entries, managedFieldsEntryOwnsCel.renewTime)} : []`,
  created: `(${isWholeSecondTimeCel(creationTime)}) ? [timestamp(${creationTime})] : []`,
  ...timeVariables,
  isGuarded: all(isEarly, not(isInactiveAt('variables.now[0]'))),
  guardsEvidence: all(mayFalsify, enforcesRuleCel('stamps')),
  strips: all(stripsTiming, 'variables.isGuarded'),
  floods,
  plants: all(plants, 'variables.isGuarded'),
  falsifies: all(falsifies, 'variables.isGuarded'),
  jumpsAhead: any(
    all('variables.takes', 'variables.isCovered'),
    all('variables.shortens', isByAnother, enforcesRuleCel('shortening')),
  ),
  isRefused: all('variables.jumpsAhead', 'variables.isGuarded'),
};
