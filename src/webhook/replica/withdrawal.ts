/**
 * Decides when the leader *withdraws* the webhook, and when it resumes it. A withdrawal tells API servers to stop calling, because their
 * calls only time out and make clients wait (docs/development/decisions/0017-withdrawal.md). Pure.
 */

/** How far a withdrawal has come. In `withdrawing` and `resuming`, the leader has decided, and has yet to store that. */
export type WithdrawalState = 'calling' | 'withdrawing' | 'withdrawn' | 'resuming';

export interface WithdrawalEvidence {
  /** Whether some replica has a proof that calls arrive, so that the stand-in sleeps. */
  readonly isHeartbeatLive: boolean;
  /** Whether this replica is ready. The Service sends no calls to one that is not, which therefore cannot tell overload from a firewall. */
  readonly isReady: boolean;
  /** Whether the probes justify beginning a withdrawal, and going on with one (`reachability.ts`). */
  readonly isCutOff: boolean;
  readonly staysCutOff: boolean;
}

export type WithdrawalEvent =
  /** A new leader has read the configuration. */
  | { readonly kind: 'found'; readonly isWithdrawn: boolean }
  | ({ readonly kind: 'checked' } & WithdrawalEvidence)
  | { readonly kind: 'stored' };

export function nextWithdrawal(state: WithdrawalState, event: WithdrawalEvent): WithdrawalState {
  switch (event.kind) {
    case 'found':
      return event.isWithdrawn ? 'withdrawn' : 'calling';
    case 'stored':
      return wantsWithdrawal(state) ? 'withdrawn' : 'calling';
    case 'checked': {
      const isStored = state === 'withdrawn' || state === 'resuming';
      if (shouldWithdraw(state, event)) return isStored ? 'withdrawn' : 'withdrawing';
      return isStored ? 'resuming' : 'calling';
    }
  }
}

export function wantsWithdrawal(state: WithdrawalState): boolean {
  return state === 'withdrawing' || state === 'withdrawn';
}

function shouldWithdraw(state: WithdrawalState, evidence: WithdrawalEvidence): boolean {
  if (evidence.isHeartbeatLive) return false;
  return wantsWithdrawal(state) ? evidence.staysCutOff : evidence.isCutOff && evidence.isReady;
}
