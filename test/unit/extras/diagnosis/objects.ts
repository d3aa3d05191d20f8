/** Leases and Pods for tests of diagnoses. Times are seconds after `t0`. */
import type { LockRef } from '../../../../src/core/lock.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { t0 } from '../../../support/inspect/leases.ts';

export const timeAt = (second: number): string => new Date(t0 + second * 1_000).toISOString();

export interface LeaseState {
  readonly holder: string;
  readonly renewed: number;
  readonly acquired?: number;
  readonly transitions?: number;
  readonly lease?: number;
  /** How far the API server's clock is ahead of the holder's. */
  readonly stampOffset?: number;
  readonly version?: number;
  readonly manager?: string;
}

export function leaseObject({ namespace, name }: LockRef, state: LeaseState): JsonObject {
  const { holder, renewed, acquired = 0, transitions = 0, lease = 15, stampOffset = 0, version = 1 } = state;
  const fieldsV1 = { 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {} } };
  const managedFields = [
    {
      manager: state.manager ?? 'manager',
      operation: 'Update',
      time: timeAt(renewed + stampOffset),
      fieldsV1,
    },
  ];
  return {
    metadata: { namespace, name, uid: `uid-${name}`, resourceVersion: String(version), managedFields },
    spec: {
      holderIdentity: holder,
      leaseDurationSeconds: lease,
      acquireTime: timeAt(acquired),
      renewTime: timeAt(renewed),
      leaseTransitions: transitions,
    },
  };
}

export function nodeLease(renewed: number): JsonObject {
  return leaseObject(
    { kind: 'Lease', namespace: 'kube-node-lease', name: 'node-1' },
    { holder: 'node-1', renewed, lease: 40 },
  );
}

export interface PodState {
  readonly namespace?: string;
  /** Its container ended, and runs again a second later. */
  readonly ended?: { readonly at: number; readonly exitCode: number; readonly reason?: string };
  readonly restarts?: number;
  readonly deleted?: number;
}

export function podObject(
  name: string,
  { namespace = 'team', ended, restarts = 1, deleted }: PodState = {},
): JsonObject {
  const deletion = deleted !== undefined && {
    deletionTimestamp: timeAt(deleted + 30),
    deletionGracePeriodSeconds: 30,
  };
  const terminated = ended && {
    exitCode: ended.exitCode,
    reason: ended.reason ?? 'Error',
    finishedAt: timeAt(ended.at),
  };
  const state = { running: { startedAt: timeAt(ended === undefined ? -7_200 : ended.at + 1) } };
  return {
    metadata: {
      namespace,
      name,
      uid: name,
      resourceVersion: '1',
      creationTimestamp: timeAt(-7_200),
      ...deletion,
    },
    spec: { nodeName: 'node-1', containers: [{ name: 'main', resources: { limits: { memory: '64Mi' } } }] },
    status: {
      containerStatuses: [
        { name: 'main', state, ...(terminated && { lastState: { terminated }, restartCount: restarts }) },
      ],
    },
  };
}
