/** Aggregates the rule violations in one lock's past writes: how often each rule was broken, by whom, and the first message. */
import type { SpecClauseId } from '../../core/clauses.ts';
import type { Decision } from '../../core/decision.ts';
import { isTimed } from '../../core/time/expiry.ts';
import { enforcementSeverity, type Enforcement, type ViolationReason } from '../../core/reasons.ts';
import { isSecondPodViolation } from '../../symptoms/shared-identity.ts';

export interface RuleViolations {
  readonly enforcement: Enforcement;
  readonly rule: SpecClauseId;
  readonly reason: ViolationReason;
  readonly count: number;
  /** The message of the first write. */
  readonly message: string;
  /** The writers, the most frequent first: user and pod, or the field manager if a watch showed the writes. */
  readonly by: readonly string[];
  /** The writers' users. Null for a watch, which shows no users, or if there are too many. */
  readonly users: readonly string[] | null;
  /** The time of the first write, in RFC 3339. */
  readonly firstAt: string;
  readonly lastAt: string;
  /** The writes that would have been rejected only if the holder's pod still ran, which nobody can tell afterwards. */
  readonly onlyIfPodRan: number;
  /** How long before the expiry the most premature takeover came. Null for other rules. */
  readonly earlyMs: number | null;
}

/** LIMIT: the report has room for this many clients per rule. Once lockwarden is installed, its log shows the others. */
const writersMax = 5;

export class ViolationCounts {
  /** The writes that could not be checked, because the one before was missed, or they came out of order. */
  unjudged = 0;
  /**
   * The writes that would have been rejected. Those of a second pod with the holder's identity do not count, because a policy has asked for
   * their rejection.
   */
  denied = 0;
  deniedByDefaults = 0;
  deniedByStrict = 0;
  /** The sampled renewals, and those of them that the API server would send to the webhook. */
  readonly calls = { renewals: 0, asked: 0 };
  readonly #offences = new Map<string, Omit<RuleViolations, 'by'> & { readonly by: Map<string, number> }>();

  /** The violations by rule: the most severe enforcement first, then the most frequent rule. */
  get offences(): readonly RuleViolations[] {
    return [...this.#offences.values()]
      .map((each) => ({ ...each, by: [...each.by].sort(([, a], [, b]) => b - a).map(([who]) => who) }))
      .sort(
        (a, b) =>
          enforcementSeverity[b.enforcement] - enforcementSeverity[a.enforcement] || b.count - a.count,
      );
  }

  /** Counts the violations of one write. A decision has a `question` if it depends on the holder's pod, which it assumes was running. */
  add(
    { outcome, violations, expiry, question }: Decision,
    writer: string,
    at: string,
    user: string | null,
  ): void {
    const ofSecondPod = violations.find(({ clause: rule, reason }) => isSecondPodViolation({ rule, reason }));
    if (outcome === 'Deny' && ofSecondPod === undefined) this.denied += 1;
    for (const { enforcement, clause: rule, reason, message } of ofSecondPod ? [ofSecondPod] : violations) {
      const key = `${enforcement} ${rule} ${reason}`;
      const known = this.#offences.get(key);
      const by = known?.by ?? new Map<string, number>();
      if (by.has(writer) || by.size < writersMax) by.set(writer, (by.get(writer) ?? 0) + 1);
      const isConditional = outcome === 'Deny' && enforcement === 'Deny' && question !== null;
      // This uses the lease's lowest possible age, so that a suggested `tolerance` covers the worst case.
      const earlyMs =
        reason === 'PrematureTakeover' && isTimed(expiry) ? expiry.leaseDurationMs - expiry.ageMs.min : null;
      this.#offences.set(key, {
        enforcement,
        rule,
        reason,
        by,
        users: withUser(known === undefined ? [] : known.users, user),
        lastAt: at,
        message: known?.message ?? message,
        count: (known?.count ?? 0) + 1,
        firstAt: known?.firstAt ?? at,
        onlyIfPodRan: (known?.onlyIfPodRan ?? 0) + (isConditional ? 1 : 0),
        earlyMs: known?.earlyMs == null ? earlyMs : Math.max(known.earlyMs, earlyMs ?? 0),
      });
    }
  }
}

function withUser(users: RuleViolations['users'], user: string | null): RuleViolations['users'] {
  if (users === null || user === null) return null;
  if (users.includes(user)) return users;
  return users.length < writersMax ? [...users, user] : null;
}

export function countWarnings(offences: readonly RuleViolations[]): number {
  return offences.reduce((sum, { enforcement, count }) => sum + (enforcement === 'Warn' ? count : 0), 0);
}
