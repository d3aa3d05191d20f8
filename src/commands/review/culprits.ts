/** Names the users who deleted or emptied held locks, for a report that would otherwise blame the locks' candidates. */
import { accountOf } from '../../core/holder/identity.ts';
import { adviceAgainstDeleting, culpritOf, freeingBefore } from '../../enforcing/culprit.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import { printable } from '../../text/print/text.ts';
import { loggedLockName } from '../../webhook/log/record.ts';
import { wrapText } from '../cli/wrap.ts';

/** A user who freed held locks, so that other writers broke a rule. */
export interface Culprit {
  readonly requester: string;
  readonly did: string;
  readonly locks: readonly string[];
}

/** LIMIT: more culprits would push the table off the screen. */
const namedMax = 3;
/** LIMIT: longer lines are hard to read. */
const lineMax = 110;

/** The culprits behind these violations, the one with the most locks first. */
export function culpritsIn(violations: readonly LoggedViolation[]): readonly Culprit[] {
  const records = violations.map(({ record }) => record).filter(({ dryRun }) => !dryRun);
  const culprits = [...Map.groupBy(records, culpritOf)].flatMap(([requester, own]) =>
    requester === null
      ? []
      : { requester, did: freeingBefore(own), locks: [...new Set(own.map(loggedLockName))] },
  );
  return culprits.sort((a, b) => b.locks.length - a.locks.length);
}

const excuse = 'Candidates broke PrematureRecreation only because of that. They need no exemption.';

/** Says who freed which locks, and what helps. Empty if there is no culprit. */
export function culpritLines(
  culprits: readonly Culprit[],
  { excusesCandidates = true } = {},
): readonly string[] {
  if (culprits.length === 0) return [];
  const sentences = [
    ...culprits.slice(0, namedMax).map(describeCulprit),
    ...(culprits.length > namedMax ? ['Other users did so too (-o json has all).'] : []),
    ...(excusesCandidates ? [excuse] : []),
    adviceAgainstDeleting(culprits.map(({ requester }) => requester)),
  ];
  return sentences.flatMap((each) => wrapText(printable(each), lineMax));
}

function describeCulprit({ requester, did, locks: [lock = '', other] }: Culprit): string {
  const what = other === undefined ? `${lock} while it was` : `${lock} and other locks while they were`;
  return `${accountOf(requester)} ${did} ${what} held.`;
}
