/**
 * The core's decision in CEL, for the API server to make alone, without observations or memory. It uses only the stamps in managedFields.
 * "Now" is the API server's stamp on this write. A lease's age is the time since the stamp of its renew time; a time that the client wrote
 * never reduces it.
 *
 * INVARIANT: an expression never fails, and rejects a write only if the webhook would reject it too. So a write that leaves no time to
 * judge by passes: the lease may have expired long ago, and the webhook may be there to decide.
 * SOURCE: a list of timestamps has `min`: https://kubernetes.io/docs/reference/using-api/cel/ (Kubernetes list library)
 */
import { protectedLeaseDurationMaxMs } from '../../core/lock.ts';
import { all, any, isUpdateCel, not } from '../cel/cel.ts';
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
} from '../cel/lease-cel.ts';
import { clockSkewAnnotationKey, clockSkewAnnotationPattern } from './server-report.ts';
import { enforcesRuleCel, isLockCoveredCel, toleranceMsCel } from './tables.ts';

/** Whether the old Lease can be checked: it has a holder, a duration, a renew time and managedFields. */
const isPromise = all(
  oldLeaseCel.isHeld,
  oldLeaseCel.hasDuration,
  oldLeaseCel.hasRenewTime,
  `size(${oldLeaseCel.entries}) > 0`,
);

const keepsHolder = all(newLeaseCel.isHeld, `${newLeaseCel.holder} == ${oldLeaseCel.holder}`);

const isTakeover = all(newLeaseCel.isHeld, `${newLeaseCel.holder} != ${oldLeaseCel.holder}`);

/** The holder stays and its lease is cut short. */
const isShortening = all(
  keepsHolder,
  newLeaseCel.hasDuration,
  oldLeaseCel.hasDuration,
  `${newLeaseCel.duration} < ${oldLeaseCel.duration}`,
);

/** managedFields is too long, and grows by more than the requester's own entry. The webhook rejects that at any time. */
const floods = all(
  not(newLeaseCel.hasFewEntries),
  `size(${newLeaseCel.entries}) > size(${oldLeaseCel.entries}) + 1`,
);

/** Nearly all writes are plain renewals. They are never rejected, and get the API server's stamp whatever entries they submit. */
const isPlainRenewal = all(
  keepsSpecFieldCel('holderIdentity'),
  keepsSpecFieldCel('leaseDurationSeconds'),
  not(keepsSpecFieldCel('renewTime')),
  newLeaseCel.hasRenewTime,
  not(floods),
);

const renewTimeStays = keepsSpecFieldCel('renewTime');

/**
 * Whether a write may tamper with the evidence. If the renew time changes, the API server stamps its only owner, whatever entries the write
 * submits. Then only the number of entries and missing timing fields need checking.
 */
const mayFalsify = any(renewTimeStays, floods, not(newLeaseCel.hasDuration), not(newLeaseCel.hasRenewTime));

/** Times of the entries that own a field. */
function stampsOf(entries: string, ownsField: FieldOwnershipCelBuilder): string {
  return `${entries}.filter(m, ${all(ownsField('m'), hasManagedFieldsTimeCel('m'))}).map(m, timestamp(m.time))`;
}

/** LIMIT: a cluster whose API servers have more clock skew than this has bigger problems. */
const aheadMax = "duration('10s')";
/** Stamps are cut to whole seconds, so a write may have happened up to a second after its stamp. */
const stampResolution = "duration('1s')";
const tolerance = "(duration(string(variables.toleranceMs) + 'ms') + variables.clockSkew)";

/** Replicas note in the heartbeat how far the clocks of API servers differ. Stamps are uncertain by that much. */
const notedSkew = `params.?metadata.?annotations[?'${clockSkewAnnotationKey}'].orValue('')`;
const clockSkew = `duration(${notedSkew}.matches('${clockSkewAnnotationPattern}') ? ${notedSkew} : '0s')`;

/** Whether the write gives a label or an annotation a new value. */
function setsKeyIn(map: 'labels' | 'annotations'): string {
  const valueIn = (variable: string): string => `${variable}.?metadata.?${map}[?k]`;
  return `object.?metadata.?${map}.orValue({}).exists(k, ${valueIn('object')} != ${valueIn('oldObject')})`;
}

