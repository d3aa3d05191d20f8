/** Says what an installation has lost, and which of that a run cannot bring back. Pure. */
import { usageError } from '../../runtime/errors.ts';
import { joinWords } from '../../text/print/words.ts';
import { nameOfComponent, narrowingComponents, ordered, policyComponents } from './components.ts';
import type { Installed } from './installed.ts';
import type { InstallRequest } from './plan.ts';

/**
 * Throws if an installation does not list its components, unless the flags add or remove each one that takes permissions away. So none of
 * those is lost by omission, and a run that is only meant to add one component is not taken for the whole list.
 *
 * @throws LockwardenError `UsageInvalid`
 */
export function requireKnownComponents(
  { components: { added, removed, keepsInstalled } }: InstallRequest,
  { lost }: Installed,
  namespace: string,
): void {
  const named = [...added, ...removed];
  if (!lost.components || !keepsInstalled || narrowingComponents.every((each) => named.includes(each)))
    return;
  throw usageError(
    `lockwarden in \`${namespace}\` does not declare its components, so nothing was changed. Name all that it has with --component. ${joinWords(narrowingComponents)} narrow its account, so name each of them with --remove-component if it does not have it (docs/install.md#repair)`,
  );
}

/**
 * Warns of what was deleted with the namespace, the Deployment or a CRD, and names the declared components that this run leaves out.
 * @param kept the components of this run, and those that the user removes
 */
export function describeLosses(installed: Installed, kept: readonly string[]): readonly string[] {
  return [
    ...lostWithNamespace(installed),
    ...lostWithDeployment(installed),
    ...lostWithCrds(installed),
    ...leftOut(installed, kept),
  ];
}

function lostWithNamespace({ lost }: Installed): readonly string[] {
  if (!lost.namespace) return [];
  return [
    'Warning: lockwarden’s namespace was deleted. Your edits, labels and Secrets there do not come back, nor does a suspension',
  ];
}

function lostWithDeployment({ lost }: Installed): readonly string[] {
  if (!lost.image) return [];
  return [
    'Warning: the former image is not known, because the Deployment is gone. If you had named one, name it again',
  ];
}

function lostWithCrds({ lost: { kinds, components } }: Installed): readonly string[] {
  if (kinds.length === 0) return [];
  // An installation that declares nothing may never have had them.
  return components
    ? [
        `Warning: the cluster has no CRD for ${joinWords(kinds, 'or')}. If one was deleted, so were its objects. Then apply yours again`,
      ]
    : [`Warning: every ${joinWords(kinds)} was deleted with its CRD. Apply your own again after this run`];
}

/** A line for each declared component that this run drops unasked. */
function leftOut({ declared, components }: Installed, kept: readonly string[]): readonly string[] {
  const isKept = (each: string): boolean => ordered([...kept, each]).join() === ordered(kept).join();
  return declared
    .filter((each) => !isKept(each))
    .map((each) => {
      const why = components.includes(each) ? 'this run does not name it' : 'its policy was deleted';
      const name = nameOfComponent(each);
      return `Leaving out the component ${name}, because ${why} (to have it: --component ${name})`;
    });
}

/** The components whose policy must be applied again, because it went with its CRD. */
export function lostPolicyComponents({ lost, components }: Installed): readonly string[] {
  return lost.kinds.includes('ClusterLockPolicy')
    ? components.filter((each) => each in policyComponents)
    : [];
}

/**
 * The added components whose policy is applied afresh. If the list of components was lost, the user must name the installed ones too. Those
 * do not count, so that their policies keep their edits.
 */
export function renewedComponents(
  { lost, components }: Installed,
  added: readonly string[],
): readonly string[] {
  return lost.components ? added.filter((each) => !components.includes(each)) : added;
}
