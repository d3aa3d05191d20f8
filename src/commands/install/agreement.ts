/**
 * Compares a saved file with the cluster. Somebody may have changed either one alone, and only they know which is right. So a setting that
 * differs must be named by a flag. Pure.
 */
import { usageError } from '../../runtime/errors.ts';
import { nameOfComponent } from './components.ts';
import type { Installed } from './installed.ts';
import { modeOf } from './mode.ts';
import { componentsFor, type InstallRequest } from './plan.ts';
import type { SavedFile } from './saved-file.ts';
import { keptSource, type ShippedImage, type Source } from './source.ts';

/** Throws if the new manifests would change the cluster's mode, components or image unasked. @throws LockwardenError `UsageInvalid` */
export function requireAgreement(
  request: InstallRequest,
  { name, installed: saved }: SavedFile,
  live: Installed,
  shipped: ShippedImage,
): void {
  const differences = [
    ...modeDifferences(request, saved, live),
    ...componentDifferences(request, saved, live),
    ...imageDifferences(request, saved, live, shipped),
  ];
  if (differences.length === 0) return;
  throw usageError(
    `\`${name}\` differs from the cluster, so nothing was printed. Check that your context is the file’s cluster. ${differences.join('. ')}`,
  );
}

function modeDifferences({ components }: InstallRequest, saved: Installed, live: Installed): string[] {
  const isNamed = [...components.added, ...components.removed].includes('audit-only');
  const inFile = modeOf(saved.enforcement);
  const inCluster = modeOf(live.enforcement);
  if (isNamed || live.lost.mode || inFile === inCluster) return [];
  const step = {
    Deny: 'add --no-audit-only',
    Audit: 'add --audit-only',
    Warn: 'give the Namespace in the file the same label',
  }[inCluster];
  return [
    `The mode is ${inFile} in the file, and ${inCluster} in the cluster; to keep the cluster’s, ${step}`,
  ];
}

function componentDifferences(request: InstallRequest, saved: Installed, live: Installed): string[] {
  if (live.lost.components) return [];
  const namesIn = (installed: Installed): ReadonlySet<string> =>
    new Set(
      componentsFor(request, installed)
        .components.filter((each) => each !== 'audit-only')
        .map(nameOfComponent),
    );
  const missing = [...namesIn(live).difference(namesIn(saved))].join(' ');
  const extra = [...namesIn(saved).difference(namesIn(live))].join(' ');
  return [
    ...(missing === '' ? [] : [`The file lacks components; to keep them, add --component ${missing}`]),
    ...(extra === '' ? [] : [`The cluster lacks components; to do without, add --remove-component ${extra}`]),
  ];
}

function imageDifferences(
  { resolveImage, nodeImage }: InstallRequest,
  saved: Installed,
  live: Installed,
  shipped: ShippedImage,
): string[] {
  if (resolveImage !== null || nodeImage !== null || live.lost.image) return [];
  const flagOf = ({ deployment, record }: Installed): string =>
    flagFor(keptSource(deployment, shipped, record?.source), shipped);
  if (flagOf(saved) === flagOf(live)) return [];
  return [`The images differ; to keep the cluster’s, add ${flagOf(live)}`];
}

function flagFor({ kind, image }: Source, shipped: ShippedImage): string {
  if (kind === 'image') return `--image ${image ?? shipped.image}`;
  return image === null ? '--node-image' : `--node-image ${image}`;
}
