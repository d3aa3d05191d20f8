/**
 * Reads the other webhooks, pods and Events that can show a leader election to be at risk. A failed read produces a warning, so that it is
 * never mistaken for the absence of a risk.
 */
import type { VersionInfo } from '../../../kube-client/objects.ts';
import { mutatingWebhookConfigurations, webhookConfigurations } from '../../../kube-client/resources.ts';
import { describeLock } from '../../../core/lock.ts';
import { fieldsOf } from '../../../general/json.ts';
import { webhookConfigurationName } from '../../../webhook/registration/webhook-configuration.ts';
import type { DiagnosisEvidence } from '../evidence/evidence.ts';
import { usualLeaseMs } from '../evidence/timing.ts';
import type { LockProblem } from '../../../inspect/locks/finding-codes.ts';
import type { LockHistory } from '../../../inspect/locks/lock-history.ts';
import type { LockLoader } from '../../../inspect/cluster/reading/lock-loader.ts';
import { forEachListed } from '../../../inspect/cluster/reading/read.ts';
import type { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import { readCandidateRisks } from './candidate-hazards.ts';
import { readLockEvents } from './lock-events.ts';
import { describeWebhookRisk, type ThirdPartyWebhook } from './other-webhooks.ts';
import type { LoadedPolicies } from '../../../inspect/cluster/snapshot/loaded-policies.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';

/**
 * The first Kubernetes minor version whose API server can load admission webhooks from files, which the API does not list.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.37.0/pkg/features/kube_features.go (ManifestBasedAdmissionControlConfig)
 */
const webhooksFromFilesMinor = 37;

/** Finds the risks to all elections, and names those that cannot be seen. `evidence` comes from `diagnoseBriefly`. */
export async function readElectionRisks(
  reading: ClusterReader,
  loader: LockLoader,
  policies: LoadedPolicies,
  evidence: DiagnosisEvidence,
): Promise<{ readonly hazards: readonly LockProblem[]; readonly blindSpots: readonly string[] }> {
  const elections = [...loader.locks.all()].filter(
    ({ lock, record }) => record !== null && mayBeElectionLock(lock, reading.ownNamespace),
  );
  if (elections.length === 0) return { hazards: [], blindSpots: [] };
  const webhooks = await readWebhooks(reading);
  const events = await reading.attempt(
    'earlier near misses were not checked',
    readLockEvents(reading, loader.now().min),
  );
  const acquisitions = evidence.acquisitions.concat(events?.formerTerms ?? []);
  const ofCandidates = await readCandidateRisks(reading, loader, elections, { ...evidence, acquisitions });
  const ofWebhooks = elections.flatMap((history): LockProblem[] => {
    const message = hazardOfWebhooks(history, webhooks, policies);
    return message === null ? [] : [{ lock: describeLock(history.lock), code: 'webhook', message }];
  });
  const keys = new Set(elections.map(({ lock }) => describeLock(lock)));
  const hazards = [...ofWebhooks, ...(events?.problems ?? []), ...ofCandidates].filter(({ lock }) =>
    keys.has(lock),
  );
  return { hazards, blindSpots: await readBlindSpots(reading) };
}

async function readBlindSpots({ client }: ClusterReader): Promise<readonly string[]> {
  const { body } = await client.request({ method: 'GET', path: '/version' });
  const version: VersionInfo = fieldsOf(body);
  // Providers append to the minor version, as in `37+`. A missing version counts as new enough.
  const isOlder = Number.parseInt(version.minor ?? '') < webhooksFromFilesMinor;
  return isOlder ? [] : ['webhooks that the API server loads from files, because the API does not list them'];
}

/** Reads the webhooks that the user may list. Usually only administrators may list the validating ones. */
async function readWebhooks(reading: ClusterReader): Promise<readonly ThirdPartyWebhook[]> {
  const webhooks: ThirdPartyWebhook[] = [];
  const resources = { validating: webhookConfigurations, mutating: mutatingWebhookConfigurations };
  for (const [type, resource] of Object.entries(resources)) {
    const listing = forEachListed(reading.client, resource, ({ name, object }) => {
      if (type === 'validating' && name === webhookConfigurationName) return;
      const configuration = `${type}webhookconfiguration/${name}`;
      for (const entry of object.webhooks ?? []) webhooks.push({ configuration, entry });
    });
    await reading.attempt(`other ${type} webhooks were not checked`, listing);
  }
  return webhooks;
}

function hazardOfWebhooks(
  { lock, last, lastHeld }: LockHistory,
  webhooks: readonly ThirdPartyWebhook[],
  { store, errors }: LoadedPolicies,
): string | null {
  const namespaceLabels = errors.length === 0 ? store.labelsOf(lock.namespace) : null;
  const leaseMs = lastHeld?.record.leaseDurationMs ?? usualLeaseMs;
  return last && describeWebhookRisk(webhooks, { lock, object: last.object, leaseMs, namespaceLabels });
}
