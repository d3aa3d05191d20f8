/** Plugs in the extras when it is imported, as the entry points do. It is for the tools and tests that run commands in their own process. */
import { plugIntoCommands } from '../src/commands/extra.ts';
import { extras } from '../src/extras/list.ts';

await plugIntoCommands(extras);
