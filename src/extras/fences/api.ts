/**
 * The API of `LockFence`, the custom resource that says which resources only a lock's holder may write. This schema is the single source of
 * the TypeScript type, the run-time validation and the CRD. `kubectl explain` shows its descriptions.
 */
import * as z from 'zod';
import { enforcementActions } from '../../core/reasons.ts';
import {
  apiVersion,
  lockPolicyDefinition,
  type CustomKindDefinition,
  type CustomResourceObject,
  type CustomResourceEndpoint,
} from '../../policy/api.ts';
import { labelKeyRegex, labelValueRegex } from '../../policy/selector.ts';
import { objectNameLengthMax } from '../../core/names/object-name.ts';
import { lockFenceNames } from '../../webhook/registration/fence-names.ts';

/** LIMIT: with selectors, each entry of `writes` needs its own binding. */
export const fenceItemsMax = 32;

const name = (description: string): z.ZodString =>
  z
    .string()
    .max(objectNameLengthMax)
    .regex(/^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/)
    .describe(description);

const listOf = (text: RegExp): z.ZodArray<z.ZodString> =>
  z.array(z.string().max(objectNameLengthMax).regex(text)).min(1).max(fenceItemsMax);

const entry = z.object({
  apiGroups: listOf(/^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$/)
    .optional()
    .describe('API groups, such as `apps`. An empty string is the core group, which is the default.'),
  resources: listOf(/^(\*|[a-z0-9]([-.a-z0-9]*[a-z0-9])?)$/).describe(
    'Plural resource names, such as `deployments`, or `*` for all resources of these groups. Subresources are included. Leases and Events are never protected.',
  ),
  namespaces: listOf(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/)
    .optional()
    .describe('Protects only objects in these namespaces. Default: no restriction.'),
  objects: z
    .record(z.string().regex(labelKeyRegex), z.string().regex(labelValueRegex))
    .optional()
    .describe('Protects only objects that have all of these labels.'),
});

const spec = z
  .object({
    lock: name('The name of the election’s Lease, in the namespace of the fence.'),
    candidates: z
      .object({
        serviceAccount: name('The ServiceAccount of the candidates, in the namespace of the fence.'),
        workload: name(
          'The Deployment, StatefulSet or DaemonSet that runs the candidates. Default: the name of the ServiceAccount.',
        ).optional(),
      })
      .describe('The pods that take part in the election. The fence never rejects other clients.'),
    writes: z
      .array(entry)
      .min(1)
      .max(fenceItemsMax)
      .describe('The resources that a candidate may not write while another one leads.'),
    enforcement: z
      .enum(enforcementActions)
      .optional()
      .describe(
        'How a candidate’s write is handled while another one leads: Deny rejects it, Warn allows it with a warning to the client, and Audit only records it in the audit log. Default: Deny.',
      ),
  })
  .describe('The lock, its candidates, and the protected resources.');

const lastValid = z
  .object({
    generation: z.int().min(0).describe('The generation of that version.'),
    spec: z.string().describe('Its `spec`, as JSON.'),
  })
  .optional()
  .describe('The last valid version. It stays in force while the fence is invalid.');

export type FenceEntry = z.infer<typeof entry>;

export const lockFenceKind = {
  ...lockFenceNames,
  shortName: 'fence',
  scope: 'Namespaced',
  description:
    'LockFence lists the resources that only the holder of a lock may write, so that the API server rejects late writes of an old leader.',
  spec,
  status: lockPolicyDefinition.status
    .pick({ observedGeneration: true, conditions: true })
    .extend({ lastValid }),
} as const satisfies CustomKindDefinition;

export type FenceStatus = z.infer<typeof lockFenceKind.status>;
export type LockFenceObject = CustomResourceObject<FenceStatus>;

export const lockFenceResource: CustomResourceEndpoint<FenceStatus> = {
  apiVersion,
  plural: lockFenceNames.plural,
};

/** A parsed, valid fence. */
export interface LockFence extends z.infer<typeof spec> {
  readonly name: string;
  readonly namespace: string;
}

export function fenceWorkloadOf({ candidates }: LockFence): string {
  return candidates.workload ?? candidates.serviceAccount;
}
