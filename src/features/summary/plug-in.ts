import type { Replica } from '../../webhook/feature.ts';
import { ActivitySummaryConfigMapWriter } from './writer.ts';

export function addSummary(replica: Replica): ActivitySummaryConfigMapWriter {
  const { context, canary, roster } = replica;
  const summary = replica.add(
    'background',
    new ActivitySummaryConfigMapWriter({ ...context, canary, roster }),
  );
  replica.onRecord(summary);
  return summary;
}
