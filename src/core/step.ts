/** The commands that both replicas and the command line advise. `text/print/advice.ts` prints them for the user's shell and cluster. */
import type { PodRef } from './facts.ts';
import type { LockRef } from './lock.ts';

/** A program and its arguments, without quotes, and without flags for the cluster. */
export type Step = readonly string[];

export type StepFormatter = (step: Step) => string;

export function releaseStep({ kind, namespace, name }: LockRef, { force = false } = {}): Step {
  const flags = [...(force ? ['--force'] : []), '--reason', 'TEXT'];
  return ['lockwarden', 'release', `${kind.toLowerCase()}/${name}`, '-n', namespace, ...flags];
}

/** The advice for a lock whose holder may still work. Only a person can know that it does not, so the safe step comes first. */
export function waitOrForce(lock: LockRef, format: StepFormatter = (step) => step.join(' ')): string {
  return `wait until the lease expires, or once the holder's node is off: ${format(releaseStep(lock, { force: true }))}`;
}

export function deletePodStep({ namespace, name }: PodRef): Step {
  return ['kubectl', 'delete', 'pod', name, '-n', namespace];
}

export const deleteWebhookStep: Step = ['kubectl', 'delete', 'validatingwebhookconfiguration', 'lockwarden'];
