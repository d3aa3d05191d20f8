/** Reads evidence from Events: lockwarden's own reports, client-go's "became leader", and the kubelet's kills and evictions. */
import type { CoreEvent } from '../../../kube-client/objects.ts';
import { parseJson } from '../../../general/json.ts';
import { printable } from '../../../text/print/text.ts';
import { bypassAnnotation, parseBypass } from '../../../features/bypasses/bypass.ts';
import { sharingAnnotation, sharedIdentityReason } from '../../../symptoms/shared-identity.ts';
import { newLoss, type DiagnosisEvidence } from '../evidence/evidence.ts';
import { addLossEvidence, incidentAnnotation } from '../incidents/incident-record.ts';
import { parseOptionalTimestampMs, guessHolderPod, defaultGraceMs } from '../evidence/pod-facts.ts';
import { lockLossSchema, evidenceLengthMax } from '../../../symptoms/loss.ts';
import { parseLossWithFacts } from '../../../symptoms/loss-record.ts';

/** Adds what one Event shows to the evidence. `isGone` tells whether the pod with a given uid no longer exists. */
export function addEventEvidence(
  evidence: DiagnosisEvidence,
  event: CoreEvent,
  isGone: (uid: string) => boolean = () => false,
): void {
  const { kind = '', namespace = '', name = '', uid = '' } = event.involvedObject ?? {};
  // A user who may write Events in one namespace must not be able to make up incidents about objects in another.
  if (namespace !== (event.metadata?.namespace ?? '')) return;
  const lock = `${kind.toLowerCase()}/${namespace}/${name}`;
  const observed = parseLossWithFacts(parseJson(event.metadata?.annotations?.[incidentAnnotation] ?? ''));
  if (observed?.loss.lock === lock) addLossEvidence(evidence, observed);
  const bypass = parseBypass(parseJson(event.metadata?.annotations?.[bypassAnnotation] ?? ''));
  if (bypass?.lock === lock) evidence.facts.push({ kind: 'bypass', ...bypass });

  const { reason, message = '' } = event;
  const atMs = parseOptionalTimestampMs(event.lastTimestamp) ?? parseOptionalTimestampMs(event.eventTime);
  if (atMs === null) return;
  // SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/resourcelock/leaselock.go (RecordEvent)
  if (reason === 'LeaderElection' && kind === 'Lease' && message.endsWith(' became leader')) {
    const holder = printable(message.slice(0, -' became leader'.length), evidenceLengthMax);
    const pod = guessHolderPod(lock, holder);
    evidence.acquisitions.push({ lock, atMs, holder, pod, isElection: true, isLogged: false });
  }
  if (reason === 'LockReleased' && lockLossSchema.shape.lock.safeParse(lock).success) {
    const releaseNote = printable(message, evidenceLengthMax);
    const release = { releasedMs: atMs, releaser: 'lockwarden', releaseNote } as const;
    evidence.losses.push(newLoss({ lock, ending: 'freed', atMs, ...release }));
  }
  if (kind === 'Pod') addStop(evidence, event, atMs, isGone(uid));
}

/**
 * Adds a loss for an Event in which a replica reports a shared identity. It is dated at the last time that the replica observed the
 * sharing.
 */
export function addSharingEvidence({ losses }: DiagnosisEvidence, event: CoreEvent): void {
  const { kind = '', namespace = '', name = '' } = event.involvedObject ?? {};
  const sharing = printable(event.metadata?.annotations?.[sharingAnnotation] ?? '', evidenceLengthMax);
  const atMs =
    parseOptionalTimestampMs(event.series?.lastObservedTime) ?? parseOptionalTimestampMs(event.eventTime);
  if (event.reason !== sharedIdentityReason || sharing === '' || atMs === null) return;
  if (namespace !== (event.metadata?.namespace ?? '')) return;
  const lock = `${kind.toLowerCase()}/${namespace}/${name}`;
  if (lockLossSchema.shape.lock.safeParse(lock).success)
    losses.push(newLoss({ lock, ending: 'shared', atMs, sharing, isElection: true }));
}

/**
 * Reads the kill after a failed probe, a deletion, or an eviction.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubelet/kuberuntime/kuberuntime_container.go (killContainer)
 */
function addStop({ facts }: DiagnosisEvidence, event: CoreEvent, atMs: number, isGone: boolean): void {
  const reason = event.reason;
  const message = printable(event.message ?? '', evidenceLengthMax);
  const pod = `${event.involvedObject?.namespace ?? ''}/${event.involvedObject?.name ?? ''}`;
  if (reason === 'Killing' && /failed (?:liveness|startup) probe/.test(message)) {
    // Kubernetes merges repeated kills into one Event, which dates only the first and the last.
    const times = [
      atMs,
      parseOptionalTimestampMs(event.firstTimestamp),
      parseOptionalTimestampMs(event.series?.lastObservedTime),
    ];
    for (const each of new Set(times))
      if (each !== null) facts.push({ kind: 'probeKill', atMs: each, pod, message });
  }
  // The kubelet also says "Stopping container" when it restarts a container, so that shows a deletion only if the pod is gone.
  const isDeleted = isGone && reason === 'Killing' && message.startsWith('Stopping container');
  const period = { fromMs: atMs - 1_000, toMs: atMs + defaultGraceMs };
  if (isDeleted || reason === 'Evicted')
    facts.push({ kind: 'deleted', pod, reason: isDeleted ? '' : reason, ...period });
}
