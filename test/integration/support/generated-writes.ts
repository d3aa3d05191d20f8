/** Generates updates of Leases that an API server accepts, however odd, and policies for a whole cluster. */
import * as fc from 'fast-check';

import type { JsonObject } from '../../../src/general/json.ts';
import { formatMetaV1Time } from '../../../src/core/locks/recorded-time.ts';
import type { ClusterLockPolicySpec } from '../../../src/policy/api.ts';

export interface Write {
  readonly name: string;
  /** The old spec. Without a renew time, it gets one that is `ageMs` old. */
  readonly old: JsonObject;
  readonly ageMs: number;
  /** The managedFields that are submitted for the old Lease, and with the write. Null leaves them to the API server. */
  readonly entries: readonly JsonObject[] | null;
  readonly forged: readonly JsonObject[] | null;
  readonly change: JsonObject;
  readonly user: { readonly username: string; readonly groups: readonly string[] };
}

export const plainTheft: Write = {
  name: 'lock',
  old: { holderIdentity: 'leader', leaseDurationSeconds: 60 },
  ageMs: 0,
  entries: null,
  forged: null,
  change: { holderIdentity: 'rival' },
  user: { username: 'rival', groups: [] },
};

/** A write with too many oddities would end at the first comparisons. */
function mostly<T>(usual: T, others: fc.Arbitrary<T>): fc.Arbitrary<T> {
  return fc.oneof({ weight: 2, arbitrary: fc.constant(usual) }, others);
}

const oddText = String.raw`'"\variables.x)(*[`;
const usernames = [
  'rival',
  'jane',
  oddText,
  'system:apiserver',
  'system:serviceaccount:team:longhorn-service-account',
];
const groups = ['on-call', oddText];
const names = ['lock', 'lock.v2', 'orders', 'istio-leader', 'variables.now'];

const seconds = fc.oneof(
  fc.constantFrom(
    '0001-01-01T00:00:00',
    '0001-01-01T00:00:01',
    '1900-01-01T00:00:00',
    '2199-12-31T23:59:59',
    '9999-12-31T23:59:59',
  ),
  fc
    .integer({ min: -100, max: 100 })
    .map((offset) => formatMetaV1Time(Date.now() + offset * 1_000).slice(0, -1)),
);
const microTimes = fc.option(seconds.map((each) => `${each}.000000Z`));

const oddFields = fc.record(
  {
    holderIdentity: fc.constantFrom(
      null,
      '',
      'leader',
      `${oddText}\u0000😀`,
      'x'.repeat(513),
      'x'.repeat(50_000),
    ),
    leaseDurationSeconds: fc.constantFrom(null, 1, 2, 3, 15, 86_401, 2 ** 31 - 1),
    renewTime: microTimes,
    acquireTime: microTimes,
  },
  { requiredKeys: [] },
);

const owned = (keys: readonly string[]) =>
  fc.subarray([...keys]).map((each) => Object.fromEntries(each.map((key) => [`f:${key}`, {}])));
const entry = fc.record({
  manager: fc.oneof(fc.constantFrom('elector', 'rival', 'ancient-changes', ''), fc.nat(99).map(String)),
  operation: fc.constantFrom('Update', 'Apply'),
  apiVersion: fc.constant('coordination.k8s.io/v1'),
  time: fc.option(seconds.map((each) => `${each}Z`)),
  fieldsType: fc.constant('FieldsV1'),
  fieldsV1: fc.record(
    {
      'f:spec': owned(['holderIdentity', 'renewTime', 'leaseDurationSeconds']),
      'f:metadata': owned(['labels']),
    },
    { requiredKeys: [] },
  ),
});
const entries = mostly<readonly JsonObject[] | null>(
  null,
  fc.oneof(
    fc.constant([{}]),
    fc.array(entry, { maxLength: 5 }),
    fc.array(entry, { maxLength: 60, size: 'max' }),
  ),
);

const specOf = (usual: JsonObject) => mostly<JsonObject>({}, oddFields).map((odd) => ({ ...usual, ...odd }));

export const writes: fc.Arbitrary<Write> = fc.record({
  name: fc.constantFrom(...names),
  old: specOf(plainTheft.old),
  ageMs: mostly(0, fc.constantFrom(-3_600_000, 3_000, 3_600_000)),
  entries,
  forged: entries,
  change: fc.oneof({ weight: 4, arbitrary: specOf(plainTheft.change) }, specOf({})),
  user: mostly(
    plainTheft.user,
    fc.record({ username: fc.constantFrom(...usernames), groups: fc.subarray(groups) }),
  ),
});

const patterns = fc.subarray([...names, 'lock*', '*s', '*.*'], { minLength: 1, maxLength: 3 });

export const clusterPolicies: fc.Arbitrary<readonly ClusterLockPolicySpec[]> = fc.array(
  fc.record(
    {
      match: fc.record({ names: patterns, excludeNames: patterns }, { requiredKeys: [] }),
      enforcement: fc.constantFrom('Deny', 'Deny', 'Warn'),
      tolerance: fc.constantFrom('0s', '1500ms', '5s'),
      exempt: fc.record({
        users: fc.subarray(usernames.slice(1, 3), { minLength: 1 }),
        groups: fc.subarray(groups, { minLength: 1 }),
      }),
    },
    { requiredKeys: [] },
  ),
  { minLength: 1, maxLength: 4 },
);
