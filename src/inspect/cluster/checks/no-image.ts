/** The placeholder that the repository's manifests have for an image, because none is published, and advice for a pod that has it. */
import { inlineStep } from '../../../text/print/advice.ts';

/** The placeholder's name, by which a kustomization or a release finds the image in order to replace it. */
export const placeholderRepository = 'ghcr.io/lockwarden/lockwarden';

/**
 * The end of the placeholder, after its tag. It is no valid digest, so the kubelet asks no registry, and quotes it in the pod's Event.
 *
 * LIMIT: kustomize recognises the image only if the digest begins with `sha256:`, and has no spaces.
 */
export const placeholderDigest =
  '@sha256:NO-IMAGE--run-lockwarden-install--or-set-newName-and-newTag-in-your-kustomization';

/** Why a pod with this image cannot start, and what to do. Null if it is not the placeholder. */
export function explainPlaceholder(image: string): string | null {
  if (!image.endsWith(placeholderDigest)) return null;
  return image.startsWith(`${placeholderRepository}:`)
    ? `the manifests of a checkout name no image. Run ${inlineStep`lockwarden install`}, which needs none, or name your own in a kustomization (docs/reference/installation.md#with-kustomize)`
    : 'the image has a new name, but no tag of its own. Add `newTag` beside `newName` in your kustomization, and apply it again';
}
