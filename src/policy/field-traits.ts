/** What each field of a policy means for floors, for `lint` and for the stand-in. A new field does not compile without its row. */
import type { ViolationReason } from '../core/reasons.ts';
import type { SingleValuedPolicyField } from './policy.ts';

interface FieldTraits {
  /** The rules that reject only what the field asks for. The policy that sets the field is responsible for them. */
  readonly configures: readonly ViolationReason[];
  /** A rule reads the value. So under a floor, a write must satisfy the cluster's value as well as the team's. */
  readonly isChecked: boolean;
  /** The field has several parts and is replaced as a whole, so `lint` names the inherited parts that a policy drops. */
  readonly hasParts: boolean;
  /** The field can reject a candidate however long it waits, and so leave a lock without a leader. */
  readonly locksOut: boolean;
  /** The field can let a takeover pass that the stand-in would otherwise reject. */
  readonly relaxes: boolean;
}

const fieldTraits = {
  profile: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: true },
  enforcement: { configures: [], isChecked: false, hasParts: false, locksOut: false, relaxes: true },
  tolerance: { configures: [], isChecked: true, hasParts: false, locksOut: false, relaxes: true },
  // A floor replaces the team's exemptions or allows them, so there is nothing to check twice.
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
} as const satisfies Record<SingleValuedPolicyField, FieldTraits>;

type Trait = Exclude<keyof FieldTraits, 'configures'>;

/** The policy fields that have a trait. Code that must handle each of them is keyed by this type. */
export type FieldWithTrait<T extends Trait> = {
  [F in SingleValuedPolicyField]: (typeof fieldTraits)[F][T] extends true ? F : never;
}[SingleValuedPolicyField];

const singleFields = Object.keys(fieldTraits) as readonly SingleValuedPolicyField[];

export function fieldsWithTrait<T extends Trait>(trait: T): readonly FieldWithTrait<T>[] {
  return singleFields.filter((field): field is FieldWithTrait<T> => fieldTraits[field][trait]);
}

export function rulesConfiguredByField(field: SingleValuedPolicyField): readonly ViolationReason[] {
  return fieldTraits[field].configures;
}

/** For each rule that needs configuration, the policy field without which it rejects nothing. */
export const configuringFieldByRule: ReadonlyMap<ViolationReason, SingleValuedPolicyField> = new Map(
  singleFields.flatMap((field) => rulesConfiguredByField(field).map((reason) => [reason, field] as const)),
);
