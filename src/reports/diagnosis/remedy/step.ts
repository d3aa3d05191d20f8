/** Builds one step of the advice that `lockwarden diagnose` gives for preventing a lost lock. */

/** One step of the advice for preventing a lost lock: an explanation for the user, and optionally a command that carries the step out. */
export interface RemedyStep {
  readonly text: string;
  /** The POSIX shell command that carries out this step of the advice, possibly on several lines; null if the user must act by hand. */
  readonly command: string | null;
}

type Sentences = readonly (string | false | null | undefined)[];

/** Joins sentences into one text, skipping the elements that are false, null or undefined. */
export function joinApplicableSentences(sentences: Sentences): string {
  return sentences.filter((each) => typeof each === 'string').join(' ');
}

export function buildRemedyStep(sentences: Sentences, command: string | null = null): RemedyStep {
  return { text: joinApplicableSentences(sentences), command };
}
