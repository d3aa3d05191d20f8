/**
 * The entry point of the command and of the image. A replica runs `serve`, in which `commands/serve/serve.ts` starts `webhook/server.ts`.
 * `commands/serve/main.ts` is the same program without the other commands.
 */
import { runProgram } from './commands/cli/run.ts';
import { plugIntoCommands } from './commands/extra.ts';
import { buildCommandTree } from './commands/program.ts';
import { extras } from './extras/list.ts';
import { ownVersion } from './runtime/version.ts';

await plugIntoCommands(extras);
process.exitCode = await runProgram(buildCommandTree(ownVersion()), process.argv.slice(2));
