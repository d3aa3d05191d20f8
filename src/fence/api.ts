/**
 * `LockFence` says which lock protects which resources. This schema is the single source of the TypeScript type, the run-time validation
 * and the CRD. `kubectl explain` shows its descriptions.
 */
import { z } from 'zod';
import { enforcements } from '../core/reasons.ts';
import { lockPolicy, type ApiKind } from '../policy/api.ts';
import { column } from '../policy/crd.ts';
import { labelKey, labelValue } from '../policy/selector.ts';

/** LIMIT: the API server's maximum length for the name of a ServiceAccount or a Lease. */
const nameMaxLength = 253;
/** LIMIT: every entry of a fence with selectors is a binding of its own. */
const listMaxItems = 32;

const name = (description: string): z.ZodString =>
  z
    .string()
    .max(nameMaxLength)
    .regex(/^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/)
    .describe(description);

const listOf = (text: RegExp): z.ZodArray<z.ZodString> =>
  z.array(z.string().max(nameMaxLength).regex(text)).min(1).max(listMaxItems);

const entry = z.object({
  apiGroups: listOf(/^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$/)
    .optional()
    .describe('API groups, such as `apps`. The core group, if absent, as with an empty text.'),
  resources: listOf(/^(\*|[a-z0-9]([-.a-z0-9]*[a-z0-9])?)$/).describe(
    'Resources in the plural, such as `deployments`, or `*` for all of these groups. Their subresources are included. Leases and Events are never protected.',
  ),
  namespaces: listOf(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/)
    .optional()
    .describe('Only objects in these namespaces. Everywhere, if absent.'),
  objects: z
    .record(z.string().regex(labelKey), z.string().regex(labelValue))
    .optional()
    .describe('Only objects with all of these labels.'),
});

const spec = z
  .object({
    lock: name('The Lease that the candidates elect by, in the namespace of the fence.'),
    candidates: z
      .object({
        serviceAccount: name('The ServiceAccount of the candidates, in the namespace of the fence.'),
        workload: name(
          'The Deployment, StatefulSet or DaemonSet that the candidates are pods of. The name of the ServiceAccount, if absent.',
        ).optional(),
      })
      .describe('The pods that elect a leader. Nobody else is ever refused.'),
    writes: z
      .array(entry)
      .min(1)
      .max(listMaxItems)
      .describe('What only the leader among the candidates may write.'),
    enforcement: z
      .enum(enforcements)
      .optional()
      .describe(
        'What happens to a write of a candidate while another one leads: Deny refuses it, Warn lets it pass with a warning to the client, Audit only records it in the audit log. Deny, if absent.',
      ),
  })
  .describe('The lock, its candidates, and what they write.');

export type FenceEntry = z.infer<typeof entry>;

export const lockFence = {
  kind: 'LockFence',
  plural: 'lockfences',
  shortName: 'fence',
  scope: 'Namespaced',
  description:
    'LockFence says which resources only the holder of a lock may write: the API server then refuses the late writes of an old leader.',
  spec,
  status: lockPolicy.status.pick({ observedGeneration: true, conditions: true }),
} as const satisfies ApiKind;

/** What `kubectl get lockfences` prints. */
export const fenceColumns: readonly object[] = [
  column('Lock', '.spec.lock', 'The Lease.'),
  column('Enforcement', '.spec.enforcement', 'What happens to late writes. Deny, if empty.'),
  column('Ready', '.status.conditions[?(@.type=="Ready")].status', 'Whether it is enforced.'),
];

/** A parsed, valid fence. */
export interface LockFence extends z.infer<typeof spec> {
  readonly name: string;
  readonly namespace: string;
}

/** The workload that the candidates are pods of. */
export function workloadOf({ candidates }: LockFence): string {
  return candidates.workload ?? candidates.serviceAccount;
}

/** `lockfence/NAMESPACE/NAME`. */
export function describeFence({ namespace, name: own }: LockFence): string {
  return `lockfence/${namespace}/${own}`;
}
