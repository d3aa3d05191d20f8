/** Reads a replica's flags from the Deployment's template. Pure. */
import { listAt, objectAt, textAt } from '../../../../general/json.ts';
import type { Deployment, Pod } from '../../../../kube-client/objects.ts';
import type { ReplicaFlags } from '../../../../webhook/replica/presence.ts';

/** The flags that decide what a replica rejects, and which permissions it needs. */
export interface DeployedFlags extends ReplicaFlags {
  /** The Secret with an external certificate. Empty if there is none. */
  readonly tlsSecret: string;
}

const variables = {
  '--enforcement': 'LOCKWARDEN_ENFORCEMENT',
  '--leases-only': 'LOCKWARDEN_LEASES_ONLY',
  '--tls-secret': 'LOCKWARDEN_TLS_SECRET',
};

function flagsOf(container: unknown): DeployedFlags {
  return {
    enforcement: valueOf(container, '--enforcement') || 'Deny',
    leasesOnly: valueOf(container, '--leases-only') === 'true',
    tlsSecret: valueOf(container, '--tls-secret'),
  };
}

/** The flags that new pods get. Null if there is no Deployment, or it may take one of them from elsewhere, such as a ConfigMap. */
export function deployedFlagsOf(deployment: Deployment | null): DeployedFlags | null {
  const container = replicaContainerOf(deployment?.spec?.template);
  if (container === undefined || listAt(container, 'envFrom').length > 0) return null;
  const isReferenced = listAt(container, 'env')
    .filter((each) => 'valueFrom' in objectAt(each))
    .some((each) => Object.values(variables).includes(textAt(each, 'name')));
  const isExpanded = (Object.keys(variables) as (keyof typeof variables)[]).some((flag) =>
    valueOf(container, flag).includes('$('),
  );
  return isReferenced || isExpanded ? null : flagsOf(container);
}

function replicaContainerOf(pod: Pod | undefined): unknown {
  return listAt(pod, 'spec', 'containers').find((each) => wordsOf(each).includes('serve'));
}

/** The words of a container's command line. `--flag=value` gives two words. */
function wordsOf(container: unknown): readonly string[] {
  return ['command', 'args']
    .flatMap((key) => listAt(container, key))
    .flatMap((each) => String(each).split('='));
}

/**
 * The value of a setting in a container. The last flag wins over the variable, and one without a value means `true`. Empty if neither is
 * set.
 */
function valueOf(container: unknown, flag: keyof typeof variables): string {
  const words = wordsOf(container);
  if (!words.includes(flag))
    return textAt(
      listAt(container, 'env').findLast((each) => textAt(each, 'name') === variables[flag]),
      'value',
    );
  const next = words[words.lastIndexOf(flag) + 1] ?? '-';
  return next.startsWith('-') ? 'true' : next;
}
