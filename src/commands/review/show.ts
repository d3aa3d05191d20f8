/** `lockwarden review show`: explains one rejected write to a lock, selected by the UID of its admission request. */
import { existsSync } from 'node:fs';
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import { findRejectionByUid, type RejectionWithRemedy } from './find-rejection.ts';
import { explainRejection, type RejectionExplanation } from './story.ts';
import { priceOfMilderRule, priceOfTolerance } from '../../inspect/locks/proposal.ts';
import { formatData } from '../../text/print/data.ts';
import { createTextStyler, supportsColour } from '../../text/print/terminal.ts';
import { capitalised } from '../../text/print/words.ts';
import { withCaveatsPrinted, locateLogSources, type SourceFlags } from '../cli/review-io.ts';
import { culpritOf } from '../../enforcing/culprit.ts';
import { joinParagraphs } from '../output/report-text.ts';
import { wrapText } from '../cli/wrap.ts';
import type { CommandIo } from '../cli/io.ts';
import { lossExplainers } from '../../inspect/logs/seams.ts';

export interface ReviewShowOptions extends SourceFlags {
  readonly uid: string;
  readonly output: 'text' | 'json' | 'yaml' | 'policies';
}

/** LIMIT: eight characters of a UID tell a whole night's rejections apart, but four are accepted to save typing. */
const uidLengthMin = 4;
/** LIMIT: the left column fits the longest title and two spaces. */
const titleWidth = 11;
/** LIMIT: shorter lines are hard to read. */
const lineMin = 30;
/** LIMIT: longer lines are hard to read. */
const lineMax = 110;

/**
 * Prints the explanation of one rejection, or the policy that would allow its write.
 * @throws LockwardenError unless exactly one logged UID starts with `options.uid`
 */
export async function runReviewShowCommand(options: ReviewShowOptions, io: CommandIo): Promise<number> {
  const { uid, output } = options;
  checkUid(options);
  const { rejection, ofLock, losses, ...wayOut } = await findRejectionByUid(
    uid,
    await locateLogSources(options, io),
    withCaveatsPrinted(io),
  );
  const [explainer] = await lossExplainers.load();
  const found = { ...explainRejection(rejection, ofLock, losses, explainer), ...wayOut };
  if (output === 'text') io.stdout.write(joinParagraphs([renderStory(found, io), wayOutText(found)]));
  else if (output !== 'policies') io.stdout.write(formatData(found, output));
  else if (found.wayOut === 'policy') {
    io.stdout.write(found.policy);
    if (found.note !== '') io.stderr.write(`lockwarden: ${found.note}\n`);
  } else throw new LockwardenError('StorageFailed', found.note);
  return 0;
}

/** Rejects a UID that is missing or too short, before the command waits for a log on standard input. */
function checkUid({ uid, files, cluster, live = false }: ReviewShowOptions): void {
  const namesSource = files.length > 0 || cluster || live;
  if (!namesSource && existsSync(uid))
    throw usageError(`\`${uid}\` is a file: give a uid before it (-o wide shows them)`);
  if (uid.length < uidLengthMin) {
    const advice = `give at least its first ${uidLengthMin} characters (-o wide shows them)`;
    throw usageError(`\`${uid}\` is too short for a uid: ${advice}`);
  }
}

/** Says whether and how the write could be allowed. Only `-o policies` prints the policy, because the writer may be a thief. */
function wayOutText({
  wayOut,
  note,
  record,
}: RejectionExplanation & Pick<RejectionWithRemedy, 'wayOut' | 'note'>): string {
  // The story has said what helps.
  if (culpritOf(record) !== null || (wayOut === 'passes' && record.reason === 'LiveLockDeleted')) return '';
  if (wayOut !== 'policy') return `${capitalised(note)}.\n`;
  if (note === priceOfMilderRule)
    return `Only if the write was right: \`-o policies\` prints a policy that relaxes the broken rule.\n${note}\n`;
  const policy =
    note === priceOfTolerance ? 'a policy with a longer `tolerance`' : 'an exemption for its user';
  if (note !== '')
    return `Only if this takeover was early by design: \`-o policies\` prints ${policy}.\n${note}\n`;
  return 'Only if the write was right: `-o policies` prints a policy that lets this writer pass. Read it before you apply it.\n';
}

function renderStory({ headline, chapters }: RejectionExplanation, { stdout, env }: CommandIo): string {
  const paint = createTextStyler(supportsColour(stdout, env));
  const width = Math.max(lineMin, Math.min(lineMax, (stdout.columns ?? 100) - titleWidth));
  const blocks = chapters.map(({ title, sentences, lines = [] }) => {
    const body = [...wrapText(sentences.join(' '), width), ...lines.map((line) => `  ${line}`)];
    return paint('bold', title.padEnd(titleWidth)) + body.join(`\n${' '.repeat(titleWidth)}`);
  });
  return `${paint('bold', headline)}\n\n${blocks.join('\n')}\n`;
}
