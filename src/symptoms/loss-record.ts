/** The log lines that report a loss, as `review` reads them. */
import * as z from 'zod';
import { diagnosisFactSchema, lockLossSchema, type DiagnosisFact, type LockLoss } from './loss.ts';

export const leaderLostLogMessage = 'lock lost its leader';

/** The message for a lock that has been taken again. It is logged only if the replica has reported the lock as having no leader. */
export const leaderRegainedLogMessage = 'lock has a leader again';

export interface LossWithFacts {
  readonly loss: LockLoss;
  readonly facts: readonly DiagnosisFact[];
}

// Facts that cannot be parsed are skipped, because a later version may log new kinds.
const observedSchema = z.object({
  loss: lockLossSchema,
  facts: z.array(diagnosisFactSchema.nullable().catch(null)),
});

/** Parses the `observed` field of a log line, or an Event's annotation. Null if it is not valid. */
export function parseLossWithFacts(value: unknown): LossWithFacts | null {
  const { data } = observedSchema.safeParse(value);
  return data === undefined ? null : { loss: data.loss, facts: data.facts.filter((each) => each !== null) };
}
