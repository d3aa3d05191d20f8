/** `lockwarden review`: lists from lockwarden's logs the writes that it has rejected, warned about or audited. Read-only. */
import { usageError } from '../../runtime/errors.ts';
import { defaultLimit } from './limit.ts';
import { keptEntriesMax } from '../../inspect/logs/newest.ts';
import { parseLockArgument } from '../cli/lock-name.ts';
import { resolveInCluster, logSourcesOf } from '../cli/review-io.ts';
import type { ReviewCommandOptions } from './options.ts';
import { createFilter } from './filter.ts';
import { followViolations } from './follow.ts';
import { listViolations } from './list.ts';
import { answerMayEnforce } from './may-enforce-answer.ts';
import type { CommandIo } from '../cli/io.ts';

/**
 * Lists or follows the violations, or answers `--may-enforce`. Without `--fail-on` and `--may-enforce`, the exit code is 0 even if there
 * are rejections.
 */
export async function runReviewCommand(given: ReviewCommandOptions, io: CommandIo): Promise<number> {
  const options = withNamespaceOfLock(given);
  const { output } = options;
  if (options.mayEnforce === true) return answerMayEnforce(options, io);
  if (output === 'policies') throw usageError('-o policies needs --may-enforce, or `review show UID`');
  const showsAll = options.limit === undefined && output !== 'table';
  const limit = showsAll ? keptEntriesMax : parseLimit(options.limit ?? defaultLimit);
  const sources = logSourcesOf(options, io);
  const matches = createFilter(options, sources, io);
  if (!options.follow) return listViolations({ ...options, output }, sources, matches, limit, io);
  await followViolations(output, await resolveInCluster(sources, options, io), matches, io);
  return 0;
}

/** Takes the namespace from `--lock`, so that `--lock lease/team/orders` implies `-n team`. */
function withNamespaceOfLock(options: ReviewCommandOptions): ReviewCommandOptions {
  const namespace =
    options.lock === undefined ? null : parseLockArgument(options.lock, options.namespace).namespace;
  return namespace === null ? options : { ...options, namespace };
}

/** LIMIT: `--limit` cannot exceed the entries that are kept in memory; nobody reads a longer list. */
function parseLimit(text: string): number {
  const limit = /^\d{1,6}$/.test(text) ? Number(text) : 0;
  if (limit >= 1 && limit <= keptEntriesMax) return limit;
  throw usageError(`--limit does not take \`${text}\`: give a number from 1 to ${keptEntriesMax}`);
}
