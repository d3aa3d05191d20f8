/** Converts between the values of a policy's fields and the core's `Settings`, and lists from fields.ts what they require of candidates. */
import { reasonNeeds, type RequirementReason, type ViolationReason } from '../core/reasons.ts';
import { builtInDefaults, floorAndOwnSettings, type Settings } from '../core/settings.ts';
import {
  defaultDeadHolder,
  fieldNames,
  fields,
  settingNames,
  type DescribedReason,
  type FieldName,
  type FieldValues,
  type SettingField,
} from './fields.ts';

type FieldSettings = Pick<Settings, (typeof settingNames)[SettingField]>;

export const settingFields = Object.keys(settingNames) as readonly SettingField[];

type WithSettings = { readonly settings: Settings; readonly renewals?: string } & Partial<FieldValues>;

/** Reads the value of each field from an effective policy, or from its settings alone. */
export function fieldValuesOf(of: WithSettings): FieldValues {
  const { settings, renewals, failurePolicy = 'Ignore', deadHolder = defaultDeadHolder } = of;
  const values = Object.fromEntries(settingFields.map((field) => [field, settings[settingNames[field]]]));
  const inspectRenewals = renewals === 'inspect';
  return { ...(values as Pick<FieldValues, SettingField>), inspectRenewals, failurePolicy, deadHolder };
}

/** Builds the core's settings from the values of all fields that rules read, or only of `some`. */
export function settingsFrom(
  valueOf: <F extends SettingField>(field: F) => FieldValues[F],
  some = settingFields,
): FieldSettings {
  return Object.fromEntries(some.map((field) => [settingNames[field], valueOf(field)])) as FieldSettings;
}

export function showField<F extends FieldName>(field: F, value: FieldValues[F]): string {
  return fields[field].show(value);
}

/** Names what `after` may reject, although no record made under `before` could show it. */
export function checksAddedBy(before: WithSettings, after: WithSettings): readonly string[] {
  return fieldNames.flatMap((field) => checksAddedByField(field, before, after));
}

function checksAddedByField(field: FieldName, before: WithSettings, after: WithSettings): readonly string[] {
  const earlier = rejectingValuesOf(field, before);
  return rejectingValuesOf(field, after).flatMap((value) => {
    const added = earlier.map((each) => addedBetween(field, each, value));
    // The value adds a check only if it does so compared with each of the earlier values.
    return added.includes(null) ? [] : (added[0] ?? []);
  });
}

function addedBetween<F extends FieldName>(
  field: F,
  before: FieldValues[F],
  after: FieldValues[F],
): string | null {
  return fields[field].addsChecks(before, after);
}

/** The values of a field that may reject a write. A floor that rejects replaces the lock's value, but a requirement can hold beside it. */
function rejectingValuesOf<F extends FieldName>(field: F, of: WithSettings): readonly FieldValues[F][] {
  const layers = fields[field].requires === null ? [of.settings] : floorAndOwnSettings(of.settings);
  return layers.map((settings) => fieldValuesOf({ ...of, settings })[field]);
}

/** The rules by which fields can lock a candidate out. `satisfies` fails if a rule needs a requirement that no field describes. */
export const requirements = settingFields.flatMap((field) =>
  Object.entries(fields[field].requires?.rules ?? {}).map(([reason, { part, asks }]) => ({
    reason: reason as RequirementReason satisfies DescribedReason as DescribedReason,
    field,
    path: part === undefined ? field : `${field}.${part}`,
    asks: asks as (value: FieldValues[SettingField]) => readonly string[],
  })),
);

type Requirement = (typeof requirements)[number];

/** The requirements whose rules exist only for them. The rules of the others also apply, more mildly, without their fields. */
export const dedicatedRequirements = requirements.filter(
  ({ reason }) => reasonNeeds[reason] === 'requirement',
);

/** Whether a rule's rejections are due to its field, given these values. */
export function belongsToField(
  requirement: Requirement,
  values: { readonly [F in SettingField]?: FieldValues[F] | undefined },
): boolean {
  const value = values[requirement.field];
  return (
    dedicatedRequirements.includes(requirement) || (value !== undefined && requirement.asks(value).length > 0)
  );
}

/** The rules for which the settings ask something of candidates, however they are enforced. */
export function askedReasonsOf(settings: Settings): readonly ViolationReason[] {
  const values = fieldValuesOf({ settings });
  return requirements.filter(({ field, asks }) => asks(values[field]).length > 0).map(({ reason }) => reason);
}

/** What a candidate must meet, or be rejected, even after the lease has expired. */
export function requirementsOf(settings: Settings): readonly string[] {
  const values = fieldValuesOf({ settings });
  return requirements.flatMap(({ reason, field, asks }) =>
    settings.enforcement[reason] === 'Deny' ? asks(values[field]) : [],
  );
}

/** Settings that turn off the dedicated requirements, for a question about an unknown candidate. */
export const noRequirements: Partial<FieldSettings> = settingsFrom(
  (field) => fieldValuesOf({ settings: builtInDefaults })[field],
  dedicatedRequirements.map(({ field }) => field),
);

/** Keeps only the requirements that can be checked without knowing who writes. */
export function withoutRequester(settings: Settings): Settings {
  const values = fieldValuesOf({ settings });
  const known = settingsFrom((field) => fields[field].requires?.ofAnybody(values[field]) ?? values[field]);
  return { ...settings, ...known };
}
