/** Finds the API groups of a fence that no cluster has, such as `core`, and so the fences that cover nothing. Pure. */
import { spellingAdvice, type LintRemark } from '../../features/lint/finding.ts';
import { inlineStep } from '../../text/print/advice.ts';
import type { FenceEntry, LockFence } from './api.ts';
import { builtInResources, isFenceable } from './resources.ts';

/**
 * The only API groups without a dot. That of a custom resource must have one.
 * SOURCE: https://kubernetes.io/docs/reference/kubernetes-api/
 */
const groupsWithoutDot = ['', 'apps', 'autoscaling', 'batch', 'policy'];

function mayExist(group: string): boolean {
  return group.includes('.') || groupsWithoutDot.includes(group);
}

/** Reports the groups that do not exist. That is only a warning if the entry works through another group. */
export function* lintApiGroups({ writes }: LockFence): Generator<LintRemark> {
  for (const [entry, { apiGroups = [] }] of writes.entries())
    for (const [index, group] of apiGroups.entries()) {
      if (mayExist(group)) continue;
      yield {
        rule: apiGroups.some(mayExist) ? 'FenceGap' : 'UnknownResource',
        path: ['spec', 'writes', entry, 'apiGroups', index],
        message: `it has no effect on \`${group}\` in \`apiGroups\`, because there is no such API group`,
        suggestion: adviceFor(group),
      };
    }
}

function adviceFor(group: string): string {
  if (group === 'core' || group === 'v1') return 'the core group is written as `""`';
  return (
    spellingAdvice(group, groupsWithoutDot.slice(1)) ??
    `give the full name from ${inlineStep`kubectl api-resources`}, without a version`
  );
}

/** Whether it is certain, without asking a cluster, that the fence covers no resource. */
export function coversNothing({ writes }: LockFence): boolean {
  return !writes.some(mayCoverSomething);
}

function mayCoverSomething({ apiGroups = [''], resources }: FenceEntry): boolean {
  return apiGroups.filter(mayExist).some((group) => resources.some((name) => mayProtect(group, name)));
}

function mayProtect(group: string, resource: string): boolean {
  const mayBeServed = resource === '*' || (builtInResources.get(group)?.has(resource) ?? true);
  return mayBeServed && isFenceable(group, resource);
}
