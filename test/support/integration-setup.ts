import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';

import type { ControlPlaneBinaries } from '../../src/commands/start/sandbox/control-plane-binaries.ts';
import { bundle, root } from '../../tools/image/bundle.ts';
import { startIntegration } from './control-plane.ts';

declare module 'vitest' {
  interface ProvidedContext {
    /** Path of the shared control plane's administrator kubeconfig. */
    kubeconfig: string;
    /** URL of the shared API server. */
    server: string;
    /** Path of its audit log (requests and answers about Leases, ConfigMaps and Endpoints). */
    auditLog: string;
    /** For tests that start their own control plane. */
    binaries: ControlPlaneBinaries;
    /** Path of client-go's elector. */
    elector: string;
  }
}

/** Starts the shared control plane, and returns the teardown function. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const { controlPlane, binaries, elector } = await startIntegration();
  const folder = await bundleProgram();
  project.provide('kubeconfig', controlPlane.kubeconfig);
  project.provide('server', controlPlane.server);
  project.provide('auditLog', controlPlane.auditLog ?? '');
  project.provide('binaries', binaries);
  project.provide('elector', elector);
  return async () => {
    await controlPlane.stop();
    await rm(folder, { recursive: true });
  };
}

/**
 * The tests start hundreds of processes, and the bundle that users get starts with a third of the CPU time that the sources need. Like
 * `dist`, its folder must be right below the checkout.
 */
async function bundleProgram(): Promise<string> {
  const folder = await mkdtemp(join(root, '.bundle-'));
  await bundle(folder);
  process.env['BUNDLED_LOCKWARDEN'] = join(folder, 'lockwarden.js');
  return folder;
}
