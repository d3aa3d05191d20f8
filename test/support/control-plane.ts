import { fileURLToPath } from 'node:url';

import { ensureControlPlane, type ControlPlaneBinaries } from '../../src/sandbox/control-plane-binaries.ts';
import { startControlPlane, type ControlPlane } from '../../src/sandbox/control-plane.ts';
import { ensureGoProgram } from '../../src/sandbox/go-program.ts';
import { showProgress } from '../../src/print/progress.ts';

/** Shared by all integration tests: a control plane, the binaries to start another, and client-go's elector. */
export interface IntegrationEnvironment {
  readonly controlPlane: ControlPlane;
  readonly binaries: ControlPlaneBinaries;
  readonly elector: string;
}

const clientGo = fileURLToPath(new URL('../client-go', import.meta.url));

/** Builds missing binaries, with progress on standard error, and starts the control plane. */
export async function startIntegration(): Promise<IntegrationEnvironment> {
  const { progress, intervalMs, done } = showProgress(process.stderr);
  const options = { progress, intervalMs };
  try {
    const binaries = await ensureControlPlane(options);
    const elector = await ensureGoProgram(
      { name: 'elector', moduleDir: clientGo, packagePath: './elector' },
      options,
    );
    return { controlPlane: await startControlPlane({ binaries, audit: true }), binaries, elector };
  } finally {
    done();
  }
}
