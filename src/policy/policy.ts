/** Parses a policy: validates it, converts durations to milliseconds, and compiles expressions and patterns. */
import type { z } from 'zod';
import type { Enforcement, ViolationReason } from '../core/reasons.ts';
import type { AllowedCandidates, CompiledPolicyCondition, Settings } from '../core/settings.ts';
import {
  clusterPolicyDefinition,
  lockPolicyDefinition,
  type ClusterLockPolicySpec,
  type deadHolderActions,
} from './api.ts';
import { parseDurationMs } from './duration.ts';
import { compileExpression } from './expression.ts';
import { describePolicy, type PolicyRef } from './policy-ref.ts';
import { PolicyLockMatcher } from './scope.ts';

/** `container` runs the election; if null, all containers must have ended. */
export interface DeadHolderSettings {
  readonly action: (typeof deadHolderActions)[number];
  readonly container: string | null;
}

export const defaultDeadHolder: DeadHolderSettings = { action: 'Wait', container: null };

/** The fields that a more specific policy can override, by the names that messages show. Durations are in milliseconds. */
export interface PolicyValues extends Record<`rules[${ViolationReason}]`, Enforcement> {
  profile: 'Compatible' | 'Strict';
  enforcement: Enforcement;
  tolerance: number;
  leaseDuration: Settings['leaseDurationMs'];
  candidates: AllowedCandidates;
  deletion: Settings['deletion'];
  exempt: Settings['exempt'];
  message: string;
  inspectRenewals: boolean;
  failurePolicy: 'Ignore' | 'Fail';
  deadHolder: DeadHolderSettings;
}

/** A table keyed by this type does not compile if it omits a field. */
export type SingleValuedField = Exclude<
  keyof ClusterLockPolicySpec,
  'match' | 'floor' | 'rules' | 'conditions'
>;

/** Unset fields are inherited from less specific policies. */
export type PolicyLayer = { [Field in keyof PolicyValues]?: PolicyValues[Field] | undefined };

export interface UnvalidatedPolicy {
  readonly ref: PolicyRef;
  readonly generation: number;
  readonly spec: unknown;
  /** In RFC 3339. If a namespace has too many policies, only the oldest are in force. */
  readonly createdAt?: string;
  /** From `status.lastValid`. It stays in force if the current `spec` is invalid. */
  readonly lastValid?: { readonly generation: number; readonly spec: unknown };
}

export interface Policy extends UnvalidatedPolicy {
  readonly spec: ClusterLockPolicySpec;
  readonly scope: PolicyLockMatcher;
  readonly layer: Readonly<PolicyLayer>;
  readonly conditions: readonly CompiledPolicyCondition[];
}

interface PolicyCondition extends CompiledPolicyCondition {
  readonly readsRequester: boolean;
}

export function dependsOnRequester(condition: CompiledPolicyCondition): boolean {
  return (condition as Partial<PolicyCondition>).readsRequester ?? true;
}

/** `field` is like `spec.conditions[0].expression`, and `why` is in lower case. */
export interface PolicyValidationError {
  readonly path: readonly PropertyKey[];
  readonly field: string;
  readonly why: string;
  /** A string does not match its field's regular expression, which `why` then quotes. */
  readonly isMisformed?: true;
}

type ParsedPolicy =
  | { readonly ok: true; readonly policy: Policy }
  | {
      readonly ok: false;
      readonly ref: PolicyRef;
      readonly generation: number;
      readonly faults: readonly PolicyValidationError[];
    };

/** LIMIT: a longer tolerance would leave the shortest common leases almost unprotected. */
export const toleranceMsMax = 10_000;
/** LIMIT: many errors usually have one cause, and the first few show it. */
const faultsMax = 10;

/** Never throws: any input gives a policy or at least one error. */
export function parsePolicy({ ref, generation, spec: input }: UnvalidatedPolicy): ParsedPolicy {
  const schema: z.ZodType<ClusterLockPolicySpec> =
    ref.kind === 'LockPolicy' ? lockPolicyDefinition.spec : clusterPolicyDefinition.spec;
  const { data: spec = {}, error } = schema.safeParse(input ?? {});
  const faults = (error?.issues ?? []).map(({ path, message, code }): PolicyValidationError => ({
    ...faultAt(path, message),
    ...(code === 'invalid_format' && { isMisformed: true }),
  }));
  const layer = layerOf(spec, ref, faults);
  const conditions = (spec.conditions ?? []).map((condition, index) =>
    conditionOf(condition, ['conditions', index, 'expression'], ref, faults),
  );
  if (faults.length > 0) return { ok: false, ref, generation, faults: faults.slice(0, faultsMax) };
  return {
    ok: true,
    policy: { ref, generation, spec, layer, conditions, scope: new PolicyLockMatcher(ref, spec) },
  };
}

