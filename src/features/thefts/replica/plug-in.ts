import type { Replica } from '../../../webhook/feature.ts';
import { TheftReporter } from './reporter.ts';

export function addThefts(replica: Replica): void {
  const thefts = new TheftReporter(replica.context);
  replica.onDecision((...review) => thefts.decided(...review));
  replica.locks.onEvent((lock, before, state, isDeleted) =>
    thefts.stored(lock, before, isDeleted ? null : state),
  );
  replica.locks.onListed((lock, state) => thefts.listed(lock, state));
}
