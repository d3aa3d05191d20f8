/** Parses lock names in every form that lockwarden and kubectl print. */
import type { KubeConfig } from '@kubernetes/client-node';
import { contextNamespace } from '../../api-server/login/kubeconfig.ts';
import { namespaceOf } from '../../replica/config.ts';
import type { LockKind, LockRef } from '../../core/lock.ts';
import { usageError } from '../../runtime/errors.ts';
import { suggestion } from '../../text/input/nearest.ts';
import { kubeconfigOf, type ClusterFlags } from '../inspect/cluster/connect.ts';

/** The names that kubectl accepts: singular, plural and short. */
const kinds: ReadonlyMap<string, LockKind> = new Map([
  ['lease', 'Lease'],
  ['leases', 'Lease'],
  ['lease.coordination.k8s.io', 'Lease'],
  ['leases.coordination.k8s.io', 'Lease'],
  ['configmap', 'ConfigMap'],
  ['configmaps', 'ConfigMap'],
  ['cm', 'ConfigMap'],
  ['endpoints', 'Endpoints'],
  ['ep', 'Endpoints'],
]);

/** Options of commands that take one lock. */
export interface LockOptions extends ClusterFlags {
  /** `lease/NAME` or `lease/NAMESPACE/NAME`; only the kind if `name` is given. */
  readonly lock: string;
  readonly name?: string;
  readonly namespace?: string;
}

/** Parses the lock and loads the kubeconfig, whose context supplies the default namespace. @throws LockwardenError */
export function lockAndConfig(options: LockOptions): { readonly lock: LockRef; readonly config: KubeConfig } {
  const { lock, name, namespace } = options;
  const parsed = parseLock(name === undefined ? lock : `${lock}/${name}`);
  if (parsed.namespace !== null && namespace !== undefined && parsed.namespace !== namespace)
    throw usageError(`\`${lock}\` is not in namespace \`${namespace}\`: leave out -n`);
  const config = kubeconfigOf(options);
  const chosen = parsed.namespace ?? namespace ?? contextNamespace(config);
  return { lock: { ...parsed, namespace: namespaceOf(chosen) }, config };
}

/** Parses `lease/NAME` or a bare name. The kind of a bare name is null. @throws LockwardenError */
export function lockOrName(text: string): { readonly kind: LockKind | null; readonly name: string } {
  if (text !== '' && !text.includes('/')) return { kind: null, name: text };
  const { kind, namespace, name } = parseLock(text);
  if (namespace !== null) throw usageError(`\`${text}\` names a namespace: give that with -n`);
  return { kind, name };
}

/** Parses `KIND/NAME` or `KIND/NAMESPACE/NAME`. @throws LockwardenError */
export function parseLock(text: string): { kind: LockKind; namespace: string | null; name: string } {
  const [word = '', ...names] = text.split('/');
  const kind = kinds.get(word.toLowerCase());
  const [name = '', namespace = null] = names.toReversed();
  if (kind !== undefined && name !== '' && namespace !== '' && names.length <= 2)
    return { kind, namespace, name };
  const hint = kind === undefined ? suggestion(word, kinds.keys()) : '';
  throw usageError(`\`${text}\` names no lock: give lease/NAME, configmap/NAME or endpoints/NAME${hint}`);
}
