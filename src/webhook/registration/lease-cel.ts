/**
 * CEL fragments that read the fields of a Lease and the timestamps in its managedFields, in such a way that no expression fails, whatever
 * the object contains. `&&` short-circuits, so sizes and types are checked before any operation that could fail.
 */
import { managedFieldsEntriesMax } from '../../core/lock.ts';
import type { ElectionRecordFields } from '../../core/locks/fields.ts';
import { all } from './cel.ts';

/** An RE2 pattern for the years 1900 to 2199, the only ones in which timestamps are parsed. CEL durations cannot exceed 292 years. */
const parsedYears = '(19|2[01])[0-9]{2}';

/**
 * A CEL test of whether a value is a MicroTime string, as in a Lease's spec. The type is checked too, because a zero MicroTime is stored as
 * null.
 */
export function isMicroTimeCel(value: string, years = parsedYears): string {
  return isTime(value, years, '01-02T03:04:05.000000');
}

/** A CEL test of whether a value is a timestamp in whole seconds, as the API server writes it into an object's metadata. */
export function isWholeSecondTimeCel(value: string, years = parsedYears): string {
  return isTime(value, years, '01-02T03:04:05');
}

/** A CEL test for a timestamp string like `example`. Between the year and the `Z`, only the length is checked. */
function isTime(value: string, years: string, example: string): string {
  return all(`type(${value}) == string`, `${value}.matches('^${years}-.{${example.length}}Z$')`);
}

export function hasManagedFieldsTimeCel(entry: string, years?: string): string {
  return isWholeSecondTimeCel(`${entry}.?time.orValue('')`, years);
}

function fieldsOf(variable: string) {
  const entries = `${variable}.?metadata.?managedFields.orValue([])`;
  const holder = `${variable}.?spec.?holderIdentity.orValue('')`;
  const duration = `${variable}.?spec.?leaseDurationSeconds.orValue(0)`;
  const renewTime = `${variable}.?spec.?renewTime.orValue('')`;
  return {
    entries,
    holder,
    duration,
    renewTime,
    /**
     * Whether managedFields is short enough to be examined. The limit also bounds the CEL cost of comparing each old entry with each new
     * one.
     */
    hasFewEntries: `size(${entries}) <= ${managedFieldsEntriesMax}`,
    isHeld: all(`type(${holder}) == string`, `${holder} != ''`),
    hasDuration: all(`type(${duration}) == int`, `${duration} > 0`),
    hasRenewTime: isMicroTimeCel(renewTime),
  };
}

/** CEL expressions for a Lease's fields: before the write, after it, and as the parameter of an admission policy. */
export const oldLeaseCel = fieldsOf('oldObject');
export const newLeaseCel = fieldsOf('object');
export const paramLeaseCel = fieldsOf('params');

/** A CEL test of whether a write leaves a field of a Lease's spec unchanged. A field that stays absent is unchanged. */
export function keepsSpecFieldCel(field: keyof ElectionRecordFields): string {
  return `object.?spec.?${field} == oldObject.?spec.?${field}`;
}

/** Builds a CEL test of whether the managedFields entry in the variable `entry` owns a field. */
export type FieldOwnershipCelBuilder = (entry: string) => string;

function ownership(field: keyof ElectionRecordFields): FieldOwnershipCelBuilder {
  return (entry) => `'f:${field}' in ${entry}.?fieldsV1[?'f:spec'].orValue({})`;
}

export const managedFieldsEntryOwnsCel = {
  holder: ownership('holderIdentity'),
  duration: ownership('leaseDurationSeconds'),
  renewTime: ownership('renewTime'),
};

/** A CEL test of whether the old managedFields entry `o` and the new entry `m` belong to the same field manager. */
export const isSameFieldManagerCel = all(
  ...['manager', 'operation', 'subresource', 'apiVersion'].map((key) => `o.?${key} == m.?${key}`),
);

/**
 * A CEL expression for a holder's name that is safe to put into a rejection message. CEL cannot escape single characters, so a name that is
 * not all printable ASCII is replaced by a fixed text.
 */
export function printableNameCel(name: string): string {
  return `(${name}.matches('^[ -~]*$') ? ${name} : 'a name with special characters')`;
}
