/**
 * Identifies the leader-election library that writes a lock. It is used only in reports, never for a verdict. The known formats come from
 * the recordings in test/fixtures/wire.
 */
import { asText, parseJson, asUnchecked, type JsonObject, type Unchecked } from '../../general/json.ts';
import { nodeLeaseNamespace } from '../../policy/built-in.ts';
import type { LockRecord, LockRef } from '../../core/lock.ts';
import { leaderAnnotation } from '../../core/locks/annotation.ts';
import { annotationOf, labelOf, specOf, type ElectionRecordFields } from '../../core/locks/fields.ts';

/**
 * How a library decides that a lease has expired: by the time since it observed the last change, as client-go does, or by comparing
 * `renewTime` with its own clock. Null if unknown.
 */
type JudgesBy = 'what it observed' | 'the recorded time' | 'other rules' | null;

export interface ElectionClient {
  readonly name: string;
  /**
   * How the library was recognised. `name`: by the user agent or field manager. `form`: guessed from the lock's fields, which other
   * libraries may write alike.
   */
  readonly by: 'name' | 'form';
  readonly judgesBy: JudgesBy;
}

export interface ClientEvidence {
  readonly lock: LockRef;
  /** The lock's object, as last seen while it had a holder. */
  readonly object: JsonObject;
  readonly record: LockRecord;
  /** The user agents and field managers of its holders. */
  readonly agents: Iterable<string>;
  /** Several `renewTime` values all had millisecond precision, which is typical of the official Java client. */
  readonly onlyMilliseconds: boolean;
}

/** The user agents of known libraries. The patterns also match the field manager, which the API server derives from the user agent. */
const knownAgents: readonly { agent: RegExp; name: string; judgesBy: JudgesBy }[] = [
  { agent: /^fabric8-kubernetes-client/, name: 'fabric8 (Java)', judgesBy: 'the recorded time' },
  { agent: /^Kubernetes Java Client/, name: 'official Java client', judgesBy: 'what it observed' },
  { agent: /^OpenAPI-Generator/, name: 'official Python client', judgesBy: 'what it observed' },
  { agent: /^kube-lease-manager-/, name: 'kube-lease-manager (Rust)', judgesBy: 'the recorded time' },
  { agent: /^controller-runtime(\/|$)/, name: 'controller-runtime', judgesBy: 'what it observed' },
  // SOURCE: https://github.com/kubernetes/client-go/blob/master/rest/config.go (buildUserAgent)
  { agent: /^[^/]+\/\S+ \([^)]*\) kubernetes\/\S+/, name: 'client-go', judgesBy: 'what it observed' },
];

/** Identifies the library that writes a lock, by its user agent or the lock's fields. Null if nothing fits. */
export function detectClient(traits: ClientEvidence): ElectionClient | null {
  const special = specialForm(traits);
  if (special !== null) return special;
  for (const agent of traits.agents) {
    const known = knownAgents.find((each) => each.agent.test(agent));
    if (known !== undefined) return { name: known.name, by: 'name', judgesBy: known.judgesBy };
  }
  return byRecord(traits);
}

/** Whether a lock has Apache Camel's label. Any writer can set it, so it is used only for advice, never to allow a takeover. */
export function hasCamelLabel(object: unknown): boolean {
  return labelOf(object, 'provider') === 'camel';
}

function form(name: string, judgesBy: JudgesBy = 'other rules'): ElectionClient {
  return { name, by: 'form', judgesBy };
}

/** Recognises programs that use locks by their own rules, whichever library they use. */
function specialForm({ lock, object, record }: ClientEvidence): ElectionClient | null {
  if (asText(specOf(object).strategy) !== '') return form('coordinated leader election', 'the recorded time');
  const istio =
    annotationOf(object, 'leader.istio.io/holder-key') !== undefined ||
    annotatedRecordOf(object).holderKey !== undefined;
  if (istio || (lock.namespace === 'istio-system' && lock.name.startsWith('istio-'))) return form('Istio');
  if (hasCamelLabel(object)) return form('Apache Camel');
  if (lock.namespace === nodeLeaseNamespace && record.holder === lock.name)
    return form('kubelet heartbeat', null);
  // SOURCE: https://github.com/kubernetes/kubernetes/blob/master/pkg/controlplane/instance.go (IdentityLeaseComponentLabelKey)
  if (labelOf(object, 'apiserver.kubernetes.io/identity') !== '') return form('API server heartbeat', null);
  return null;
}

function byRecord({ lock, object, record, onlyMilliseconds }: ClientEvidence): ElectionClient | null {
  const annotated = annotatedRecordOf(object);
  if (annotated.leaseDuration !== undefined) return form('fabric8 (Java)', 'the recorded time');
  if (asText(annotated.leaseDurationSeconds) !== '')
    return form('official Python client', 'what it observed');
  if (record.renewTime === null) return record.acquireTime === null ? null : form('Pekko or Akka', null);
  if (record.transitions === null) return form('Python, JavaScript or Elixir', null);
  if (onlyMilliseconds && lock.kind === 'Lease') return form('official Java client', 'what it observed');
  return record.leaseDurationMs === null || record.acquireTime === null
    ? null
    : form('client-go', 'what it observed');
}

function annotatedRecordOf(object: JsonObject): Unchecked<ElectionRecordFields> {
  const text = asText(annotationOf(object, leaderAnnotation));
  return text === '' ? {} : asUnchecked<ElectionRecordFields>(parseJson(text));
}
