/**
 * Parts of CEL expressions about Leases: fields and stamps, read in such a way that no expression fails, whatever the object is.
 * `&&` short-circuits, so sizes and types are checked before any operation that could fail.
 */
import { managedFieldsEntriesMax } from '../../core/lock.ts';
import type { ElectionRecordFields } from '../../core/locks/fields.ts';
import { all } from './cel.ts';

/** An RE2 pattern for the years that are safe to parse. CEL durations cannot exceed 292 years. */
const parsedYears = '(19|2[01])[0-9]{2}';

/** Whether a value is a time as in a Lease's spec. The type is checked too, because a zero MicroTime is stored as null. */
export function isMicroTimeCel(value: string, years = parsedYears): string {
  return isTime(value, years, '01-02T03:04:05.000000');
}

/** Whether a value is a time in whole seconds, as the API server writes it into metadata. */
export function isWholeSecondTimeCel(value: string, years = parsedYears): string {
  return isTime(value, years, '01-02T03:04:05');
}

/** Whether a value is a time in the form of `example`. Between the year and the `Z`, only the length is checked. */
function isTime(value: string, years: string, example: string): string {
  return all(`type(${value}) == string`, `${value}.matches('^${years}-.{${example.length}}Z$')`);
}

/** Whether an entry of managedFields has a time. */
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
    /** This limit on managedFields also bounds the cost of comparing old and new entries in pairs. */
    hasFewEntries: `size(${entries}) <= ${managedFieldsEntriesMax}`,
    isHeld: all(`type(${holder}) == string`, `${holder} != ''`),
    hasDuration: all(`type(${duration}) == int`, `${duration} > 0`),
    hasRenewTime: isMicroTimeCel(renewTime),
  };
}

/** Expressions for the object before and after a write, and for the parameter of an admission policy. */
export const oldLeaseCel = fieldsOf('oldObject');
export const newLeaseCel = fieldsOf('object');
export const paramLeaseCel = fieldsOf('params');

/** Whether a write leaves a field of a Lease's spec unchanged. A field that stays absent is unchanged. */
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

/** Whether the old entry `o` and the new entry `m` belong to the same manager. */
export const isSameFieldManagerCel = all(
  ...['manager', 'operation', 'subresource', 'apiVersion'].map((key) => `o.?${key} == m.?${key}`),
);

/** A holder's name, safe for a message. CEL cannot escape single characters, so the rare name beyond printable ASCII is replaced. */
export function printableNameCel(name: string): string {
  return `(${name}.matches('^[ -~]*$') ? ${name} : 'a name with special characters')`;
}
