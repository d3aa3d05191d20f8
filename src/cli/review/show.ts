/** `lockwarden review show`: explains one rejection. */
import { LockwardenError, usageError } from '../../errors.ts';
import { printData } from '../../print/data.ts';
import { painter, takesColour } from '../../print/terminal.ts';
import {
  processReviewIo,
  startTimeOf,
  type ReviewIo,
  type ReviewSourceOptions,
} from '../shared/review-io.ts';
import { lockKey, type Rejection } from '../../inspect/review/entry.ts';
import { NewestEntries } from '../../inspect/review/newest.ts';
import { groupRejections } from '../../inspect/review/rejections.ts';
import { storyOf, type Story } from '../../inspect/review/story.ts';
import { readEntries } from '../shared/sources/read-entries.ts';

export interface ShowOptions extends ReviewSourceOptions {
  readonly uid: string;
  readonly output: 'text' | 'json' | 'yaml';
}

/** LIMIT: the first 32 bits of a uid distinguish a night's refusals. Four characters are accepted to save typing. */
const uidLengthMin = 4;
/** LIMIT: the longest title and two spaces. */
const margin = 11;
/** LIMIT: shorter or longer lines are hard to read. */
const [lineMin, lineMax] = [30, 110];

/** @throws LockwardenError unless exactly one review's uid starts with `options.uid` */
export async function reviewShow(options: ShowOptions, io: ReviewIo = processReviewIo()): Promise<number> {
  const { uid, namespace, output } = options;
  if (uid.length < uidLengthMin) {
    const advice = `give at least its first ${uidLengthMin} characters (-o wide shows them)`;
    throw usageError(`\`${uid}\` is too short for a uid: ${advice}`);
  }
  const startMs = startTimeOf(options, io) ?? -Infinity;
  // INVARIANT: matching entries are stored separately, so that other, newer lines cannot evict them.
  const [matches, all] = [new NewestEntries(), new NewestEntries()];
  const read = await readEntries(options, io, (entry) => {
    if (entry.lastMs < startMs || (namespace !== undefined && entry.record.namespace !== namespace)) return;
    if (entry.kind === 'rejection' && entry.record.reviewUid.startsWith(uid)) matches.add(entry);
    all.add(entry);
  });
  io.stderr.write(read.warning);

  const rejection = singleMatch(uid, groupRejections(matches.entries()));
  const ofLock = all.entries().filter(({ record }) => lockKey(record) === lockKey(rejection.record));
  const story = storyOf(rejection, ofLock);
  io.stdout.write(output === 'text' ? renderStory(story, io) : printData(story, output));
  return 0;
}

function singleMatch(uid: string, matches: readonly Rejection[]): Rejection {
  const uids = [...new Set(matches.map(({ record }) => record.reviewUid))].slice(0, 5);
  if (uids.length > 1)
    throw usageError(`several uids start with \`${uid}\`: give more of one (${uids.join(', ')})`);
  if (matches[0] !== undefined) return matches[0];
  const advice = 'list the uids with `lockwarden review -o wide`, or try --previous or older logs';
  throw new LockwardenError('StorageFailed', `the logs have no rejection \`${uid}\`: ${advice}`);
}

function renderStory({ headline, chapters }: Story, { stdout, env }: ReviewIo): string {
  const paint = painter(takesColour(stdout, env));
  const width = Math.max(lineMin, Math.min(lineMax, (stdout.columns ?? 100) - margin));
  const blocks = chapters.map(({ title, sentences, lines = [] }) => {
    const body = [...wrap(sentences.join(' '), width), ...lines.map((line) => `  ${line}`)];
    return paint('bold', title.padEnd(margin)) + body.join(`\n${' '.repeat(margin)}`);
  });
  return `${paint('bold', headline)}\n\n${blocks.join('\n')}\n`;
}

function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, line];
}
