/** Turns the compile cache on, and runs src/main.ts. */
// On an image with an older Node, a replica would become ready, and fail only once it leads.
import '../../bin/require-node.js';
import { existsSync } from 'node:fs';
import { useCompileCache } from './compile-cache.ts';

// The image also has a bundle of only the replica. It is in far fewer chunks, and so takes less memory.
const replica = new URL('replica.js', import.meta.url);

if (process.argv[2] === 'serve' && existsSync(replica)) await import(replica.href);
else {
  useCompileCache(new URL(import.meta.url));
  // Only what is loaded from here on is cached.
  await import('../../src/main.ts');
}
