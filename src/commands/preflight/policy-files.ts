/** `lockwarden preflight -o policies`: writes the recommended policies into a folder, together with tests for them. */
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { usageError } from '../../runtime/errors.ts';
import type { PreflightReport } from './preflight-report.ts';
import { policyFileName, recommendedPolicies } from './policies.ts';

const folder = 'lockwarden-policies';

/**
 * The folder may contain the user's edits. `preflight` also calls this before it watches the cluster, to fail early.
 * @throws LockwardenError
 */
export function requireNewFolder(): void {
  if (!existsSync(folder)) return;
  throw usageError(`the folder \`${folder}\` exists: delete or rename it, or go to another folder`);
}

/** Resolves to a message that says how to review and apply them. */
export async function writePolicyFiles(report: PreflightReport): Promise<string> {
  requireNewFolder();
  const { policies, suite } = recommendedPolicies(report);
  await mkdir(folder);
  await writeFile(join(folder, policyFileName), policies);
  await writeFile(join(folder, 'suite.locktest.yaml'), suite);
  return `${report.conclusion.sentence}

The recommended policies are in ${folder}. They let every rejected writer pass, also a thief.
So go through them one writer at a time, and keep only those whose writes were right. Then test and apply them:

  lockwarden test ${folder}
  kubectl apply -f ${join(folder, policyFileName)}
`;
}
