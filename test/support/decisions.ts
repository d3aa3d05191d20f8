import { decide } from '../../src/core/decide.ts';
import type { Decision } from '../../src/core/decision.ts';
import type { LockWrite } from '../../src/core/lock.ts';
import { builtInDefaults } from '../../src/core/settings.ts';
import { facts } from './locks.ts';

/** Decides under the built-in defaults. */
export function judge(write: LockWrite, known = facts()): Decision {
  return decide(write, known, builtInDefaults);
}

/** All violations, as in `U15 PrematureTakeover Deny`. */
export function reasonsOf({ violations }: Decision): string[] {
  return violations.map((each) => `${each.clause} ${each.reason} ${each.enforcement}`);
}

/** All violations, as in `U15 Deny`. */
export function clausesOf({ violations }: Decision): string[] {
  return violations.map((each) => `${each.clause} ${each.enforcement}`);
}

/** The most severe violation, as in `U15 Deny`. */
export function ruleOf(decision: Decision): string | undefined {
  return clausesOf(decision)[0];
}