/** The API server stamps a write that gives a field a new value. It does not stamp one that only removes fields or changes the entries. */
const setsValue = any(
  all(newLeaseCel.hasRenewTime, not(renewTimeStays)),
  all(newLeaseCel.hasDuration, not(keepsSpecFieldCel('leaseDurationSeconds'))),
  all(isMicroTimeCel("object.?spec.?acquireTime.orValue('')"), not(keepsSpecFieldCel('acquireTime'))),
  setsKeyIn('labels'),
  setsKeyIn('annotations'),
);

/** The stamp of the only owner of a changed field. Only the API server can have written it. */
function soleStampOf(ownsField: FieldOwnershipCelBuilder): string {
  return `${newLeaseCel.entries}.exists_one(m, ${ownsField('m')}) ? ${stampsOf(newLeaseCel.entries, ownsField)} : []`;
}

/**
 * The time of a write that sets a value. One of the changed managedFields entries has the API server's stamp; if others are forged, the
 * latest is still no earlier than the write.
 */
const latestStamp = `${all('size(variables.touchedAt) > 0', setsValue)} ? [variables.touchedAt.max()] : []`;

/**
 * Whether the stamp of the renew time may come from a later write by the holder's field manager. Such writes mostly set labels, annotations
 * and references. So if that manager owns any, the recorded renew time counts when it is earlier.
 */
const mayBeRestamped = `${oldLeaseCel.entries}.exists(m, ${all(managedFieldsEntryOwnsCel.renewTime('m'), "'f:metadata' in m.?fieldsV1.orValue({})")})`;

/** The times of this write and of the last renewal. Each is a list of one time, or empty if it is unknown. */
const timeVariables = {
  takes: isTakeover,
  shortens: isShortening,
  touchedAt: `variables.touched.filter(m, ${hasManagedFieldsTimeCel('m')}).map(m, timestamp(m.time))`,
  now: `variables.takes ? (${soleStampOf(managedFieldsEntryOwnsCel.holder)}) : variables.shortens ? (${soleStampOf(managedFieldsEntryOwnsCel.duration)}) : (${latestStamp})`,
  isJudged: 'size(variables.now) == 1',
  // The stamps of the old renew time. A stamp in the future was forged, and is ignored.
  stamps: `variables.isJudged ? variables.before.filter(t, t <= variables.now[0] + ${aheadMax}) : []`,
  stamped: `size(variables.stamps) > 0 ? [${notBeforeCreation('variables.stamps.min()')}] : []`,
  renewed: `variables.stamped.map(t, ${mayBeRestamped} ? [t, timestamp(${oldLeaseCel.renewTime})].min() : t)`,
};

/** A stamp older than its object comes from a backup, so the creation time is used. A normal create may stamp a second early. */
function notBeforeCreation(stamp: string): string {
  const isOlder = `variables.created.exists(c, ${stamp} < c - ${stampResolution})`;
  return `${isOlder} ? variables.created[0] : ${stamp}`;
}

/** For how long after its renewal the lease is protected: its duration, up to `protectedLeaseMsMax`. */
const guarded = `duration(string([int(${oldLeaseCel.duration}), ${protectedLeaseDurationMaxMs / 1000}].min()) + 's')`;

/** Whether the write is certainly early. As in the core, the lease's maximum age must not exceed its duration minus the tolerance. */
const isEarly = all(
  'variables.isJudged',
  'size(variables.renewed) == 1',
  `variables.now[0] - variables.renewed[0] + ${stampResolution} <= ${guarded} - ${tolerance}`,
);

/** A CEL expression for the most whole seconds that the lease has left. It is valid only if the write is early (`isEarly`). */
export const leaseSecondsLeftCel = `string((${guarded} - (variables.now[0] - variables.renewed[0])).getSeconds())`;

