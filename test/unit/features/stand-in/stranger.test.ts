/** Shows the recorded writes of real clients to the awake stand-in. test/integration/stand-in.test.ts compares it with the webhook. */
import { expect, test } from 'vitest';
import { objectAt, type JsonObject } from '../../../../src/general/json.ts';
import { podNameKey } from '../../../../src/core/locks/write.ts';
import { standInObjects } from '../../../../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import { recordings, writesOf } from '../../../support/recordings.ts';
import { withSpec } from '../../../support/kube-client/cluster.ts';
import { lock, ownNamespace, storeWith, team } from '../../../support/policy/policies.ts';
import { rejectingPairs } from '../support/mixes.ts';
import { holderOf } from '../../../support/holder.ts';

interface Release {
  readonly oldObject: JsonObject;
  readonly object: JsonObject;
}

const renamed = (lease: JsonObject): JsonObject =>
  holderOf(lease) === '' ? lease : withSpec(lease, { holderIdentity: 'orders-0' });

/** The first release in a recording, as if its holder were the pod `orders-0`. */
function releaseIn(recording: string): Release {
  const { request } = writesOf(recording).find(
    ({ request: { object } }) =>
      holderOf(object) === '' || objectAt(object, 'spec')['leaseDurationSeconds'] === 1,
  )!;
  return { oldObject: renamed(objectAt(request, 'oldObject')), object: renamed(objectAt(request, 'object')) };
}

function isRejected(
  release: Release,
  pod: string,
  spec: LockPolicySpec = {},
  heartbeat: JsonObject = { spec: {} },
): boolean {
  const scope = standInScopeOf(storeWith(team(spec)), ownNamespace);
  const filled = standInObjects({ scope, ownNamespace, username: 'lockwarden' });
  const userInfo = {
    username: 'system:serviceaccount:team:orders',
    groups: [],
    extra: { [podNameKey]: [pod] },
  };
  return rejectingPairs({ filled }, { ...lock, ...release, userInfo }, heartbeat).length > 0;
}

const releasing = recordings().filter((name) => /(?:cr|lease)-release$/.test(name));

test.each(releasing)('the release of %s passes from the holder’s pod', (name) =>
  expect(isRejected(releaseIn(name), 'orders-0')).toBe(false),
);

test('another pod’s release is rejected, unless it only removes fields', () =>
  expect(releasing.filter((name) => !isRejected(releaseIn(name), 'orders-1'))).toEqual([
    'java-lease-release',
  ]));

test('another pod’s release passes if ForeignRelease only warns, or the heartbeat is live', () => {
  const release = releaseIn('go-lease-release');
  expect(
    isRejected(release, 'orders-1', { rules: [{ reason: 'ForeignRelease', enforcement: 'Warn' }] }),
  ).toBe(false);
  expect(isRejected(release, 'orders-1', {}, release.oldObject)).toBe(false);
});
