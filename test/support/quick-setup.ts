import { ensureControlPlaneBinaries } from '../../src/commands/start/sandbox/control-plane-binaries.ts';
import { messageOf } from '../../src/runtime/errors.ts';
import { showProgress } from '../../src/text/print/progress.ts';

/** Begins to fetch kube-apiserver and etcd. It does not wait, because no test can start before all set-ups have ended. */
export default function setup(): () => Promise<void> {
  const shown = showProgress(process.stderr);
  const stop = new AbortController();
  const fetched = ensureControlPlaneBinaries({ ...shown, signal: stop.signal })
    .then(({ version }) => `the tests use kube-apiserver ${version}`, messageOf)
    .then(shown.progress)
    .finally(shown.done);
  return () => {
    stop.abort();
    return fetched;
  };
}
