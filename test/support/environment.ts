/** Cuts the tests off from the contributor's cluster and settings. */
import { join } from 'node:path';

/** It does not exist. An unset `KUBECONFIG` would lead to `~/.kube/config`. */
export const noKubeconfig = join(import.meta.dirname, 'tests-have-no-default-kubeconfig');

const foreign = /^(?:LOCKWARDEN_|KUBERNETES_|HELM_KUBE)/;
/** The cache, and the variables of the tests themselves. */
const kept = /^LOCKWARDEN_(?:CACHE|KIND_\w+|LONG|QUICK|RULES|SEED|STORY|TERMS|TRIALS)$/;

/**
 * Changes `env` and returns it. Each configuration of vitest does that to `process.env`, which global set-ups, workers and the processes
 * that they start inherit. `HOME` stays, because the caches are there.
 */
export function isolate(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  for (const name of Object.keys(env))
    if (foreign.test(name) && !kept.test(name)) Reflect.deleteProperty(env, name);
  return Object.assign(env, { KUBECONFIG: noKubeconfig });
}
