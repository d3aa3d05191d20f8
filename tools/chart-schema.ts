/** The JSON Schema of the chart's values. Helm checks the values against it before it renders anything. */
import {
  clusterPolicyDefinition,
  lockPolicyDefinition,
  type CustomKindDefinition,
} from '../src/policy/api.ts';
import { editorSchemaOf, rewrite } from '../src/policy/json-schema.ts';
import { optionalTextField } from '../src/policy/slips.ts';
import type { JsonSchema } from '../src/text/input/json-schema.ts';

const flag = { type: 'boolean' };
const text = { type: 'string' };
const object = { type: 'object' };
const scalar = { type: ['string', 'number', 'boolean'] };
const matching = (pattern: string) => ({ ...text, pattern });

// A list or map may be null, because `tolerations:` without entries is. Helm drops a null only if values.yaml has a default for it.
const listOf = (items: object) => ({ type: ['array', 'null'], items });
const anyMap = { type: ['object', 'null'] };
const fields = (properties: object) => ({ ...anyMap, additionalProperties: false, properties });

/** The values whose names no other chart, label or field of Kubernetes is likely to have. Anywhere but at the top, they are misplaced. */
export const ownValueNames = ['auditOnly', 'addOns', 'leasesOnly', 'clientCa', 'readApi', 'mutatingAnchor'];

/** A map with keys of the user's choice. A value of the chart that is indented too far would become such a key. */
const mapOf = (values: object | boolean) => ({
  ...anyMap,
  additionalProperties: values,
  properties: Object.fromEntries(ownValueNames.map((name) => [name, false])),
});

const labelled = fields({ enabled: flag, labels: mapOf(scalar) });

/** The `spec` of a kind, without unknown or blank fields. Only a `message` may be blank, as in the CRD. */
function specOf(kind: CustomKindDefinition): JsonSchema {
  return rewrite(editorSchemaOf(kind).properties?.['spec'] ?? {}, (schema) => {
    const { properties = {}, required = [] } = schema;
    const message = properties[optionalTextField];
    if (message === undefined || required.includes(optionalTextField)) return schema;
    const orBlank = { anyOf: [message, { type: 'null' }] };
    return { ...schema, properties: { ...properties, [optionalTextField]: orBlank } };
  });
}

const policy = {
  ...fields({ name: { ...text, minLength: 1 }, namespace: text, spec: object }),
  type: 'object',
  required: ['name', 'spec'],
  if: { required: ['namespace'] },
  then: { properties: { spec: specOf(lockPolicyDefinition) } },
  else: { properties: { spec: specOf(clusterPolicyDefinition) } },
};

export const valuesSchema = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  $comment: 'Generated from tools/chart-schema.ts by `npm run generate`. Do not edit.',
  type: 'object',
  additionalProperties: false,
  // Helm removes a blank value, and the installation would then enforce.
  required: ['auditOnly'],
  properties: {
    image: fields({
      repository: matching('^((.*/)?[^/:]+)?$'),
      tag: matching('^[^:@]*(@sha256:[0-9a-f]{64})?$'),
      digest: matching('^(sha256:[0-9a-f]{64})?$'),
      pullPolicy: { enum: ['Always', 'IfNotPresent', 'Never'] },
    }),
    env: {
      ...mapOf(scalar),
      propertyNames: { pattern: '^[A-Z][A-Z0-9_]*$' },
      // Replicas have no such setting, and would enforce.
      properties: { AUDIT_ONLY: false, LOCKWARDEN_AUDIT_ONLY: false },
    },
    imagePullSecrets: listOf(object),
    nodeSelector: mapOf(text),
    tolerations: listOf(object),
    auditOnly: flag,
    addOns: flag,
    ha: flag,
    hostNetwork: flag,
    port: { type: ['integer', 'null'], minimum: 1024, maximum: 65_535 },
    flowControl: { type: ['boolean', 'null'] },
    gke: flag,
    autopilot: flag,
    gardener: flag,
    openshift: flag,
    certManager: flag,
    clientCa: flag,
    failover: flag,
    fences: flag,
    leasesOnly: flag,
    readApi: flag,
    serviceMonitor: { anyOf: [flag, labelled] },
    mutatingAnchor: flag,
    global: { ...anyMap, properties: { imageRegistry: { type: ['string', 'null'] } } },
    namespaceOverride: matching('^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$'),
    replicaCount: { type: ['integer', 'null'], minimum: 0 },
    resources: fields({ requests: mapOf(true), limits: mapOf(true), claims: listOf({}) }),
    priorityClassName: text,
    podAnnotations: mapOf(scalar),
    podLabels: mapOf(scalar),
    affinity: mapOf(true),
    topologySpreadConstraints: listOf(object),
    extraArgs: listOf(text),
    policies: listOf(policy),
    crds: fields({ enabled: flag, global: anyMap }),
    networkPolicy: fields({
      enabled: flag,
      apiServerPorts: { ...listOf({ type: 'integer', minimum: 1, maximum: 65_535 }), minItems: 1 },
      webhookFrom: listOf(object),
    }),
    prometheusRule: labelled,
    dashboard: labelled,
    enabled: { ...flag, description: 'For the condition of a parent chart.' },
  },
};

/** The values that do nothing under `global`. The chart does read `global.imagePullSecrets`, and ignores `enabled` everywhere. */
export const localValueNames = Object.keys(valuesSchema.properties).filter(
  (name) => !['global', 'imagePullSecrets', 'enabled'].includes(name),
);