/** `['spec', 'rules', 0]` gives `spec.rules[0]`. */
export function formatFieldPath(path: readonly PropertyKey[]): string {
  const steps = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${String(step)}`));
  return steps.join('').replace(/^\./, '');
}

function faultAt(pathInSpec: readonly PropertyKey[], why: string): PolicyValidationError {
  const path = ['spec', ...pathInSpec];
  return { path, field: formatFieldPath(path), why };
}

function layerOf(
  spec: ClusterLockPolicySpec,
  ref: PolicyRef,
  faults: PolicyValidationError[],
): { [Field in SingleValuedField]: PolicyValues[Field] | undefined } {
  const { rules = [], leaseDuration, candidates, exempt, deadHolder } = spec;
  const tolerance = parseDurationMs(spec.tolerance ?? '');
  if (tolerance !== null && tolerance > toleranceMsMax)
    faults.push(faultAt(['tolerance'], `at most ${toleranceMsMax / 1_000}s`));

  const min = parseDurationMs(leaseDuration?.min ?? '');
  const max = parseDurationMs(leaseDuration?.max ?? '');
  if (min !== null && max !== null && min > max)
    faults.push(faultAt(['leaseDuration'], 'min must not be longer than max'));

  return {
    profile: spec.profile,
    enforcement: spec.enforcement,
    ...Object.fromEntries(rules.map(({ reason, enforcement }) => [`rules[${reason}]`, enforcement])),
    tolerance: tolerance ?? undefined,
    leaseDuration: leaseDuration && { min, max },
    candidates: candidates && candidatesOf(candidates, ref, faults),
    deletion: spec.deletion,
    exempt: exempt && { usernames: exempt.users ?? [], groups: exempt.groups ?? [] },
    message: spec.message && oneLine(spec.message),
    inspectRenewals: spec.inspectRenewals,
    failurePolicy: spec.failurePolicy,
    deadHolder: deadHolder && {
      action: deadHolder.action ?? 'Wait',
      container: deadHolder.container ?? null,
    },
  };
}

function candidatesOf(
  { serviceAccounts, holder = 'Any', holderExpression }: NonNullable<ClusterLockPolicySpec['candidates']>,
  ref: PolicyRef,
  faults: PolicyValidationError[],
): AllowedCandidates {
  const usernames = serviceAccounts?.map((account, index) => {
    const [name = '', namespace = ref.namespace] = account.split('/').toReversed();
    const path = ['candidates', 'serviceAccounts', index];
    if (namespace === '') faults.push(faultAt(path, 'a ClusterLockPolicy needs `namespace/name`'));
    return `system:serviceaccount:${namespace}:${name}`;
  });
  const name = 'holderExpression';
  const holderCondition =
    holderExpression === undefined
      ? null
      : conditionOf({ name, expression: holderExpression }, ['candidates', name], ref, faults);
  return { usernames: usernames ?? null, holder, holderCondition };
}

function conditionOf(
  { name, expression, message }: NonNullable<ClusterLockPolicySpec['conditions']>[number],
  path: readonly PropertyKey[],
  ref: PolicyRef,
  faults: PolicyValidationError[],
): PolicyCondition {
  const compiled = compileExpression(expression);
  if (!compiled.ok) faults.push(faultAt(path, compiled.why));
  return {
    name: `${describePolicy(ref)}: ${name}`,
    message: oneLine(message ?? expression),
    holds: compiled.ok ? compiled.holds : () => null,
    policy: describePolicy(ref),
    readsRequester: /\brequester\b/.test(expression),
  };
}

/** A policy's text becomes part of sentences in terminals and logs, and YAML's `>` and `|` end it with a line break. */
function oneLine(text: string): string {
  return text.replaceAll(/[\s\p{C}]+/gu, ' ').trim();
}
