/** Chooses what the pods run: an image of lockwarden, or this command's program on an image of Node. Pure. */
import { parseJson, textAt } from '../../general/json.ts';
import { defaultImageKey } from '../../inspect/cluster/snapshot/mode-source.ts';
import { programSecretsOf } from '../../inspect/cluster/snapshot/program-secrets.ts';
import { placeholderRepository } from '../../inspect/cluster/checks/no-image.ts';
import type { Container, Deployment } from '../../kube-client/objects.ts';
import { lastAppliedKey } from '../../core/last-applied.ts';
import { writersOf } from '../../kube-client/owner.ts';
import { usageError } from '../../runtime/errors.ts';

/**
 * What the pods run: an `image` of lockwarden, or the `program` from Secrets on an image of Node. A null image is the default one, which a
 * later version may replace.
 */
export type Source = Readonly<{ kind: 'image' | 'program'; image: string | null }>;

/** The image in the shipped manifests. Unless it is published, it is a placeholder. */
export interface ShippedImage {
  readonly image: string;
  readonly isPublished: boolean;
}

export function imageIn(manifests: string): ShippedImage {
  const image = /^ +image: (\S+)/m.exec(manifests)?.[1] ?? placeholderRepository;
  return { image, isPublished: repositoryOf(image) !== placeholderRepository };
}

/**
 * Chooses the source for a run without `--image` and `--node-image`: it keeps the user's earlier choice, or else takes this version's
 * default.
 * @throws LockwardenError `UsageInvalid`
 */
export function keptSource(
  deployment: Deployment | null,
  shipped: ShippedImage,
  recorded: Source | null = null,
): Source {
  if (recorded === null) return sourceIn(deployment, shipped);
  const isByInstaller = deployment?.metadata?.annotations?.[defaultImageKey] !== undefined;
  const live = isByInstaller ? sourceIn(deployment, shipped) : null;
  // `kubectl set image` changes the image, but not where the program comes from.
  if (live?.kind === recorded.kind) return live;
  return recorded.kind === 'image' && recorded.image === null ? sourceIn(null, shipped) : recorded;
}

const officialNode = /^(?:docker\.io\/library\/)?node[:@]/;

/** Reads from the Deployment what its pods run. An image that the installer chose counts as the default, which this version replaces. */
function sourceIn(deployment: Deployment | null, shipped: ShippedImage): Source {
  const fresh: Source = { kind: shipped.isPublished ? 'image' : 'program', image: null };
  if (deployment === null) return fresh;
  const installersImage = deployment.metadata?.annotations?.[defaultImageKey];
  const image = askedImageOf(deployment, installersImage);
  // Whoever replaces a registry throughout a saved file also changes the annotation. So the repository must be the default one too.
  const isNoted = image === installersImage;
  if (programSecretsOf(deployment).length > 0)
    return { kind: 'program', image: isNoted && officialNode.test(image) ? null : image };
  const isMoved = shipped.isPublished && repositoryOf(image) !== repositoryOf(shipped.image);
  if (installersImage !== undefined) return isNoted && !isMoved ? fresh : { kind: 'image', image };
  if (repositoryOf(image) === repositoryOf(shipped.image)) return fresh;
  // It may come from a kustomization with patches, which the shipped manifests would undo.
  throw usageError(
    `lockwarden runs your own image \`${image}\`, so nothing was changed. Upgrade it in the way that you installed it, but without audit-only if you now enforce. Or replace its manifests with this command: give --image IMAGE, or --node-image to run this command’s program`,
  );
}

const imageField = ['spec', 'template', 'spec', 'containers', 'k:{"name":"lockwarden"}', 'image'];
/** Matches the field managers that store what they send in kubectl's annotation. */
const recordingWriter = /^(?:lockwarden|kubectl-client-side-apply)$/;
/** Matches the field managers of rollbacks, other ways to apply manifests, and policy engines. Any other one may be a person's editor. */
const knownImageWriter = /^kubectl(?:-create)?$|controller|kyverno/;

/** The image as it was applied, before a mutating policy moved it to a mirror or pinned its digest, as it will do with the next one. */
function askedImageOf(deployment: Deployment, installersImage: string | undefined): string {
  const live = replicaContainerOf(deployment)?.image ?? '';
  const sent = parseJson(textAt(deployment, 'metadata', 'annotations', lastAppliedKey));
  const applied = replicaContainerOf(sent ?? {})?.image;
  const writers = writersOf(deployment, imageField).filter((each) => !recordingWriter.test(each));
  if (applied !== undefined && writers.length === 0 && deployment.metadata?.managedFields) return applied;
  if (!writers.every((each) => knownImageWriter.test(each))) return live;
  const nameAndTagOf = (image = ''): string => image.replaceAll(/^.*\/|@.*/g, '');
  return [applied, installersImage].find((each) => nameAndTagOf(each) === nameAndTagOf(live)) ?? live;
}

function replicaContainerOf(deployment: Deployment): Container | undefined {
  return deployment.spec?.template?.spec?.containers?.find(({ name }) => name === 'lockwarden');
}

function repositoryOf(image: string): string {
  return image.replace(/@.*/, '').replace(/:[^:/]*$/, '');
}
