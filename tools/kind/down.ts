/** `npm run kind:down`: removes what `kind:up` created, including a lab's Docker engine. */
import { messageOf } from '../../src/runtime/errors.ts';
import { run } from './engine.ts';
import { findKind } from './kind-program.ts';
import { forgetState, readState } from './state.ts';

async function down(): Promise<string> {
  const state = await readState();
  if (state === null) return 'no cluster is running';
  try {
    const env = { ...process.env, ...state.env };
    if (state.isOwnCluster)
      await run(await findKind(env), ['delete', 'cluster', '--name', state.cluster], env);
  } finally {
    // Stopping a lab removes its clusters, even if its engine is broken.
    if (state.lab !== null) await run(state.lab, ['down'], process.env);
    await forgetState();
  }
  return `removed everything that was created for the cluster \`${state.cluster}\``;
}

try {
  process.stdout.write(`${await down()}\n`);
} catch (error) {
  process.stderr.write(`kind:down: ${messageOf(error)}\n`);
  process.exitCode = 1;
}