/**
 * Whether the lease is shortened by a client other than the one that renews it. The evidence is the name of the requester's pod, and that of its field manager. A holder
 * uses one manager, and some holders release by shortening their lease. Bonny creates under one name and applies under another, but it applies
 * the whole record, so it owns the renew time as well.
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
 * Whether the stand-in is inactive: the heartbeat Lease (the parameter) is live at `now`, a CEL timestamp, so the webhook is being called. A
 * renew time in the future dates from before a clock was set back, and does not count.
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
 * Whether the write takes over or shortens a lease while lockwarden may be down. As a match condition, it skips the rest of the policy
 * while the stand-in is inactive. The API server would convert both objects again for validations, messages and annotations.
 */
const mayBeEarly = any(
  all(isTakeover, not(isInactiveAtStampOf(managedFieldsEntryOwnsCel.holder))),
  all(isShortening, not(isInactiveAtStampOf(managedFieldsEntryOwnsCel.duration))),
);

/** Whether the heartbeat is live at the stamp of any owner of a field. It takes one pass over managedFields. */
function isInactiveAtStampOf(ownsField: FieldOwnershipCelBuilder): string {
  return `${newLeaseCel.entries}.exists(m, ${all(ownsField('m'), hasManagedFieldsTimeCel('m'), isInactiveAt('timestamp(m.time)'))})`;
}

/** The write removes the renew time or duration. */
const stripsTiming = all(keepsHolder, not(all(newLeaseCel.hasRenewTime, newLeaseCel.hasDuration)));

/**
 * Whether the API server itself has added the entry `m`.
 * SOURCE: https://github.com/kubernetes/apimachinery/tree/master/pkg/util/managedfields/internal (capmanagers.go, skipnonapplied.go)
 */
const isByApiServer = "m.?manager.orValue('') in ['ancient-changes', 'before-first-apply']";

/** The entries that this write added or restamped. The API server does so for only one, the requester's. */
const touched = `${newLeaseCel.entries}.filter(m, ${all(
  not(isByApiServer),
  not(`${oldLeaseCel.entries}.exists(o, ${all(isSameFieldManagerCel, 'o.?time == m.?time')})`),
)})`;

/** Whether a write keeps the renew time, and plants or forges managedFields entries beside the one that the API server wrote. */
const plants = all(renewTimeStays, not('variables.takes'), 'size(variables.touched) > 1');

/**
 * Whether the stamp of the renew time is back-dated. This write's own stamp never counts as that, although it is earlier than the old one
 * at an API server whose clock is behind.
 */
const backdates = `variables.after.min() < (variables.before + variables.now).min() - (${tolerance} + ${stampResolution})`;

const wasOwner = `${oldLeaseCel.entries}.exists(o, ${all(isSameFieldManagerCel, managedFieldsEntryOwnsCel.renewTime('o'))})`;
const keepsOwner = `${newLeaseCel.entries}.exists(m, ${all(managedFieldsEntryOwnsCel.renewTime('m'), any(isByApiServer, wasOwner))})`;

/** The renew time is unchanged, but its stamp is removed, back-dated or moved to an entry that did not own it. */
const falsifies = all(
  'variables.isSmall',
  'size(variables.before) > 0',
  renewTimeStays,
  any('size(variables.after) == 0', backdates, not(keepsOwner)),
);

/** The Lease's creation time, which the API server writes and nobody can change. */
const creationTime = "oldObject.?metadata.?creationTimestamp.orValue('')";

/**
 * The stand-in's match condition. It has only one, because the API server evaluates all of them before it uses any result. For a renewal it
 * short-circuits after the first terms. Coverage is not checked here: a match condition cannot use variables, and most writes stop here
 * anyway.
 */
export const standInMatchConditionCel = all(
  all(isUpdateCel, not(isPlainRenewal), isPromise),
  any(mayFalsify, mayBeEarly),
);

/**
 * The stand-in's variables, in dependency order.
 *
 * Validations use only variables, because Kubernetes type-checks validations against the schema. There, a MicroTime is a timestamp and
 * `fieldsV1` is an object without fields. At run time they are a string and a map.
 */
export const standInCelVariables = {
  isCovered: isLockCoveredCel,
  toleranceMs: toleranceMsCel,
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
