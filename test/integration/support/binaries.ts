/** kube-apiserver and etcd. `npm test` fetches them while the unit tests run, so an import of this file waits for them. */
import { inject } from 'vitest';

import { ensureControlPlaneBinaries } from '../../../src/commands/start/sandbox/control-plane-binaries.ts';
import { isQuick } from '../../support/effort.ts';

export const binaries = isQuick ? await ensureControlPlaneBinaries() : inject('binaries');

/** Such as 36 for Kubernetes 1.36. */
export const minorVersion = Number(binaries.version.split('.')[1]);
