/**
 * Finds damage to the stand-in, the admission policy that rejects early takeovers while lockwarden is down: misplaced, edited or deleted
 * objects that the leader may not restore. Pure.
 */
import { editedFieldOf, foreignNamespaceOf, moveAdvice } from '../../../features/stand-in/bindings.ts';
import { quoteUntrustedText } from '../../../core/message.ts';
import { objectsValidateNothing } from '../../../features/stand-in/policies.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { readFrozenViews } from '../../../webhook/heartbeat/frozen-view.ts';
import { isBinding, metadataNameOf } from '../../../webhook/registration/admission-paths.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { foundOrNull } from '../snapshot/object-read.ts';

interface StandInDamage {
  readonly headline: string;
  /** What is wrong, as a clause. Absent for a deletion. */
  readonly why?: string;
  readonly remedy: string;
}

export const restoreRemedy = (): string => `To restore the stand-in, ${reinstallAdvice()}.`;

/**
 * Reports a stand-in that was installed for another namespace, edited or partly deleted. The webhook still rejects thefts, so the
 * answer stays.
 */
export function findStandInDamage({ own, objects }: ClusterSnapshot): StandInDamage | null {
  const stored = objects.standIn.flatMap((each) => foundOrNull(each) ?? []);
  const heartbeat = foundOrNull(objects.heartbeat);
  // If the stand-in is off on purpose, the leader empties its policies.
  if (heartbeat === null || objectsValidateNothing(stored) || !['Running', 'Down'].includes(own.state))
    return null;
  const [foreign] = stored
    .filter(isBinding)
    .flatMap((each) => foreignNamespaceOf(each, objects.namespace) ?? []);
  if (foreign !== undefined)
    return {
      headline:
        'But the stand-in was installed for another namespace, so thefts may pass while lockwarden is down.',
      why: `it never wakes, because it looks for the heartbeat in ${quoteUntrustedText(foreign)}`,
      remedy: `${moveAdvice(objects.namespace)}.`,
    };
  const edited = stored.filter(isBinding).flatMap((binding) => {
    const field = editedFieldOf(binding, objects.namespace);
    return field === null ? [] : { name: metadataNameOf(binding), field };
  });
  if (edited.length > 0)
    return {
      headline: 'But a binding of the stand-in was edited, so thefts may pass while lockwarden is down.',
      why: edited.map(({ name, field }) => `the binding ${name} was edited in \`${field}\``).join('; '),
      remedy: `Applying the manifests can keep an edit. So run ${inlineStep`kubectl delete validatingadmissionpolicybinding ${edited.map(({ name }) => name)}`}, and ${reinstallAdvice()}.`,
    };
  // If an API server's cache of Leases is frozen, the manual advises deleting a binding, so that is no damage.
  if (own.standIn !== 'Missing' || readFrozenViews(heartbeat).length > 0) return null;
  return {
    headline: 'But a part of the stand-in was deleted, so thefts may pass while lockwarden is down.',
    remedy: restoreRemedy(),
  };
}
