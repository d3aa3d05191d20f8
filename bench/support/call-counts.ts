/** Reads from the metrics how often each webhook was called, to verify that a benchmark measured what it should. */
import { theftWebhookName } from '../../src/webhook/registration/webhook-configuration.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import type { ServeProcess } from '../../test/integration/support/serve-process.ts';
import { readAdmissionMetrics } from '../../test/support/api-server-metrics.ts';
import { conditionalEntryName, leasesEntryName, peerEntryName } from './registration.ts';

export interface CallCounts {
  readonly peerCalls: number;
  /** Calls of the same webhook behind lockwarden's match conditions. */
  readonly conditionalCalls: number;
  readonly lockwardenCalls: number;
  /** Writes that lockwarden's match conditions let pass without a call. */
  readonly lockwardenSkips: number;
  /** Failed calls whose writes the failure policy allowed. */
  readonly failedOpen: number;
  /** Writes that lockwarden warned about or rejected. */
  readonly violations: number;
}

const ownEntries = [leasesEntryName, 'records.lockwarden.dev'];

/** The totals for updates since the processes started. */
export async function callCounts(kubeconfig: string, lockwarden: ServeProcess): Promise<CallCounts> {
  const sumOf = await readAdmissionMetrics(loadKubeconfig({ file: kubeconfig }));
  const sum = (metric: string, names: readonly string[], labels = {}): number =>
    names.reduce((total, name) => total + sumOf(`apiserver_admission_${metric}`, { name, ...labels }), 0);
  const updates = { operation: 'UPDATE' };
  const decided = async (outcome: string): Promise<number> =>
    (await lockwarden.metric('lockwarden_admission_decisions_total', { outcome })) ?? 0;
  return {
    peerCalls: sum('webhook_request_total', [peerEntryName], updates),
    conditionalCalls: sum('webhook_request_total', [conditionalEntryName], updates),
    lockwardenCalls: sum('webhook_request_total', ownEntries, updates),
    lockwardenSkips: sum('match_condition_exclusions_total', ownEntries, updates),
    failedOpen: sum('webhook_fail_open_count', ownEntries),
    violations: (await decided('Warn')) + (await decided('Deny')),
  };
}

/** The totals of what shows that a webhook did not decide in time. */
export async function lateAnswers(kubeconfig: string): Promise<Readonly<Record<string, number>>> {
  const sumOf = await readAdmissionMetrics(loadKubeconfig({ file: kubeconfig }));
  const sum = (metric: string, labels = {}): number => sumOf(`apiserver_admission_webhook_${metric}`, labels);
  const durations = 'admission_duration_seconds';
  return {
    // LIMIT: the last bucket below the 800 ms after which lockwarden decides without the holder's pod.
    slow: sum(`${durations}_count`) - sum(`${durations}_bucket`, { le: '0.5' }),
    failedOpen: sum('fail_open_count'),
  };
}

/** The seconds that the API server has spent on the match conditions of each of lockwarden's webhooks for Leases. It times only the writes that they exclude. */
export async function conditionSeconds(kubeconfig: string): Promise<readonly number[]> {
  const sumOf = await readAdmissionMetrics(loadKubeconfig({ file: kubeconfig }));
  return [leasesEntryName, theftWebhookName].map((name) =>
    sumOf('apiserver_admission_match_condition_evaluation_seconds_sum', { name }),
  );
}
