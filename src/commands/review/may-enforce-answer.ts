/** `lockwarden review --may-enforce`: asks the cluster, and prints the answer. */
import { usageError } from '../../runtime/errors.ts';
import { foldLeftOut } from '../../inspect/locks/exception.ts';
import { firstFileNote } from '../../inspect/logs/source.ts';
import { checkMayEnforce, type MayEnforceReport } from './may-enforce.ts';
import { formatData } from '../../text/print/data.ts';
import { coverageAsJson } from '../../features/summary/coverage.ts';
import { exitCodeForFindings, type CommandIo } from '../cli/io.ts';
import { localTimeZone } from '../cli/local-time-zone.ts';
import { parseMoment } from '../cli/moment.ts';
import { withCaveatsPrinted, locateLogSources } from '../cli/review-io.ts';
import { renderMayEnforce, mayEnforceHeadline } from './may-enforce-text.ts';
import { culpritLines } from './culprits.ts';
import type { ReviewCommandOptions } from './options.ts';
import { layoutOf } from './table-layout.ts';

/** LIMIT: `--may-enforce` looks at this period by default, because most teams have a rollout and some maintenance within it. */
const defaultSince = '7d';

/** Prints the answer or the policies that it needs, and returns the exit code. */
export async function answerMayEnforce(options: ReviewCommandOptions, io: CommandIo): Promise<number> {
  const { output } = options;
  if (output === 'csv') throw usageError('--may-enforce has no CSV: give -o json');
  if (options.files.length > 0)
    throw usageError(`--may-enforce asks a cluster: give no files${firstFileNote(options.files)}`);
  const { since = defaultSince } = options;
  const readerIo = withCaveatsPrinted(io);
  const sources = await locateLogSources({ ...options, since, cluster: true }, io);
  const result = await checkMayEnforce(sources, readerIo);
  if (needsLaterStart(result, since))
    readerIo.onCaveat(
      'when you ask again, give --since a duration, because waiting does not move a fixed start',
    );
  if (output === 'policies') {
    io.stdout.write(result.policies);
    const notes = [...culpritLines(result.culprits), ...foldLeftOut(result.leftOutWriters)];
    for (const line of [mayEnforceHeadline(result), ...notes]) io.stderr.write(`lockwarden: ${line}\n`);
  } else if (output === 'json' || output === 'yaml') {
    const { doubts: _, leftOutWriters: __, ...published } = result;
    io.stdout.write(formatData({ ...published, coverage: coverageAsJson(result.coverage) }, output));
  } else io.stdout.write(renderMayEnforce(result, layoutOf(output, io)));
  return { yes: 0, no: exitCodeForFindings, 'not known': 1 }[result.answer];
}

/** Whether the period has to begin later for a yes, although its start is a date or a time of day. */
function needsLaterStart({ answer, doubts }: MayEnforceReport, since: string): boolean {
  const isTooEarly = doubts.some(({ kind }) => kind === 'Gap' || kind === 'NewChecks');
  return answer === 'not known' && isTooEarly && parseMoment(since, localTimeZone())?.kind !== 'duration';
}
