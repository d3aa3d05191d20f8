/** Fetches Argo CD: its programs from conda-forge, and its manifests from the Go module of the same version. */
import { join } from 'node:path';
import { textAt } from '../../../../src/general/json.ts';
import { run } from '../../../../tools/kind/engine.ts';
import { condaEnvironment } from '../../../support/conda.ts';

const version = '3.4.3';

/** The package of each program. The binary `argocd` is also Argo CD's controller and its repository server. */
const packages = {
  'bin/argocd': `argocd-cli==${version}`,
  'bin/redis-server': 'redis-server==8.8.0',
  'bin/helm': 'kubernetes-helm==4.2.0',
};

/** Resolves to the folder with the programs, which stay in the cache. */
export async function downloadPrograms(): Promise<string> {
  return join(await condaEnvironment(`argo-cd-v${version}`, packages), 'bin');
}

/** Resolves to Argo CD's folder `manifests`, in Go's module cache. */
export async function downloadManifests(): Promise<string> {
  const module = `github.com/argoproj/argo-cd/v3@v${version}`;
  const printed = await run('go', ['mod', 'download', '-json', module], process.env);
  return join(textAt(JSON.parse(printed), 'Dir'), 'manifests');
}
