/** Aggregates the violations of one lock by rule: their count, their writers and the first message. */
import type { SpecClauseId, Decision } from '../../core/decision.ts';
import { isLeaseWithDurationAndTime } from '../../core/expiry.ts';
import { enforcementSeverity, type Enforcement, type ViolationReason } from '../../core/reasons.ts';
import { isSecondPodWithIdentityViolation } from '../../reports/records/shared-identity.ts';

export interface RuleViolations {
  readonly enforcement: Enforcement;
  readonly rule: SpecClauseId;
  readonly reason: ViolationReason;
  readonly count: number;
  /** The message of the first violation. */
  readonly message: string;
  /** The writers, most frequent first: user and pod, or the field manager if the source does not show users. */
  readonly by: readonly string[];
  /** The user names of all writers; null if the source does not show them, or they are too many. */
  readonly users: readonly string[] | null;
  /** The times of the first and the last violation, in RFC 3339. */
  readonly firstAt: string;
  readonly lastAt: string;
  /** How many of the writes would have been denied only if the holder's pod was still running. */
  readonly onlyIfPodRan: number;
  /** The most that a premature takeover came before the end of the lease; null for other reasons. */
  readonly earlyMs: number | null;
}

/** LIMIT: a table has no room for more. Once lockwarden runs, its log shows the other writers. */
const writersMax = 5;

export class ViolationCounts {
  /** Writes that could not be judged, because the source missed the write before them. */
  unjudged = 0;
  /** The number of rejected writes, without those of a second pod with the holder's identity, which a policy asks for. */
  denied = 0;
  deniedByDefaults = 0;
  deniedByStrict = 0;
  /** Of the first `renewals` renewals, the number `asked` would be sent to the webhook. */
  readonly calls = { renewals: 0, asked: 0 };
  readonly #offences = new Map<string, Omit<RuleViolations, 'by'> & { readonly by: Map<string, number> }>();

  /** The violations by rule: the most severe first, then the most frequent. */
  get offences(): readonly RuleViolations[] {
    return [...this.#offences.values()]
      .map((each) => ({ ...each, by: [...each.by].sort(([, a], [, b]) => b - a).map(([who]) => who) }))
      .sort(
        (a, b) =>
          enforcementSeverity[b.enforcement] - enforcementSeverity[a.enforcement] || b.count - a.count,
      );
  }

  /** Counts a decision. One that has a `question` assumes that the holder's pod was running. */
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
      // Use the lower bound of the lease's age, because a tolerance must cover the worst case.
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
