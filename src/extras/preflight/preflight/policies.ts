/** Builds the policies that `lockwarden preflight` recommends, and a test suite that those policies pass. Pure. */
import { parseAllDocuments } from 'yaml';
import type { PreflightReport } from './preflight-report.ts';
import { apiVersion, type ClusterLockPolicySpec } from '../../../policy/api.ts';
import { isIstioLock } from '../../../policy/built-in.ts';
import { formatAsYaml } from '../../../text/print/data.ts';

export const policyFileName = 'policy.yaml';

/**
 * The recommended policies and their test suite, both as YAML. Each policy names its locks, because audit-only belongs to the installation.
 * Null if no lock needs a policy.
 */
export function recommendedPolicies(report: PreflightReport): {
  readonly policies: string;
  readonly suite: string;
} | null {
  const policies = [report.suggestedPolicies, report.strictPolicies]
    .filter((each) => each !== '')
    .join('---\n');
  return policies === '' ? null : { policies, suite: suiteFor(policies) };
}

interface Policy {
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly spec: ClusterLockPolicySpec;
}

/** One test per policy, on the first lock that it names. */
function suiteFor(policies: string): string {
  const tests = parseAllDocuments(policies).map((document) => testOf(document.toJS() as Policy));
  const lock = { start: { holder: 'leader' } };
  return formatAsYaml({ apiVersion, kind: 'LockTest', policies: [`../${policyFileName}`], lock, tests });
}

function testOf({ metadata, spec }: Policy): object {
  const { kinds, namespaces, names } = spec.match ?? {};
  const namespace = metadata.namespace ?? namespaces?.[0] ?? '';
  const lock = { kind: kinds?.[0] ?? 'Lease', namespace, name: names?.[0] ?? '' };
  const usual = isIstioLock(lock) && spec.profile === undefined ? 'Warn' : 'Deny';
  const early = spec.rules?.find(({ reason }) => reason === 'PrematureTakeover')?.enforcement ?? usual;
  const isRejected = early === 'Deny';
  return {
    name: `${metadata.name}: ${isRejected ? 'a takeover waits for the end of the lease' : 'an early takeover is recorded'}`,
    lock,
    steps: [
      { at: '2s', actor: 'leader', action: 'renew', expect: 'allow' },
      {
        at: '5s',
        actor: 'rival',
        action: 'takeOver',
        expect: { [early.toLowerCase()]: 'PrematureTakeover' },
      },
      // This takeover comes from whoever does not hold the lock after the early one.
      { at: '30s', actor: isRejected ? 'rival' : 'leader', action: 'takeOver', expect: 'allow' },
    ],
  };
}
