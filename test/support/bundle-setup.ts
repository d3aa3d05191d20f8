import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { root } from '../../tools/image/bundle.ts';
import { buildCommand } from '../../tools/package/command.ts';

/**
 * The tests start hundreds of processes, and the bundle that users get starts with a third of the CPU time that the sources need. Like
 * `dist`, its folder must be right below the checkout.
 */
export default async function setup(): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(root, '.bundle-'));
  // With the program for Secrets, which every `install` would otherwise bundle again.
  await buildCommand(folder);
  process.env['BUNDLED_LOCKWARDEN'] = join(folder, 'lockwarden.js');
  return () => rm(folder, { recursive: true });
}
