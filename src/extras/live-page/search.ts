/** The search of the live page. It finds a lock or a holder in each form that lockwarden and kubectl print. Pure. */
import { LockwardenError } from '../../runtime/errors.ts';
import { parseLockArgument, type ParsedLockArgument } from '../../commands/cli/lock-name.ts';
import { holderCell } from '../../commands/locks/locks-columns.ts';
import type { ShownLock } from './live-locks.ts';
import type { Query } from './query.ts';

export function searchLocks(locks: readonly ShownLock[], { lock, holder }: Query): readonly ShownLock[] {
  const name = lockNameIn(lock);
  const parsed = parseOrNull(name);
  const named = locks.filter((each) => hasName(each, name) || (parsed !== null && isLock(each, parsed)));
  const identity = unquoted(holder);
  return identity === '' ? named : named.filter((each) => hadHolder(each, identity));
}

/** Takes a lock's name out of the text that was pasted with it, such as the rest of a rejection. */
function lockNameIn(text: string): string {
  const words = text.split(/[\s`'",:;]+/).filter((word) => word !== '');
  const at = words.findIndex((word) => word.includes('/'));
  if (at === -1) return unquoted(text);
  const [name = '', link, namespace] = words.slice(at);
  const hasNamespace = (link === 'in' || link === '-n') && namespace !== undefined;
  return hasNamespace ? `${name} in ${namespace}` : name;
}

function unquoted(text: string): string {
  return text.replaceAll(/^[`'"]|[`'"]$/g, '');
}

function parseOrNull(name: string): ParsedLockArgument | null {
  try {
    return parseLockArgument(name, undefined);
  } catch (error) {
    if (error instanceof LockwardenError) return null;
    throw error;
  }
}

/** Matches a part of `NAMESPACE/NAME`, or the start of `KIND/NAMESPACE/NAME`, as while it is being typed. */
function hasName({ lockKind, namespace, name }: ShownLock, text: string): boolean {
  const path = `${namespace}/${name}`.toLowerCase();
  return path.includes(text) || (text.includes('/') && `${lockKind.toLowerCase()}/${path}`.startsWith(text));
}

function isLock(lock: ShownLock, { kind, namespace, name }: ParsedLockArgument): boolean {
  return (
    lock.lockKind === kind && lock.namespace === (namespace ?? lock.namespace) && lock.name.includes(name)
  );
}

function hadHolder({ row, now, entries }: ShownLock, text: string): boolean {
  const logged = entries.flatMap(({ kind, record }) => [
    record.holder,
    kind === 'rejection' ? record.wouldBeHolder : record.newHolder,
  ]);
  const present = row?.holder == null ? [] : [row.holder, holderCell(row)];
  return [now.holder, ...present, ...logged].some((each) => each?.toLowerCase().includes(text));
}
