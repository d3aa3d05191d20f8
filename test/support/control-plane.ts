import { fileURLToPath } from 'node:url';

import { LockwardenError } from '../../src/runtime/errors.ts';
import {
  ensureControlPlaneBinaries,
  type ControlPlaneBinaries,
} from '../../src/sandbox/control-plane-binaries.ts';
import { startControlPlane, type ControlPlane } from './audited-plane.ts';
import { showProgress, type ProgressOptions } from '../../src/text/print/progress.ts';
import { buildGoProgramIfNotCached } from '../../tools/go-program.ts';

/** Shared by all integration tests: a control plane, the binaries to start another, and client-go's elector. */
export interface IntegrationEnvironment {
  readonly controlPlane: ControlPlane;
  readonly binaries: ControlPlaneBinaries;
  readonly elector: string;
}

/** The Go module of client-go's elector. */
export const clientGo = fileURLToPath(new URL('../programs/client-go', import.meta.url));

/** Obtains missing binaries, with progress on standard error, and starts the control plane. */
export async function startIntegration(): Promise<IntegrationEnvironment> {
  const { progress, intervalMs, done } = showProgress(process.stderr);
  const options = { progress, intervalMs };
  try {
    const binaries = await ensureControlPlaneBinaries(options);
    progress(`the tests use kube-apiserver ${binaries.version}`);
    const elector = await buildElector(options);
    return { controlPlane: await startControlPlane({ binaries, audit: true }), binaries, elector };
  } finally {
    done();
  }
}

function buildElector(options: ProgressOptions): Promise<string> {
  const program = { name: 'elector', moduleDir: clientGo, packagePath: './elector' };
  return buildGoProgramIfNotCached(program, options).catch((error: unknown) => {
    // Most tests do not need it.
    if (!(error instanceof LockwardenError) || error.code !== 'ToolMissing') throw error;
    options.progress?.(`tests with client-go's elector cannot run: ${error.message}`);
    return 'client-go-elector-needs-go';
  });
}
