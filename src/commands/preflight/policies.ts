/** Builds the policies that `lockwarden preflight` recommends, and a test suite that those policies pass. Pure. */
import { parseAllDocuments } from 'yaml';
import type { PreflightReport } from './preflight-report.ts';
import { apiVersion, type ClusterLockPolicySpec } from '../../policy/api.ts';
import { formatAsYaml } from '../../text/print/data.ts';

export const policyFileName = 'policy.yaml';

/** Both are YAML. */
export function recommendedPolicies(report: PreflightReport): {
  readonly policies: string;
  readonly suite: string;
} {
  const isAuditOnly = report.conclusion.startWith === 'audit-only';
  const documents = [basePolicy(isAuditOnly), report.suggestedPolicies, report.strictPolicies];
  const policies = documents.filter((document) => document !== '').join('---\n');
  return { policies, suite: suiteFor(policies, isAuditOnly) };
}

function basePolicy(isAuditOnly: boolean): string {
  const comment = isAuditOnly
    ? 'Records what would be rejected, and rejects nothing. Delete it once all clients are fixed or have an exception.'
    : 'The built-in defaults, stated explicitly.';
  const spec = isAuditOnly ? { enforcement: 'Audit' } : { profile: 'Compatible' };
  const policy = { apiVersion, kind: 'ClusterLockPolicy', metadata: { name: 'preflight' }, spec };
  return `# ${comment}\n${formatAsYaml(policy)}`;
}

interface Policy {
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly spec: ClusterLockPolicySpec;
}

/** One test per policy, on the first lock that it names. */
function suiteFor(policies: string, isAuditOnly: boolean): string {
  const early = isAuditOnly ? 'audit' : 'deny';
  const tests = parseAllDocuments(policies).map((document) => {
    const { metadata, spec } = document.toJS() as Policy;
    const { kinds, namespaces, names } = spec.match ?? {};
    return {
      name: `${metadata.name}: ${isAuditOnly ? 'an early takeover is recorded' : 'a takeover waits for the end of the lease'}`,
      lock: { kind: kinds?.[0], namespace: metadata.namespace ?? namespaces?.[0], name: names?.[0] },
      steps: [
        { at: '2s', actor: 'leader', action: 'renew', expect: 'allow' },
        { at: '5s', actor: 'rival', action: 'takeOver', expect: { [early]: 'PrematureTakeover' } },
        // The actor must not hold the lock. In audit-only mode that is `leader`, because the rival's early takeover has succeeded.
        { at: '30s', actor: isAuditOnly ? 'leader' : 'rival', action: 'takeOver', expect: 'allow' },
      ],
    };
  });
  const lock = { start: { holder: 'leader' } };
  return formatAsYaml({ apiVersion, kind: 'LockTest', policies: [policyFileName], lock, tests });
}
