/** Parses lock names in every form that lockwarden and kubectl print. */
import type { KubeConfig } from '@kubernetes/client-node';
import { contextNamespace } from '../../kube-client/login/kubeconfig.ts';
import { lockArgumentForms } from '../../core/names/kind-names.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import { lockKindApiInfo, lockKinds, type LockKind, type LockRef } from '../../core/lock.ts';
import { usageError, type LockwardenError } from '../../runtime/errors.ts';
import { didYouMean } from '../../text/input/nearest.ts';
import { kubeconfigOf, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';

/** The kinds of lock, by each name that kubectl accepts: singular, plural or short, such as `cm`. */
const kinds: ReadonlyMap<string, LockKind> = new Map(
  lockKinds.flatMap((kind) => {
    const { resource, aliases } = lockKindApiInfo[kind];
    return [kind.toLowerCase(), resource, ...aliases].map((name) => [name, kind] as const);
  }),
);

export interface LockArgumentOptions extends KubeconfigFlags {
  /** `lease/NAME`, `lease/NAMESPACE/NAME`, or only the kind if `name` follows. */
  readonly lock: string;
  readonly name?: string;
  readonly namespace?: string;
}

/** A lock as the user has named it. The parts that were not given are null. */
export interface ParsedLockArgument {
  readonly kind: LockKind | null;
  readonly namespace: string | null;
  readonly name: string;
}

/**
 * Resolves a command's lock argument, and loads the kubeconfig, whose context supplies the default namespace.
 *
 * @throws LockwardenError for an invalid argument or kubeconfig
 */
export function locateLock(
  options: LockArgumentOptions,
  forms = lockArgumentForms,
): {
  readonly lock: LockRef;
  readonly config: KubeConfig;
} {
  const text = options.name === undefined ? options.lock : `${options.lock}/${options.name}`;
  const { kind, namespace, name } = parseLockArgument(text, options.namespace, forms);
  if (kind === null) throw noLock(text, text, forms);
  const config = kubeconfigOf(options);
  return { lock: { kind, namespace: namespace ?? parseNamespace(contextNamespace(config)), name }, config };
}

/**
 * Parses `KIND/NAMESPACE/NAME`, `KIND/NAME in NAMESPACE`, `KIND/NAME` or `NAME`. `flagged` is the value of -n, and `forms` is what an error
 * advises to give instead.
 *
 * @throws LockwardenError if the argument is malformed, or names another namespace than -n
 */
export function parseLockArgument(
  text: string,
  flagged: string | undefined,
  forms = lockArgumentForms,
): ParsedLockArgument {
  const { kind, namespace, name } = partsOf(text.trim(), forms);
  if (namespace !== null && flagged !== undefined && namespace !== flagged)
    throw usageError(`\`${text}\` is not in namespace \`${flagged}\`: leave out -n`);
  const chosen = namespace ?? flagged;
  return { kind, namespace: chosen === undefined ? null : parseNamespace(chosen), name };
}

function partsOf(text: string, forms: string): ParsedLockArgument {
  if (text !== '' && !text.includes('/')) return { kind: null, namespace: null, name: text };
  const [word = '', ...names] = text.replace(/\/([^/ ]+) in ([^/ ]+)$/, '/$2/$1').split('/');
  const kind = kinds.get(word.toLowerCase());
  const [name = '', namespace = null] = names.toReversed();
  if (kind === undefined || name === '' || namespace === '' || names.length > 2)
    throw noLock(text, word, forms);
  return { kind, namespace, name };
}

function noLock(text: string, kind: string, forms: string): LockwardenError {
  const hint = kinds.has(kind.toLowerCase()) ? '' : didYouMean(kind, kinds.keys());
  return usageError(`\`${text}\` names no lock: give ${forms}${hint}`);
}
