/** Explains a webhook configuration from which another writer, such as a GitOps tool, keeps removing what lockwarden fills in. Pure. */
import { inlineStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import { limiting, type Found } from './answer.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { partlyAtBest, type LockSurvey } from './survey.ts';
import { letsTheftsPass, worstServerFault } from './server-faults.ts';

/** Reports that other writer. Without this, lockwarden would seem to be starting while the configuration is empty. */
export function otherWriter({ own }: ClusterSnapshot, survey: LockSurvey): Found {
  const { obstacle, servers, failures } = own;
  const reports = failures.filter(({ cause }) => cause === 'Emptied');
  if (reports.length === 0 || (obstacle !== null && !['Starting', 'Down'].includes(obstacle.kind)))
    return null;
  const name = reports.find(({ writer }) => writer !== undefined)?.writer;
  const who = name === undefined ? 'another writer' : `the field manager ${printable(name)}`;
  const clause = `${who} keeps emptying the webhook configuration`;
  const search = name === undefined ? 'Find the writer in the API server’s audit log. ' : '';
  const isCalled = obstacle === null && !letsTheftsPass(worstServerFault(servers));
  return {
    ...limiting(isCalled ? partlyAtBest(survey) : 'no', clause),
    remedy: `${search}Leave out of its sync what lockwarden fills in: \`webhooks\` of the ValidatingWebhookConfiguration lockwarden, and \`spec\` of the ValidatingAdmissionPolicies lockwarden-switch and lockwarden-guard (docs/reference/status.md#another-writer). If you have done that, wait with ${inlineStep`lockwarden status --wait`}.`,
    fails: 'always',
    awaited: `a webhook configuration that stays (${clause})`,
  };
}
