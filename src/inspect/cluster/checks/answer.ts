/** The possible answers to whether a cluster is protected, and the description of one problem, which each check in this folder returns. */

export type IsProtectedAnswer = 'yes' | 'partly' | 'no' | 'not known';

export const protectionAnswerLabels: Readonly<Record<IsProtectedAnswer, string>> = {
  yes: 'Protected',
  partly: 'Partly protected',
  no: 'Not protected',
  'not known': 'Protection is not known',
};

/** It claims no more, because the checks do not read the violations: somebody may be deleting held locks. */
export const nothingToDo = 'These checks found nothing to do.';

export interface ProblemDetails {
  /** Whether the cluster is protected if this is its worst problem. Null if it lets no theft pass. */
  readonly answer: Exclude<IsProtectedAnswer, 'yes'> | null;
  /** A sentence for the first line of the output. Null if the problem is too minor for that. */
  readonly headline: string | null;
  /** The reason for the problem, as a clause. */
  readonly why: string;
  /** The next step, as a sentence. */
  readonly remedy: string;
  /** A second step, for whoever cannot take the first. */
  readonly further?: string;
  /** When it makes `status` exit with 1: always, only with --enforcing, or never. */
  readonly fails: 'always' | 'enforcing' | 'never';
  /** What `status --wait` prints after "waiting for". Absent if it does not wait. */
  readonly awaited?: string;
  /** It comes from a permission that the user lacks, so waiting does not help. */
  readonly isDenied?: true;
}

/** What the search for one problem returns. Null if the cluster does not have it. */
export type Found = (Pick<ProblemDetails, 'remedy'> & Partial<ProblemDetails>) | null;

/** Builds the answer, headline and reason of a problem that lets thefts pass, or may do so. */
export function limiting(
  answer: Exclude<IsProtectedAnswer, 'yes'>,
  clause: string,
): Pick<ProblemDetails, 'answer' | 'headline' | 'why'> {
  return { answer, headline: `${protectionAnswerLabels[answer]}: ${clause}.`, why: clause };
}
