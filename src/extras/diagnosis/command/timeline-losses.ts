/** Explains the losses in a timeline, from lockwarden's own records alone. Pure. */
import type { LossExplainer } from '../../../inspect/logs/seams.ts';
import { emptyEvidence } from '../../diagnosis/evidence/evidence.ts';
import { addLossEvidence } from '../../diagnosis/incidents/incident-record.ts';
import { diagnoseLockLosses, type LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import { addStoredChanges, addToEvidence } from './log-evidence.ts';
import { formatIncidents } from './incident-text.ts';

export const lossExplainer: LossExplainer = {
  explainLosses(entries, losses, lastHolder) {
    const evidence = emptyEvidence();
    for (const entry of entries) addToEvidence(evidence, entry);
    for (const loss of losses) addLossEvidence(evidence, loss);
    addStoredChanges(evidence, entries, lastHolder);
    return diagnoseLockLosses(evidence).incidents.filter(({ cause }) => cause !== 'Released');
  },
  formatLosses: (incidents: readonly LockLossIncident[], colour) => formatIncidents(incidents, colour),
};
