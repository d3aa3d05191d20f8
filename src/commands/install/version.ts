/** Keeps a run that is meant to change a component or the mode from also changing the version, and says which version it installs. Pure. */
import { usageError } from '../../runtime/errors.ts';
import { inlineStep } from '../../text/print/advice.ts';
import type { Installed } from './installed.ts';
import { modeOf } from './mode.ts';
import { componentsFor, type InstallRequest } from './plan.ts';

/**
 * Throws if the flags change a component or the mode of another version's installation. Whoever has updated a checkout, or uses a
 * colleague's, would upgrade or go back without meaning to. Flags that only repeat what is installed pass, so scripts can keep them.
 *
 * @throws LockwardenError `UsageInvalid`
 */
export function requireOneChange(request: InstallRequest, installed: Installed, version: string): void {
  // `npm run deploy` exists to install its checkout, and must be given all components each time.
  if (!request.components.keepsInstalled || installed.version === null || installed.version === version)
    return;
  const change = changeOf(request, installed);
  if (change === null) return;
  throw usageError(
    `the cluster has lockwarden ${installed.version}, and this command is ${version}, so changing ${change} would also change the version; nothing was changed. First run ${inlineStep`lockwarden install`} without the flags for components and the mode, and then this command again. To stay on ${installed.version}, use the command of that version`,
  );
}

function changeOf(request: InstallRequest, installed: Installed): string | null {
  if (changesMode(request, installed)) return 'the mode';
  const { before, components } = componentsFor(request, installed);
  const listOf = (all: readonly string[]): string => all.filter((each) => each !== 'audit-only').join();
  return listOf(before) === listOf(components) ? null : 'the components';
}

function changesMode(
  { components: { added, removed } }: InstallRequest,
  { enforcement, lost }: Installed,
): boolean {
  // The flag then only says what the mode was, and a repair needs it.
  if (lost.mode) return false;
  const mode = modeOf(enforcement);
  return (
    (added.includes('audit-only') && mode !== 'Audit') || (removed.includes('audit-only') && mode !== 'Deny')
  );
}

export function describeVersions({ version: from }: Installed, version: string): readonly string[] {
  if (from === null) return [];
  return [from === version ? `Version: ${from}, as before` : `Version: from ${from} to ${version}`];
}
