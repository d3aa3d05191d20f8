/**
 * Aggregates the rule violations in the past writes to one lock: for each rule, how often it was broken, by whom, and the first error
 * message.
 */
import type { SpecClauseId, Decision } from '../../core/decision.ts';
import { isLeaseWithDurationAndTime } from '../../core/expiry.ts';
import { enforcementSeverity, type Enforcement, type ViolationReason } from '../../core/reasons.ts';
import { isSecondPodWithIdentityViolation } from '../../reports/records/shared-identity.ts';

export interface RuleViolations {
  readonly enforcement: Enforcement;
  readonly rule: SpecClauseId;
  readonly reason: ViolationReason;
  readonly count: number;
  /** The error message for the first write that broke this rule. */
  readonly message: string;
  /**
   * The clients that broke this rule, the most frequent first. Each is named by user and pod, or by field manager if the writes come from a
   * watch, which shows no users.
   */
  readonly by: readonly string[];
  /**
   * The user names of all clients that broke this rule. Null if the writes come from a watch, which shows no users, or if there are too
   * many.
   */
  readonly users: readonly string[] | null;
  /** The times of the first and the last write that broke this rule, in RFC 3339. */
  readonly firstAt: string;
  readonly lastAt: string;
  /**
   * How many of the writes that broke this rule would have been rejected only if the holder's pod was still running, which cannot be
   * checked afterwards.
   */
  readonly onlyIfPodRan: number;
  /**
   * How many milliseconds before the lease's expiry the earliest of the premature takeovers came. Null for other rules than
   * `PrematureTakeover`.
   */
  readonly earlyMs: number | null;
}

/**
 * LIMIT: at most this many clients are listed for each violated rule, because the report has no room for more. Once lockwarden is
 * installed, its log shows the other clients.
 */
const writersMax = 5;

export class ViolationCounts {
  /**
   * The number of writes to the lock that could not be checked, because the watch or the audit log missed the write before them, or showed
   * them out of order.
   */
  unjudged = 0;
  /**
   * The number of writes to the lock that would be rejected. Writes of a second pod with the holder's identity are not counted, because a
   * policy has explicitly asked to reject those.
   */
  denied = 0;
  deniedByDefaults = 0;
  deniedByStrict = 0;
  /**
   * How often the lock's renewals would call the webhook: `renewals` is the number of sampled renewals, and `asked` is how many of them the
   * API server would send to lockwarden.
   */
  readonly calls = { renewals: 0, asked: 0 };
  readonly #offences = new Map<string, Omit<RuleViolations, 'by'> & { readonly by: Map<string, number> }>();

  /** The lock's violations, grouped by rule: the most severe enforcement level first, then the most frequent rule. */
  get offences(): readonly RuleViolations[] {
    return [...this.#offences.values()]
      .map((each) => ({ ...each, by: [...each.by].sort(([, a], [, b]) => b - a).map(([who]) => who) }))
      .sort(
        (a, b) =>
          enforcementSeverity[b.enforcement] - enforcementSeverity[a.enforcement] || b.count - a.count,
      );
  }

  /**
   * Counts the rule violations in the decision about one write. If the decision has a `question`, it was made on the assumption that the
   * holder's pod was still running.
   */
  add(
    { outcome, violations, expiry, question }: Decision,
    writer: string,
    at: string,
    user: string | null,
  ): void {
    const wanted = violations.find(({ clause: rule, reason }) =>
      isSecondPodWithIdentityViolation({ rule, reason }),
    );
    if (outcome === 'Deny' && wanted === undefined) this.denied += 1;
    for (const { enforcement, clause: rule, reason, message } of wanted ? [wanted] : violations) {
      const key = `${enforcement} ${rule} ${reason}`;
      const known = this.#offences.get(key);
      const by = known?.by ?? new Map<string, number>();
      if (by.has(writer) || by.size < writersMax) by.set(writer, (by.get(writer) ?? 0) + 1);
      const isConditional = outcome === 'Deny' && enforcement === 'Deny' && question !== null;
      // How early the takeover came is computed from the lowest possible age of the lease, because the `tolerance` that is suggested from
      // this value must cover the worst case.
      const earlyMs =
        reason === 'PrematureTakeover' && isLeaseWithDurationAndTime(expiry)
          ? expiry.leaseDurationMs - expiry.ageMs.min
          : null;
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
