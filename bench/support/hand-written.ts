/**
 * ValidatingAdmissionPolicies that an operator might write against early takeovers. They compare the recorded times, because CEL has no
 * clock. They miss clock skew, stamps, releases and deletions, which does not matter for the comparison.
 */
import type { KubeClient } from '../../src/kube-client/client.ts';
import { any, celString } from '../../src/webhook/registration/cel.ts';
import type { JsonObject } from '../../src/general/json.ts';
import { leaderAnnotation, withRecord, type Namespace } from '../../test/support/kube-client/cluster.ts';
import { enforceIn } from './policy.ts';
import { untilRejected } from './rejection.ts';
import { recordOf } from './writes.ts';

const message = 'the lease has not expired';

interface HandWritten {
  readonly name: string;
  readonly group: string;
  readonly resource: 'leases' | 'configmaps';
  readonly matchConditions: readonly JsonObject[];
  readonly expression: string;
}

const leasePolicy: HandWritten = {
  name: 'bench-leases',
  group: 'coordination.k8s.io',
  resource: 'leases',
  matchConditions: [],
  expression: any(
    'object.spec.holderIdentity == oldObject.spec.holderIdentity',
    "timestamp(object.spec.renewTime) >= timestamp(oldObject.spec.renewTime) + duration(string(oldObject.spec.leaseDurationSeconds) + 's')",
  ),
};

const annotation = celString(leaderAnnotation);
/** A CEL expression for the text of the record between `begin` and `end`. */
const between = (variable: string, begin: string, end: string): string =>
  `${variable}.metadata.annotations[${annotation}].split(${celString(begin)})[1].split(${celString(end)})[0]`;
const holder = (variable: string): string => between(variable, '"holderIdentity":"', '"');
const renewTime = (variable: string): string => `timestamp(${between(variable, '"renewTime":"', '"')})`;
const carriesRecord = (variable: string): JsonObject => ({
  name: `${variable.toLowerCase()}-is-a-lock`,
  expression: `${annotation} in ${variable}.metadata.?annotations.orValue({})`,
});

const recordPolicy: HandWritten = {
  name: 'bench-records',
  group: '',
  resource: 'configmaps',
  matchConditions: ['oldObject', 'object'].map(carriesRecord),
  expression: any(
    `${holder('object')} == ${holder('oldObject')}`,
    `${renewTime('object')} >= ${renewTime('oldObject')} + duration(${between('oldObject', '"leaseDurationSeconds":', ',')} + 's')`,
  ),
};

export async function enforceByHand(client: KubeClient, namespace: string): Promise<void> {
  for (const policy of [leasePolicy, recordPolicy])
    await enforceIn(client, namespace, policy.name, specOf(policy));
}

function specOf({ group, resource, matchConditions, expression }: HandWritten): JsonObject {
  return {
    failurePolicy: 'Fail',
    matchConstraints: {
      resourceRules: [
        { apiGroups: [group], apiVersions: ['v1'], operations: ['UPDATE'], resources: [resource] },
      ],
    },
    matchConditions: [...matchConditions],
    validations: [{ expression, message }],
  };
}

/** Resolves once the policies reject dry-run thefts of a Lease and of a ConfigMap lock. */
export async function untilEnforcedByHand(namespace: Namespace): Promise<void> {
  const held = recordOf('a', 3_600, 0);
  const taken = recordOf('b', 3_600, 1);
  await untilRejected(namespace, { plural: 'leases', held: { spec: held }, patch: { spec: taken } }, message);
  const record = (object: JsonObject): JsonObject => withRecord({}, JSON.stringify(object));
  const violation = { plural: 'configmaps', held: record(held), patch: record(taken) } as const;
  await untilRejected(namespace, violation, message);
}
