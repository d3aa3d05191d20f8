/** Where the API server lists each kind of lock. */
import type { LockKind } from '../core/lock.ts';
import { carriesRecord } from '../locks/annotation.ts';
import type { WatchedResource } from './resource.ts';

export const lockResources: Readonly<Record<LockKind, WatchedResource>> = {
  Lease: { path: '/apis/coordination.k8s.io/v1/leases' },
  ConfigMap: { path: '/api/v1/configmaps', metadataOnly: true, passes: carriesRecord },
  Endpoints: { path: '/api/v1/endpoints', metadataOnly: true, passes: carriesRecord },
};
