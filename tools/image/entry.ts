/** The entry point of the bundle. Unlike bin/lockwarden.js, it does not check the Node version, because the image has its own Node. */
import { main } from '../../src/commands/main.ts';

process.exitCode = await main(process.argv.slice(2));
