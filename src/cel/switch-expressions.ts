/**
 * The core's decision in CEL, for the API server to make alone, without observations or memory. It uses only stamps. "Now" is the API
 * server's stamp on this write. A promise's age is the time since the stamp of its renew time; a recorded time never reduces it.
 *
 * INVARIANT: an expression never fails, and refuses a write as early only if that is certain. Client-written times are parsed only after a
 * format check, and are used only if the API server left no stamp.
 * SOURCE: a list of timestamps has `min`: https://kubernetes.io/docs/reference/using-api/cel/ (Kubernetes list library)
 */
import { guardedMsMax, stampEntriesMax } from '../core/lock.ts';
import { restoredEntriesMax } from '../core/tampering.ts';
import { all, any, isUpdate, not } from './cel.ts';
import {
  after,
  before,
  isStamp,
  isStamped,
  keeps,
  owns,
  params,
  sameManager,
  type Owns,
} from './lease-cel.ts';
import { enforces, isCovered, toleranceMs } from './switch-tables.ts';

/** A promise that can be judged: held, timed and stamped, before the write. */
const isPromise = all(
  before.isHeld,
  before.hasDuration,
  before.hasRenewTime,
  `size(${before.entries}) > 0`,
  before.hasFewEntries,
);

const keepsHolder = all(after.isHeld, `${after.holder} == ${before.holder}`);

const isTakeover = all(after.isHeld, `${after.holder} != ${before.holder}`);

/** The holder stays and its lease is cut short. */
const isShortening = all(
  keepsHolder,
  after.hasDuration,
  before.hasDuration,
  `${after.duration} < ${before.duration}`,
);

const hasPlausibleEntryCount = all(`size(${after.entries}) > 0`, after.hasFewEntries);

/** Nearly all writes are plain renewals. They are never refused, and get the API server's stamp whatever entries they submit. */
const isPlainRenewal = all(
  keeps('holderIdentity'),
  keeps('leaseDurationSeconds'),
  not(keeps('renewTime')),
  after.hasRenewTime,
  hasPlausibleEntryCount,
);

const renewTimeStays = keeps('renewTime');

/**
 * Whether a write may tamper with the evidence. If the renew time changes, the API server stamps its only owner, whatever entries the write
 * submits. Then only the number of entries and missing timing fields need checking.
 */
const mayFalsify = any(
  renewTimeStays,
  not(hasPlausibleEntryCount),
  not(after.hasDuration),
  not(after.hasRenewTime),
);

/** Times of the entries that own a field. */
function stampsOf(entries: string, ownsField: Owns): string {
  return `${entries}.filter(m, ${all(ownsField('m'), isStamped('m'))}).map(m, timestamp(m.time))`;
}

/** LIMIT: a cluster whose API servers have more clock skew than this has bigger problems. */
const aheadMax = "duration('10s')";
/** Stamps are cut to whole seconds, so a write may have happened up to a second after its stamp. */
const stampResolution = "duration('1s')";
const tolerance = "duration(string(variables.toleranceMs) + 'ms')";

/**
 * The times of this write and of the last renewal. A write may be refused only if `now` holds exactly one time: the stamp of the only owner of
 * the changed field. Only the API server can have written that stamp.
 */
const timeVariables = {
  takes: isTakeover,
  shortens: isShortening,
  now: `variables.takes ? ${stampsOf(after.entries, owns.holder)} : ${stampsOf(after.entries, owns.duration)}`,
  isJudged: all(
    'size(variables.now) == 1',
    `size(${after.entries}.filter(m, variables.takes ? (${owns.holder('m')}) : (${owns.duration('m')}))) == 1`,
  ),
  // The stamps of the old renew time. A stamp in the future was forged, and is ignored.
  stamps: `variables.isJudged ? ${stampsOf(before.entries, owns.renewTime)}.filter(t, t <= variables.now[0] + ${aheadMax}) : []`,
  renewed: `size(variables.stamps) > 0 ? [${notBeforeCreation('variables.stamps.min()')}] : (${recordedOnly()} ? [timestamp(${before.renewTime})] : [])`,
};

