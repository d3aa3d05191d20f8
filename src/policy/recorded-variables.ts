/** Tells which CEL expressions of a policy can be evaluated later on the log record of a write, as `review --may-enforce` does. */
import type { CompiledPolicyCondition } from '../core/settings.ts';

/** The CEL variables that every record shows. */
export const alwaysRecorded: readonly string[] = [
  'lock',
  'lock.kind',
  'lock.namespace',
  'lock.name',
  'before.held',
  'before.holder',
  'after.held',
  'after.holder',
  'requester.username',
  'requester.serviceAccount',
  'requester.pod',
];

/** The CEL variables that some records show. */
export const sometimesRecorded = [
  'operation',
  'transition',
  'after.leaseDurationSeconds',
  'requester.groups',
] as const;

const recorded = new Set([...alwaysRecorded, ...sometimesRecorded]);

/** Whether `after` has a new expression that no record can be checked against. */
export function addsUnrecordedExpression(
  before: readonly CompiledPolicyCondition[],
  after: readonly CompiledPolicyCondition[],
): boolean {
  const known = before.filter(readsUnrecorded).map(({ name }) => name);
  return after.some((each) => readsUnrecorded(each) && !known.includes(each.name));
}

function readsUnrecorded({ reads }: CompiledPolicyCondition): boolean {
  return reads?.every((each) => recorded.has(each)) !== true;
}
