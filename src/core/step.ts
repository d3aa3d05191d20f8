/** The commands that both replicas and the command line advise. `text/print/advice.ts` prints them for the user's shell and cluster. */
import type { PodRef } from './facts.ts';
import type { LockRef } from './lock.ts';

/** A program and its arguments, without quotes, and without flags for the cluster. */
export type Step = readonly string[];

export type StepFormatter = (step: Step) => string;

export function releaseStep({ kind, namespace, name }: LockRef, flags: Step = []): Step {
  return [
    'lockwarden',
    'release',
    `${kind.toLowerCase()}/${name}`,
    '-n',
    namespace,
    ...flags,
    '--reason',
    'TEXT',
  ];
}

/**
 * The advice for a lock whose holder may still work. Only a person can know that it does not, so the safe step comes first. A successor may
 * lead by the time that the node is off, so the release is forced only for this holder. Without an identity that needs no quotes, it is not
 * forced, and the command shows who holds the lock then.
 */
export function waitOrForce(
  lock: LockRef,
  holder: string | null,
  format: StepFormatter = (step) => step.join(' '),
): string {
  const flags = holder !== null && /^\w[\w.:/@-]{0,255}$/.test(holder) ? ['--holder', holder, '--force'] : [];
  return `wait until the lease expires, or once the holder's node is off: ${format(releaseStep(lock, flags))}`;
}

export function deletePodStep({ namespace, name }: PodRef): Step {
  return ['kubectl', 'delete', 'pod', name, '-n', namespace];
}

export const deleteWebhookStep: Step = ['kubectl', 'delete', 'validatingwebhookconfiguration', 'lockwarden'];
