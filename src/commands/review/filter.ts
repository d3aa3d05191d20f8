/** Selects the violations that the flags of `lockwarden review` ask for. */
import { reasonDescriptions } from '../../core/reasons.ts';
import { isValidName } from '../../policy/names.ts';
import { isInPeriod, type AskedPeriod } from '../../inspect/logs/asked-period.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import { clauseIds } from '../../core/clauses.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import type { LogSourceOptions } from '../../inspect/logs/source.ts';
import type { ReportFilters } from '../../inspect/logs/saved-report.ts';
import { printable } from '../../text/print/text.ts';
import { identityKeys, severalIdentities } from '../../webhook/log/identities.ts';
import { uselessFailOnError } from '../cli/fail-on.ts';
import { parseLockArgument } from '../cli/lock-name.ts';
import { nonEmpty, type ReviewCommandOptions } from './options.ts';
import type { CommandIo } from '../cli/io.ts';

export type Filter = (rejection: LoggedViolation) => boolean;

/** Narrows a filter to a period. That is known only later than the other flags, because it goes by the cluster's clock. */
export function inPeriod(period: AskedPeriod, matchesFlags: Filter): Filter {
  return (each) => isInPeriod(each, period) && matchesFlags(each);
}

/** Builds the filter, and warns about a flag that can match nothing. With `--fail-on`, such a flag is an error. */
export function createFilter(
  options: ReviewCommandOptions,
  sources: LogSourceOptions,
  io: CommandIo,
): Filter {
  const reason = nonEmpty('--reason', options.reason);
  const isReason = (name: string): boolean => name.toLowerCase() === reason?.toLowerCase();
  const known = [...Object.keys(reasonDescriptions), ...clauseIds];
  // Without `--fail-on` this only warns, because a newer version of lockwarden may have written the logs.
  const reportUnmatchable = (flag: string, why: string): void => {
    if (options.failOn !== undefined) throw uselessFailOnError(why);
    io.stderr.write(`lockwarden: ${flag}: ${printable(why)}\n`);
  };
  if (reason !== null && !known.some(isReason)) {
    const hint = didYouMean(reason, known) || '; give one, such as PrematureTakeover';
    reportUnmatchable('--reason', `this version knows no reason \`${reason}\`${hint}`);
  }
  const { namespace = null } = sources;
  const lock = options.lock === undefined ? null : parseLockArgument(options.lock, options.namespace);
  if (lock !== null && !isValidName(lock.name, 'lock'))
    reportUnmatchable(
      '--lock',
      `no lock can have the name \`${lock.name}\`; give one full name, in lower case`,
    );
  const holder = nonEmpty('--holder', options.holder);

  return ({ record }) => {
    if (namespace !== null && record.namespace !== namespace) return false;
    if (lock !== null && record.name !== lock.name) return false;
    if (lock?.kind != null && record.lockKind !== lock.kind) return false;
    if (reason !== null && ![record.rule, record.reason, ...record.alsoViolated].some(isReason)) return false;
    // A record that merges several identities may include this holder.
    return namesHolder(record, holder) || namesHolder(record, severalIdentities);
  };
}

export function filtersOf(options: ReviewCommandOptions, { namespace }: LogSourceOptions): ReportFilters {
  const lock = options.lock === undefined ? null : parseLockArgument(options.lock, options.namespace);
  const reason = nonEmpty('--reason', options.reason)?.toLowerCase();
  const all = {
    namespace,
    lockKind: lock?.kind,
    name: lock?.name,
    reason,
    holder: nonEmpty('--holder', options.holder),
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value != null));
}

export function namesHolder(record: LoggedViolation['record'], holder: string | null): boolean {
  return holder === null || identityKeys.some((key) => record[key] === holder);
}
