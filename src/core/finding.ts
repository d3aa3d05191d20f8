/** The types of an admission rule and its result. A rule looks at one write to a lock, and reports at most one violation. */
import type { RuleContext } from './context.ts';
import type { SpecClauseId } from './decision.ts';
import type { Enforcement, ViolationReason } from './reasons.ts';

/** A rule's objection to a write, before the policy is applied. `atMost` limits the action, such as to `Warn` for weak evidence. */
export interface RuleFinding {
  readonly clause: SpecClauseId;
  readonly reason: ViolationReason;
  /** Replaces the rule's standard description in the violation message, if that description would be wrong for this write. */
  readonly summary?: string;
  /** Details about this write that the violation message adds in parentheses, as a lower-case phrase. May be empty. */
  readonly detail: string;
  readonly atMost?: Enforcement;
  /** The policy to name in the violation message, if the violated rule alone does not determine the policy. */
  readonly policy?: string | undefined;
}

export type Rule = (context: RuleContext) => RuleFinding | null;
