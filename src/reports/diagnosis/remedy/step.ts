/** One step of a remedy. */

/** docs/diagnose.md describes the keys. */
export interface RemedyStep {
  readonly text: string;
  /** For a POSIX shell. It may have several lines. */
  readonly command: string | null;
}

type Sentences = readonly (string | false | null | undefined)[];

/** Joins the sentences that apply. */
export function paragraph(sentences: Sentences): string {
  return sentences.filter((each) => typeof each === 'string').join(' ');
}

export function step(sentences: Sentences, command: string | null = null): RemedyStep {
  return { text: paragraph(sentences), command };
}
