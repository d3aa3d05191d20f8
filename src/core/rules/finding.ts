/** A rule looks at one write to a lock, and has at most one finding. */
import type { RuleContext } from './context.ts';
import type { SpecClauseId } from '../clauses.ts';
import type { Enforcement, ViolationReason } from '../reasons.ts';

/** A rule's objection to a write, before the policy is applied. `atMost` limits the action, such as to `Warn` for weak evidence. */
export interface RuleFinding {
  readonly clause: SpecClauseId;
  readonly reason: ViolationReason;
  /** Replaces the rule's standard description, if that would be wrong for this write. */
  readonly summary?: string;
  /** A lower-case phrase that the message adds in parentheses. May be empty. */
  readonly detail: string;
  readonly atMost?: Enforcement;
  /** The user who had deleted or emptied the lock, if the finding is about that and the user is known. */
  readonly freedBy?: string;
  /** The policy to name, if the rule alone does not determine it. */
  readonly policy?: string | undefined;
}

export type Rule = (context: RuleContext) => RuleFinding | null;