/** A stamp older than its object comes from a backup, so the creation time is used. A normal create may stamp a second early. */
function notBeforeCreation(stamp: string): string {
  const isOlder = `variables.created.exists(c, ${stamp} < c - ${stampResolution})`;
  return `${isOlder} ? variables.created[0] : ${stamp}`;
}

/** An owner may have no time (after a forced apply of the same value). Then the recorded renew time is the only evidence. */
function recordedOnly(): string {
  return all(
    'variables.isJudged',
    `${before.entries}.exists(m, ${owns.renewTime('m')})`,
    `timestamp(${before.renewTime}) <= variables.now[0]`,
  );
}

/** For how long the promise is guarded. */
const guarded = `duration(string([int(${before.duration}), ${guardedMsMax / 1000}].min()) + 's')`;

/** Whether the write is certainly early. As in the core, the promise's maximum age must not exceed its duration minus the tolerance. */
const isEarly = all(
  'variables.isJudged',
  'size(variables.renewed) == 1',
  `variables.now[0] - variables.renewed[0] + ${stampResolution} <= ${guarded} - ${tolerance}`,
);

/** An upper bound on the whole seconds left. Valid only if `isEarly`. */
export const secondsLeft = `string((${guarded} - (variables.now[0] - variables.renewed[0])).getSeconds())`;

/**
 * Whether the lease is shortened by a client other than the one that renews it. The field manager's name is the only evidence. A holder
 * uses one name, and some holders release by shortening their lease. Bonny creates under one name and applies under another, but it applies
 * the whole record, so it owns the renew time as well.
 * SOURCE: https://github.com/coryodaniel/bonny/blob/master/lib/bonny/operator/leader_elector.ex
 */
const isByAnother = not(
  any(
    `${before.entries}.exists(o, ${all(
      owns.renewTime('o'),
      `${after.entries}.exists(m, ${all(owns.duration('m'), 'm.?manager == o.?manager')})`,
    )})`,
    `${after.entries}.exists(m, ${all(owns.duration('m'), owns.renewTime('m'), "m.?operation.orValue('') == 'Apply'")})`,
  ),
);

/**
 * Whether the switch is inactive: the guard Lease (the parameter) is live at `now`, a CEL timestamp, so the webhook is being called. A
 * renew time in the future dates from before a clock was set back, and does not count.
 */
function isInactiveAt(now: string): string {
  return all(
    params.isHeld,
    params.hasRenewTime,
    params.hasDuration,
    `timestamp(${params.renewTime}) <= ${now} + ${aheadMax}`,
    `${now} <= timestamp(${params.renewTime}) + duration(string(${params.duration}) + 's')`,
  );
}

/**
 * Whether the write takes over or shortens a lease while lockwarden may be down. As a match condition, it skips the rest of the policy
 * while the switch is inactive. The API server would convert both objects again for validations, messages and annotations.
 */
const mayBeEarly = any(
  all(isTakeover, not(isInactiveAtStampOf(owns.holder))),
  all(isShortening, not(isInactiveAtStampOf(owns.duration))),
);

/** `isInactiveAt` for the stamp of any owner of a field, in one pass over the entries. */
function isInactiveAtStampOf(ownsField: Owns): string {
  return `${after.entries}.exists(m, ${all(ownsField('m'), isStamped('m'), isInactiveAt('timestamp(m.time)'))})`;
}

/** The write removes the renew time or duration. That leaves no stamp to date the write, so it is refused at any time. */
const stripsTiming = all(keepsHolder, not(all(after.hasRenewTime, after.hasDuration)));

/**
 * managedFields is emptied although the record still has fields, or grows beyond any honest size. A release that removes all of its
 * writer's fields may leave it empty.
 */
const spoilsList = any(
  all(`size(${after.entries}) == 0`, any(after.isHeld, after.hasDuration, after.hasRenewTime)),
  all(`size(${after.entries}) > ${stampEntriesMax}`, `size(${after.entries}) > size(${before.entries})`),
);

/**
 * Whether the API server itself has added the entry `m`.
 * SOURCE: https://github.com/kubernetes/apimachinery/tree/master/pkg/util/managedfields/internal (capmanagers.go, skipnonapplied.go)
 */
