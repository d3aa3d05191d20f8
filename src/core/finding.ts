/**
 * A rule looks at one context and reports at most one finding.
 */
import type { RuleContext } from './context.ts';
import type { SpecClauseId } from './decision.ts';
import type { Enforcement, ViolationReason } from './reasons.ts';

/** A rule's objection to a write. `atMost` caps the enforcement, for example if the evidence is too weak for a rejection. */
export interface RuleFinding {
  readonly clause: SpecClauseId;
  readonly reason: ViolationReason;
  /** Replaces the reason's own text, if that would be wrong for this write. */
  readonly summary?: string;
  /** Details to add to the reason, as a lower-case phrase. May be empty. */
  readonly detail: string;
  readonly atMost?: Enforcement;
  /** The responsible policy, if the reason alone does not determine it. */
  readonly policy?: string | undefined;
}

export type Rule = (context: RuleContext) => RuleFinding | null;
