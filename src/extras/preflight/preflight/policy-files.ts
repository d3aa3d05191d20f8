/** `lockwarden preflight -o policies`: writes the recommended policies into a folder, together with tests for them. */
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { usageError } from '../../../runtime/errors.ts';
import { shellStep } from '../../../text/print/advice.ts';
import type { PreflightReport } from './preflight-report.ts';
import { policyFileName, recommendedPolicies } from './policies.ts';

const folder = 'lockwarden-policies';

/**
 * Checks that the output folder does not exist, because it may contain the user's edits. `preflight` also calls this before it watches the
 * cluster, to fail early.
 *
 * @throws LockwardenError
 */
export function requireNewFolder(): void {
  if (!existsSync(folder)) return;
  throw usageError(`the folder \`${folder}\` exists: delete or rename it, or go to another folder`);
}

/** Writes the policies and their tests, and resolves to a message that says how to review and apply them. */
export async function writePolicyFiles(report: PreflightReport): Promise<string> {
  requireNewFolder();
  const recommended = recommendedPolicies(report);
  if (recommended === null)
    return `${report.conclusion.sentence}\n\nThere is no policy to recommend, so nothing was written.\n`;
  const { policies, suite } = recommended;
  await mkdir(join(folder, 'tests'), { recursive: true });
  await writeFile(join(folder, policyFileName), policies);
  await writeFile(join(folder, 'tests', `${folder}.locktest.yaml`), suite);
  const lines = [
    `The recommended policies are in ${folder}. They change only the locks that they name.`,
    report.suggestedPolicies !== '' &&
      'A rejected writer may be a thief. Keep only the exceptions for those whose writes were right.',
    report.strictPolicies !== '' && 'The profile Strict rejects more than the defaults do.',
  ];
  return `${report.conclusion.sentence}

${lines.filter((line) => line !== false).join('\n')}
Read them. Then test and apply them:

  lockwarden test ${folder}
  ${shellStep`kubectl apply -f ${join(folder, policyFileName)}`}
`;
}
