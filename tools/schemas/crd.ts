/** The CustomResourceDefinitions of the policy API, generated from api.ts. */
import { apiGroup, apiVersion, type CustomKindDefinition } from '../../src/policy/api.ts';
import { keepAnnotations } from '../../src/policy/retained.ts';
import { structuralSchemaOf } from './structural.ts';

export interface CustomResourceDefinition {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: object; readonly annotations: object };
  readonly spec: object;
}

function printerColumn(name: string, jsonPath: string, description: string, type = 'string'): object {
  return { name, type, description, jsonPath };
}

const policyColumns: readonly object[] = [
  printerColumn(
    'Enforcement',
    '.spec.enforcement',
    'How violations are handled. Empty if inherited from less specific policies.',
  ),
  printerColumn(
    'Locks',
    '.status.locksMatched',
    'The number of locks that the policy applies to.',
    'integer',
  ),
  printerColumn(
    'Rejections',
    '.status.rejections',
    'The number of writes rejected under this policy.',
    'integer',
  ),
  printerColumn('Ready', '.status.conditions[?(@.type=="Ready")].status', 'Whether the policy is in force.'),
  printerColumn('Age', '.metadata.creationTimestamp', 'How long the policy has existed.', 'date'),
];

export const fenceColumns: readonly object[] = [
  printerColumn('Lock', '.spec.lock', 'The Lease.'),
  printerColumn('Enforcement', '.spec.enforcement', 'How late writes are handled. Empty means Deny.'),
  printerColumn('Ready', '.status.conditions[?(@.type=="Ready")].status', 'Whether the fence is enforced.'),
];

/**
 * Builds the CRD for one of lockwarden's kinds, by default with the printer columns for policies. Every CRD is in the category
 * `lockwarden`, so `kubectl get lockwarden` lists the objects of all kinds.
 */
export function buildCrd(apiKind: CustomKindDefinition, columns = policyColumns): CustomResourceDefinition {
  const { kind, plural, shortName, scope } = apiKind;
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: {
      name: `${plural}.${apiGroup}`,
      labels: { 'app.kubernetes.io/part-of': 'lockwarden' },
      annotations: keepAnnotations,
    },
    spec: {
      group: apiGroup,
      scope,
      names: {
        kind,
        listKind: `${kind}List`,
        plural,
        singular: kind.toLowerCase(),
        shortNames: [shortName],
        categories: ['lockwarden'],
      },
      versions: [
        {
          name: apiVersion.slice(apiGroup.length + 1),
          served: true,
          storage: true,
          schema: { openAPIV3Schema: structuralSchemaOf(apiKind) },
          subresources: { status: {} },
          additionalPrinterColumns: columns,
        },
      ],
    },
  };
}
