/**
 * Models how an API server decodes JSON: it keeps known fields, checks their types, normalizes times and drops empty values.
 * SOURCE: https://github.com/kubernetes/api/blob/v0.36.3/coordination/v1/types.go (LeaseSpec)
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/apis/coordination/validation/validation.go (ValidateLeaseSpec)
 */
import * as z from 'zod';
import type { LockKind } from '../../../core/lock.ts';
import { isObject, textAt, type JsonObject } from '../../../general/json.ts';
import { didYouMean } from '../../../text/input/nearest.ts';
import type { FieldFault } from '../../../text/input/yaml.ts';
import { filterFields } from '../../../inspect/admission/json.ts';

/** The rejection of a write by the simulated API server or a webhook, with its HTTP status. */
export class ApiRejection extends Error {
  override readonly name = 'ApiRejection';
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

const integer = (min: number): z.ZodType =>
  z.int32('must be a whole number').min(min, `must be at least ${min}`).optional();

/**
 * SOURCE: the times in a Lease must have exactly six fractional digits,
 * https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/apis/meta/v1/micro_time.go (RFC3339Micro)
 */
const time = z.iso
  .datetime({ offset: true, precision: 6, error: 'must be a time such as 2026-01-02T03:04:05.000000Z' })
  .transform(inUtc)
  .optional();
const text = z.string({ error: 'must be a string' }).optional();

const leaseSpec = z.object({
  holderIdentity: text,
  leaseDurationSeconds: integer(1),
  acquireTime: time,
  renewTime: time,
  leaseTransitions: integer(0),
  strategy: text,
  preferredHolder: text,
});

const contents = { ConfigMap: ['data', 'binaryData', 'immutable'], Endpoints: ['subsets'] };

const metadataFields =
  `name generateName namespace selfLink uid resourceVersion generation creationTimestamp deletionTimestamp
  deletionGracePeriodSeconds labels annotations ownerReferences finalizers managedFields`.split(/\s+/);

/** The fields of a patch that an API server would drop. */
export function droppedFieldsOf(kind: LockKind, patch: JsonObject): readonly FieldFault[] {
  const parts = Object.entries({
    metadata: metadataFields,
    ...(kind === 'Lease' && { spec: Object.keys(leaseSpec.shape) }),
  });
  const unknownIn = (value: unknown, known: readonly string[], ...parent: string[]): FieldFault[] =>
    Object.keys(isObject(value) ? value : {})
      .filter((field) => !known.includes(field))
      .map((field) => {
        const [home] = parts.find(([, fields]) => fields.includes(field)) ?? [];
        const hint = home === undefined ? didYouMean(field, known) : `; put it under \`${home}\``;
        const path = [...parent, field];
        return {
          path,
          message: `the kind ${kind} has no field \`${path.join('.')}\`, so the API server drops it${hint}`,
        };
      });
  return [
    ...unknownIn(patch, [
      'apiVersion',
      'kind',
      'metadata',
      ...(kind === 'Lease' ? ['spec'] : contents[kind]),
    ]),
    ...parts.flatMap(([part, fields]) => unknownIn(patch[part], fields, part)),
  ];
}

/**
 * Returns the object as an API server would decode it.
 * @throws ApiRejection if the object is invalid
 */
export function decodeLikeApiServer(kind: LockKind, object: JsonObject): JsonObject {
  const { apiVersion, kind: ownKind, metadata, spec = {} } = object;
  if (ownKind !== kind)
    throw new ApiRejection(400, `the object is of the kind \`${textAt(object, 'kind')}\``);
  if (textAt(metadata, 'name') === '') throw new ApiRejection(422, 'metadata.name: required');
  const typed = { kind, apiVersion, metadata: typedMetadata(metadata) };
  if (kind === 'Lease') return { ...typed, spec: typedSpec(spec) };
  return {
    ...typed,
    ...filterFields(object, (key, value) => contents[kind].includes(key) && !isEmpty(value)),
  };
}

function typedMetadata(metadata: unknown): JsonObject {
  if (!isObject(metadata)) return {};
  for (const field of ['labels', 'annotations']) {
    const values = Object.values(metadata[field] ?? {});
    if (values.some((value) => value !== null && typeof value !== 'string'))
      throw new ApiRejection(400, `metadata.${field}: every value must be a string`);
  }
  // Keep an empty `managedFields`: an empty list turns field tracking off, whereas an absent list keeps the stored one.
  return filterFields(metadata, (key, value) => key === 'managedFields' || !isEmpty(value));
}

function typedSpec(spec: unknown): JsonObject {
  if (spec !== null && !isObject(spec)) throw new ApiRejection(400, 'spec: must be an object');
  const parsed = leaseSpec.safeParse(filterFields(spec ?? {}, (_, value) => value !== null));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const status = issue?.code === 'too_small' ? 422 : 400;
  throw new ApiRejection(status, `spec.${issue?.path.join('.') ?? ''}: ${issue?.message ?? ''}`);
}

/** Converts a Lease's time to UTC. Go's zero time becomes null, which the API server stores until the next write drops it. */
function inUtc(given: string): string | null {
  if (given.startsWith('0001-01-01T00:00:00')) return null;
  if (given.endsWith('Z')) return given;
  return `${new Date(given).toISOString().slice(0, 19)}.${given.slice(20, 26)}Z`;
}

function isEmpty(value: unknown): boolean {
  if (value === null || value === undefined || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
