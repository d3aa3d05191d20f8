/** The fence that most tests use. */
import type { LockFence } from '../../../../src/extras/fences/api.ts';

export const fence: LockFence = {
  name: 'operator',
  namespace: 'team',
  lock: 'operator',
  candidates: { serviceAccount: 'operator' },
  writes: [{ resources: ['configmaps'] }],
};

/** The manifest of that fence, with changes that may be invalid. */
export function manifestWith(changes: object = {}): object {
  const { name, namespace, ...spec } = { ...fence, ...changes };
  return { apiVersion: 'lockwarden.dev/v1alpha1', kind: 'LockFence', metadata: { name, namespace }, spec };
}
