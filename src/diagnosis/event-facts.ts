/** Reads evidence from core Events: lockwarden's incidents, client-go's elections, and the kubelet's stops. */
import { parseJson, textAt } from '../locks/json.ts';
import { printable } from '../print/text.ts';
import { textMax, type Evidence } from './evidence.ts';
import { addObserved, incidentAnnotation, parseObserved } from './incident-record.ts';
import { podOfHolder, timeAt, usualGraceMs } from './pod-facts.ts';

export function addEvent(evidence: Evidence, event: unknown): void {
  const [kind = '', namespace = '', name = ''] = ['kind', 'namespace', 'name'].map((key) =>
    textAt(event, 'involvedObject', key),
  );
  // A user who may write Events in one namespace must not be able to make up incidents in another.
  if (namespace !== textAt(event, 'metadata', 'namespace')) return;
  const lock = `${kind.toLowerCase()}/${namespace}/${name}`;
  const observed = parseObserved(parseJson(textAt(event, 'metadata', 'annotations', incidentAnnotation)));
  if (observed?.loss.lock === lock) addObserved(evidence, observed);

  const [reason, message] = [textAt(event, 'reason'), textAt(event, 'message')];
  const atMs = timeAt(event, 'lastTimestamp') ?? timeAt(event, 'eventTime');
  if (atMs === null) return;
  // SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/resourcelock/leaselock.go (RecordEvent)
  if (reason === 'LeaderElection' && kind === 'Lease' && message.endsWith(' became leader')) {
    const holder = printable(message.slice(0, -' became leader'.length), textMax);
    const pod = podOfHolder(lock, holder);
    evidence.acquisitions.push({ lock, atMs, holder, pod, isElection: true, isLogged: false });
  }
  // A failed probe has the same reason, but another message.
  const isStopped = reason === 'Killing' && message.startsWith('Stopping container');
  if (kind === 'Pod' && (isStopped || reason === 'Evicted')) {
    const period = { fromMs: atMs - 1_000, toMs: atMs + usualGraceMs };
    evidence.facts.push({
      kind: 'deleted',
      pod: `${namespace}/${name}`,
      reason: isStopped ? '' : reason,
      ...period,
    });
  }
}
