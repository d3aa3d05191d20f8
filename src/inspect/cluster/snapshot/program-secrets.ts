/** Finds the Secrets from which lockwarden's pods get their program. Pure. */
import type { Deployment, ReplicaSet } from '../../../kube-client/objects.ts';

export const programSecretPrefix = 'lockwarden-program-';

/** The names of those Secrets. Empty if the pods get their program from an image. */
export function programSecretsOf({ spec }: Deployment | ReplicaSet): readonly string[] {
  return (spec?.template?.spec?.volumes ?? [])
    .flatMap(({ projected }) => projected?.sources ?? [])
    .flatMap(({ secret }) => secret?.name ?? [])
    .filter((name) => name.startsWith(programSecretPrefix));
}
