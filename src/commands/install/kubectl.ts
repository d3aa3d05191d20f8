/** Renders and applies manifests with the user's kubectl, so that a later `kubectl apply` of their own agrees with the result. */
import { parseAllDocuments } from 'yaml';
import type { KubeconfigFlags } from '../../inspect/cluster/connect.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { withKustomization, type Overlay } from './overlay.ts';
import { runTool } from './run-tool.ts';

/** @throws LockwardenError `ToolMissing`, `ToolFailed` */
export function render(overlay: Overlay): Promise<string> {
  return withKustomization(overlay, (folder) => runTool('kubectl', ['kustomize', folder]).stdout);
}

export function objectsOf(manifests: string): readonly KubeObject[] {
  return parseAllDocuments(manifests).map((document) => document.toJS() as KubeObject);
}

/** Both kubectl and lockwarden take these flags. */
export function clusterArguments({ kubeconfig, context }: KubeconfigFlags): readonly string[] {
  return [
    ...(kubeconfig === undefined ? [] : [`--kubeconfig=${kubeconfig}`]),
    ...(context === undefined ? [] : [`--context=${context}`]),
  ];
}

/** Runs a command such as `apply` on objects, and returns its warnings. @throws LockwardenError `ToolFailed` */
export function kubectl(
  cluster: KubeconfigFlags,
  args: readonly string[],
  items: readonly KubeObject[],
): readonly string[] {
  if (items.length === 0) return [];
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  const { stderr } = runTool('kubectl', [...args, ...clusterArguments(cluster), '--filename=-'], input);
  return stderr.split('\n').filter((line) => line !== '');
}
