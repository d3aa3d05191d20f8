/** Whether lockwarden protects a cluster, and what is wrong, from what the API server says about it. Pure. */
import { arrayAt, objectAt } from '../../api-server/json.ts';
import { guardLeaseName } from '../../cel/switch-policies.ts';
import { describeLock } from '../../core/lock.ts';
import { span } from '../../core/span.ts';
import { recordOf } from '../../election/record.ts';
import { problemsOf } from '../../history/lock-rows.ts';
import { instantOf } from '../../locks/recorded-time.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import { instant } from '../../print/words.ts';
import { guardSeconds } from '../../serve/heartbeat-record.ts';
import { factsOf } from '../certs/facts.ts';
import { statusOf } from '../certs/report.ts';
import type { Installation } from '../cluster/installation.ts';
import type { ClusterView } from '../locks/cluster-view.ts';

/** The last time that an API server is known to have asked lockwarden. */
interface Proof {
  readonly at: string;
  readonly ageMs: number;
  readonly replica: string;
}

/** Instants as `2026-01-02T03:04:05Z`, in the API server's time. Null: it is not known. */
export interface ClusterStatus {
  readonly namespace: string;
  readonly at: string;
  readonly protected: boolean;
  /** Why it is not protected; null: it is. */
  readonly why: string | null;
  readonly lastProof: Proof | null;
  readonly replicas: readonly { readonly name: string; readonly version: string; readonly leads: boolean }[];
  readonly certificates: {
    readonly ok: boolean;
    readonly notAfter: string | null;
    readonly findings: readonly string[];
  };
  /** Whether the API server protects Leases while lockwarden is down. */
  readonly switch: 'Ready' | 'Awake' | 'Off' | 'Unknown';
  readonly invalidPolicies: readonly { readonly policy: string; readonly faults: readonly string[] }[];
  readonly locks: {
    readonly count: number;
    readonly problems: readonly { readonly lock: string; readonly code: string; readonly message: string }[];
  };
  /** Messages about data that could not be read. */
  readonly limits: readonly string[];
}

/** `standsIn` is null if RBAC denies reading the switch. The caller adds the limits. */
export function clusterStatus(
  installation: Installation,
  standsIn: boolean | null,
  view: ClusterView,
): Omit<ClusterStatus, 'limits'> {
  const rows = view.rows();
  const certs = statusOf(factsOf(installation));
  const why = whyUnprotected(installation);
  const proof = lastProof(installation);
  const running = (certs.replicas ?? []).filter(({ lives }) => lives);
  // A replica that runs alone keeps its certificates in memory. The proof shows that they work.
  const isAlone = why === null && certs.replicas?.length === 0;
  const findings = isAlone ? [] : certs.findings;
  return {
    namespace: installation.namespace,
    at: instant(installation.nowMs),
    protected: why === null,
    why,
    lastProof: proof,
    replicas: running.map(({ name, version, leads }) => ({ name, version, leads })),
    certificates: { ok: findings.length === 0, notAfter: certs.leaf?.notAfter ?? null, findings },
    switch: switchState(standsIn, proof),
    invalidPolicies: [...view.store.policies]
      .filter(({ faults }) => faults.length > 0)
      .map(({ ref, faults }) => ({
        policy: describePolicy(ref),
        faults: faults.map(({ field, why: fault }) => `${field}: ${fault}`),
      })),
    locks: {
      count: rows.length,
      problems: rows.flatMap((row) => problemsOf(row).map((each) => ({ lock: describeLock(row), ...each }))),
    },
  };
}

/** Null: the API server asks lockwarden, so the cluster is protected. */
export function whyUnprotected(installation: Installation): string | null {
  const { namespace, namespaceExists, configuration, heartbeat } = installation;
  if (!namespaceExists) return `the namespace \`${namespace}\` does not exist: give lockwarden’s own with -n`;
  if (configuration.kind === 'missing')
    return 'the webhook configuration `lockwarden` does not exist: apply lockwarden’s manifests';
  if (configuration.kind === 'found' && arrayAt(configuration.object, 'webhooks').length === 0)
    return 'the webhook configuration `lockwarden` has no entries yet: the leader fills it in once it can serve';
  if (heartbeat.kind === 'refused') return `the last proof cannot be read: ${heartbeat.why}`;
  if (heartbeat.kind === 'missing')
    return `\`lease/${guardLeaseName}\` does not exist, so there is no proof: no replica runs, or they run with --stand-in=false`;
  const proof = lastProof(installation);
  const advice = 'the log of a replica says why: `canary not proven`';
  if (proof === null) return `no API server has asked lockwarden yet; ${advice}`;
  if (proof.replica === '') return `the last replica was stopped ${span(proof.ageMs)} ago`;
  return isFresh(proof) ? null : `no API server has asked lockwarden for ${span(proof.ageMs)}; ${advice}`;
}

function switchState(standsIn: boolean | null, proof: Proof | null): ClusterStatus['switch'] {
  if (standsIn === null) return 'Unknown';
  if (!standsIn) return 'Off';
  return isFresh(proof) ? 'Ready' : 'Awake';
}

/** The switch sleeps while this holds, even if the webhook configuration has just been deleted. */
function isFresh(proof: Proof | null): boolean {
  return proof !== null && proof.replica !== '' && Math.abs(proof.ageMs) <= guardSeconds * 1_000;
}

function lastProof({ heartbeat, nowMs }: Installation): Proof | null {
  if (heartbeat.kind !== 'found') return null;
  const { holder, renewTime } = recordOf(objectAt(heartbeat.object, 'spec'));
  const atMs = instantOf(renewTime);
  return atMs === null ? null : { at: instant(atMs), ageMs: nowMs - atMs, replica: holder };
}
