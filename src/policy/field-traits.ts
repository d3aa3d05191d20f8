/** The properties of each policy field that floors, lint and the stand-in depend on. A new field does not compile without a row. */
import type { ViolationReason } from '../core/reasons.ts';
import type { SingleValuedField } from './policy.ts';

interface FieldTraits {
  /** The rules that exist only to enforce the field. Their rejections are attributed to the policy that sets it. */
  readonly configures: readonly ViolationReason[];
  /** Writes are checked against its value. Under a floor, they must satisfy both the ClusterLockPolicies' and the LockPolicy's. */
  readonly isChecked: boolean;
  /** It has subfields but replaces the inherited value as a whole, so lint warns of dropped subfields. */
  readonly hasParts: boolean;
  /** It can reject a candidate even after the lease has expired, and so leave a lock without a leader. */
  readonly locksOut: boolean;
  /** It can allow a takeover that the stand-in would otherwise reject. */
  readonly relaxes: boolean;
}

const fieldTraits = {
  profile: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: true },
  enforcement: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: true },
  tolerance: { configures: [], isChecked: true, hasParts: false, locksOut: false, relaxes: true },
  // A floor either allows a LockPolicy's exemptions or replaces them, so a write is never checked against both.
  exempt: { configures: [], isChecked: false, hasParts: true, locksOut: false, relaxes: true },
  leaseDuration: {
    configures: ['LeaseDurationOutOfBounds'],
    isChecked: true,
    hasParts: true,
    locksOut: true,
    relaxes: false,
  },
  candidates: {
    configures: ['CandidateNotAllowed', 'HolderMismatch'],
    isChecked: true,
    hasParts: true,
    locksOut: true,
    relaxes: false,
  },
  deletion: {
    configures: ['LiveLockDeleted'],
    isChecked: true,
    hasParts: false,
    locksOut: false,
    relaxes: false,
  },
  message: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: false },
  inspectRenewals: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: false },
  failurePolicy: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: false },
  deadHolder: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: false },
} as const satisfies Record<SingleValuedField, FieldTraits>;

type Trait = Exclude<keyof FieldTraits, 'configures'>;

/** A record keyed by this type does not compile unless it handles all such fields. */
export type PolicyFieldWithTrait<T extends Trait> = {
  [F in SingleValuedField]: (typeof fieldTraits)[F][T] extends true ? F : never;
}[SingleValuedField];

const singleFields = Object.keys(fieldTraits) as readonly SingleValuedField[];

export function policyFieldsWithTrait<T extends Trait>(trait: T): readonly PolicyFieldWithTrait<T>[] {
  return singleFields.filter((field): field is PolicyFieldWithTrait<T> => fieldTraits[field][trait]);
}

export function rulesConfiguredByField(field: SingleValuedField): readonly ViolationReason[] {
  return fieldTraits[field].configures;
}

/** Maps each rule that rejects nothing by default to the policy field that activates it. */
export const configuringFieldByRule: ReadonlyMap<ViolationReason, SingleValuedField> = new Map(
  singleFields.flatMap((field) => rulesConfiguredByField(field).map((reason) => [reason, field] as const)),
);
