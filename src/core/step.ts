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

export function deletePodStep({ namespace, name }: PodRef): Step {
  return ['kubectl', 'delete', 'pod', name, '-n', namespace];
}

export const deleteWebhookStep: Step = ['kubectl', 'delete', 'validatingwebhookconfiguration', 'lockwarden'];
