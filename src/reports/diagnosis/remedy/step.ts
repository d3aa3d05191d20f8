/** One step of a remedy. */

/** A text for people, and the command that takes the step. */
export interface RemedyStep {
  readonly text: string;
  /** A command for a POSIX shell. It may have several lines. */
  readonly command: string | null;
}

type Sentences = readonly (string | false | null | undefined)[];

/** Joins the sentences that apply. */
export function joinApplicableSentences(sentences: Sentences): string {
  return sentences.filter((each) => typeof each === 'string').join(' ');
}

export function buildRemedyStep(sentences: Sentences, command: string | null = null): RemedyStep {
  return { text: joinApplicableSentences(sentences), command };
}
