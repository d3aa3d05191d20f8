/** Renders and applies manifests with the user's kubectl, so that a later `kubectl apply` of their own agrees with the result. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { KubeConfig } from '@kubernetes/client-node';
import { parseAllDocuments } from 'yaml';
import type { KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { parseJson, textAt } from '../../general/json.ts';
import { hasKubeconfig, requireUnpipedKubeconfig } from '../../kube-client/login/kubeconfig.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { withKustomization, type Overlay } from './overlay.ts';
import { runTool } from './run-tool.ts';

/** The context and server that every kubectl call of a run uses. */
export interface PinnedCluster extends KubeconfigFlags {
  readonly server?: string | undefined;
  /** The name in the server's certificate. With `--server`, kubectl ignores the one in the kubeconfig. */
  readonly tlsServerName?: string | undefined;
}

/** LIMIT: the manifests need kustomize 5, which came with kubectl 1.27. */
const minorMin = 27;

/**
 * Fixes the context and server for kubectl, because each call reads the kubeconfig again, which may have changed. Empty without a
 * kubeconfig, as in a pod, where kubectl knows no context.
 */
export function pinCluster(flags: KubeconfigFlags, config: KubeConfig): PinnedCluster {
  if (!hasKubeconfig(flags.kubeconfig)) return {};
  requireUnpipedKubeconfig();
  const { server, tlsServerName } = config.getCurrentCluster() ?? {};
  return { ...flags, context: config.getCurrentContext(), server, tlsServerName };
}

/**
 * Throws unless a recent enough kubectl can be run.
 * @throws LockwardenError `ToolMissing`, `ToolFailed`
 */
export function requireKubectl(): void {
  const { stdout } = runTool('kubectl', ['version', '--client', '--output=json']);
  const minor = Number(/^v1\.(\d+)/.exec(textAt(parseJson(stdout), 'clientVersion', 'gitVersion'))?.[1]);
  if (minor < minorMin)
    throw new LockwardenError(
      'ToolMissing',
      `kubectl 1.${minorMin} or later is needed, and yours is 1.${minor}`,
    );
}

/**
 * Renders the shipped manifests with an overlay, as YAML.
 * @throws LockwardenError `ToolMissing`, `ToolFailed`
 */
export function render(overlay: Overlay): Promise<string> {
  return withKustomization(overlay, (folder) => runTool('kubectl', ['kustomize', folder]).stdout);
}

export function objectsOf(manifests: string): readonly KubeObject[] {
  return parseAllDocuments(manifests).map((document) => document.toJS() as KubeObject);
}

/** The flags with which kubectl reaches the pinned cluster. It takes `--kubeconfig` and `--context` as lockwarden does. */
function clusterArguments({ kubeconfig, context, server, tlsServerName }: PinnedCluster): readonly string[] {
  const flags = { kubeconfig, context, server, 'tls-server-name': tlsServerName };
  return Object.entries(flags).flatMap(([flag, value]) => (value === undefined ? [] : `--${flag}=${value}`));
}

/** Runs a command such as `apply` on objects, and returns its warnings, unless a terminal has shown them. @throws LockwardenError `ToolFailed` */
export function kubectl(
  cluster: PinnedCluster,
  args: readonly string[],
  items: readonly KubeObject[],
): readonly string[] {
  if (items.length === 0) return [];
  // A login plugin may ask for a code, but kubectl gives it no standard input if it reads the objects from there.
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockwarden-'));
  const file = join(folder.path, 'objects.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const all = [...args, ...clusterArguments(cluster), `--filename=${file}`];
  const { stderr } = runTool('kubectl', all, process.stdin.isTTY || process.stderr.isTTY);
  return stderr.split('\n').filter((line) => line !== '');
}