const isByApiServer = "m.?manager.orValue('') in ['ancient-changes', 'before-first-apply']";

/** The entries that this write added or restamped. The API server does so for only one, the requester's. */
const touched = `${after.entries}.filter(m, ${all(
  not(isByApiServer),
  not(`${before.entries}.exists(o, ${all(sameManager, 'o.?time == m.?time')})`),
)})`;

/** The renew time stays, and entries are planted or forged beside the one that the API server wrote. */
const plants = all(
  renewTimeStays,
  not(
    any(
      all(isTakeover, `variables.touched.all(m, ${owns.holder('m')})`),
      all(not(isTakeover), 'size(variables.touched) <= 1'),
    ),
  ),
);

/**
 * An API server whose clock lags may move a stamp back slightly. To keep such steps from adding up, a stamp may not move back past the
 * recorded renew time minus the same tolerance. If the holder's clock is right, that is when it renewed.
 */
const backdatesFar = `variables.after.min() < variables.before.min() - (${tolerance} + ${stampResolution})`;
const backdatesInSteps = all(
  'variables.after.min() < variables.before.min()',
  `variables.after.min() < timestamp(${after.renewTime}) - (${tolerance} + ${stampResolution})`,
);

const wasOwner = `${before.entries}.exists(o, ${all(sameManager, owns.renewTime('o'))})`;
const keepsOwner = `${after.entries}.exists(m, ${all(owns.renewTime('m'), any(isByApiServer, wasOwner))})`;

/** The renew time is unchanged, but its stamp is removed, back-dated or moved to an entry that did not own it. */
const falsifies = all(
  'variables.isSmall',
  'size(variables.before) > 0',
  after.hasRenewTime,
  any(
    'size(variables.after) == 0',
    all(renewTimeStays, any(backdatesFar, backdatesInSteps, not(keepsOwner))),
  ),
);

/**
 * A backup tool restores entries: the lock was not renewed since its creation, and all new entries are older than the lock. The write
 * changes nothing else, or the API server would have stamped it. The promise still dates from the creation.
 */
const restores = all(
  `size(${after.entries}) <= ${restoredEntriesMax}`,
  'size(variables.before) > 0',
  'size(variables.after) > 0',
  `variables.created.exists(c, ${all(
    'variables.before.min() <= c',
    `${after.entries}.all(m, ${any(not(isStamped('m')), 'timestamp(m.time) < c')})`,
  )})`,
);

/** The API server writes it, and it is immutable. */
const creationTime = "oldObject.?metadata.?creationTimestamp.orValue('')";

/**
 * The only match condition, because the API server evaluates all of them before it uses any result. For a renewal it short-circuits after
 * the first terms. Coverage is not checked here: a match condition cannot use variables, and most writes stop here anyway.
 */
export const mayBeRefused = all(all(isUpdate, not(isPlainRenewal), isPromise), any(mayFalsify, mayBeEarly));

/**
 * The switch's variables, in dependency order.
 *
 * Validations use only variables, because Kubernetes type-checks validations against the schema. There, a MicroTime is a timestamp and
 * `fieldsV1` is an object without fields. At run time they are a string and a map.
 */
export const switchVariables = {
  isCovered,
  toleranceMs,
  isSmall: after.hasFewEntries,
  touched: `variables.isSmall ? ${touched} : []`,
  before: stampsOf(before.entries, owns.renewTime),
  after: `variables.isSmall ? ${stampsOf(after.entries, owns.renewTime)} : []`,
  created: `(${isStamp(creationTime)}) ? [timestamp(${creationTime})] : []`,
  restores,
  strips: stripsTiming,
  spoilsList,
  plants: all(plants, not('variables.restores')),
  falsifies: all(falsifies, not('variables.restores')),
  touchesEvidence: all(mayFalsify, enforces('stamps')),
  ...timeVariables,
  jumpsAhead: any(
    all('variables.takes', 'variables.isCovered'),
    all('variables.shortens', isByAnother, enforces('shortening')),
  ),
  isAsleep: all('variables.isJudged', isInactiveAt('variables.now[0]')),
  isRefused: all('variables.jumpsAhead', not('variables.isAsleep'), isEarly),
};
