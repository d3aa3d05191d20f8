/** Turns the compile cache on, and runs src/main.ts. */
// On an image with an older Node, a replica would become ready, and fail only once it leads.
import '../../bin/require-node.js';
import { useCompileCache } from './compile-cache.ts';

useCompileCache(new URL(import.meta.url));
// Only what is loaded from here on is cached.
await import('../../src/main.ts');
