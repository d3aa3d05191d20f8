/** `lockwarden preflight -o policies`: the recommended policies as files, with tests that they pass. */
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { usageError } from '../../../runtime/errors.ts';
import type { PreflightReport } from '../../history/preflight-report.ts';
import { recommendedPolicyFileName, recommendedPolicies } from '../../inspect/preflight/policies.ts';

const folder = 'lockwarden-policies';

/**
 * Rejects an output folder that exists, because it may contain the user's edits. It is also called before a long watch.
 * @throws LockwardenError
 */
export function throwIfOutputFolderExists(): void {
  if (!existsSync(folder)) return;
  throw usageError(`the folder \`${folder}\` exists: delete or rename it, or go to another folder`);
}

/** Writes the files. Resolves to a message with the next steps. */
export async function writeRecommendedPolicyFiles(report: PreflightReport): Promise<string> {
  throwIfOutputFolderExists();
  const { policies, suite } = recommendedPolicies(report);
  await mkdir(folder);
  await writeFile(join(folder, recommendedPolicyFileName), policies);
  await writeFile(join(folder, 'suite.locktest.yaml'), suite);
  return `${report.conclusion.sentence}

The recommended policies are in ${folder}. They let every rejected writer pass, also a thief.
So go through them one writer at a time, and keep only those whose writes were right. Then test and apply them:

  lockwarden test ${folder}
  kubectl apply -f ${join(folder, recommendedPolicyFileName)}
`;
}
