import { homedir } from 'node:os';
import { join, resolve } from 'node:path';

/** Outside the checkout, so that a fresh clone need not build anything. */
export function cacheFolder(env: NodeJS.ProcessEnv): string {
  const configured = [env['LOCKWARDEN_CACHE'], env['XDG_CACHE_HOME']].find(Boolean);
  return resolve(configured ?? join(homedir(), '.cache'), 'lockwarden');
}
