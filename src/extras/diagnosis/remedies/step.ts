/** Builds one step of a remedy. */

export interface RemedyStep {
  readonly text: string;
  /** A command for a POSIX shell, possibly on several lines; null if the user must act by hand. */
  readonly command: string | null;
}

type Sentences = readonly (string | false | null | undefined)[];

export function joinSentences(sentences: Sentences): string {
  return sentences.filter((each) => typeof each === 'string').join(' ');
}

export function buildRemedyStep(sentences: Sentences, command: string | null = null): RemedyStep {
  return { text: joinSentences(sentences), command };
}
