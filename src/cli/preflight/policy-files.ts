/** `lockwarden preflight -o policies`: the recommended policies as files, with tests that they pass. */
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { usageError } from '../../errors.ts';
import type { PreflightReport } from '../../history/preflight-report.ts';
import { apiVersion, type ClusterLockPolicySpec } from '../../policy/api.ts';
import { yaml } from '../../print/data.ts';

const folder = 'lockwarden-policies';
const policyFile = 'policy.yaml';

/** Also called before a long watch. @throws LockwardenError if the folder exists, because it may contain the user's edits */
export function refuseExisting(): void {
  if (!existsSync(folder)) return;
  throw usageError(`the folder \`${folder}\` exists: delete or rename it, or go to another folder`);
}

/** Writes the files. Resolves to a message with the next steps. */
export async function writePolicies(report: PreflightReport): Promise<string> {
  refuseExisting();
  const isAuditOnly = report.conclusion.startWith === 'audit-only';
  const documents = [basePolicy(isAuditOnly), report.suggestedPolicies, report.strictPolicies];
  const policies = documents.filter((document) => document !== '').join('---\n');
  await mkdir(folder);
  await writeFile(join(folder, policyFile), policies);
  await writeFile(join(folder, 'suite.locktest.yaml'), suiteFor(policies, isAuditOnly));
  return `${report.conclusion.sentence}

The recommended policies are in ${folder}. Read them, then test and apply them:

  lockwarden test ${folder}
  kubectl apply -f ${join(folder, policyFile)}
`;
}

function basePolicy(isAuditOnly: boolean): string {
  const comment = isAuditOnly
    ? 'Records what would be refused, and refuses nothing. Delete it once all clients are fixed or have an exception.'
    : 'The built-in defaults, stated explicitly.';
  const spec = isAuditOnly ? { enforcement: 'Audit' } : { profile: 'Compatible' };
  const policy = { apiVersion, kind: 'ClusterLockPolicy', metadata: { name: 'preflight' }, spec };
  return `# ${comment}\n${yaml(policy)}`;
}

interface Policy {
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly spec: ClusterLockPolicySpec;
}

/** A suite with one test per policy, on the first lock that the policy names. */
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
        // The actor that does not hold the lock at that point.
        { at: '30s', actor: isAuditOnly ? 'leader' : 'rival', action: 'takeOver', expect: 'allow' },
      ],
    };
  });
  const lock = { start: { holder: 'leader' } };
  return yaml({ apiVersion, kind: 'LockTest', policies: [policyFile], lock, tests });
}
