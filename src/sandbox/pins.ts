/**
 * The versions of kube-apiserver and etcd for the embedded control plane. No other TypeScript code names them. A test checks that they
 * agree with the `go.mod` files in the `go-*` folders beside this file.
 */
import { packageFilePath } from '../runtime/version.ts';

/** The Kubernetes version for the build from Go modules, as `etcdVersion` is for etcd. */
export const kubernetesVersion = '1.36.3';

export const etcdVersion = '3.6.16';

/** The newest envtest release for the minor version of `kubernetesVersion`. */
export const envtestVersion = '1.36.2';

/** The versions of conda-forge's `kubernetes-server` and `etcd`, which lag behind the releases. */
export const condaPackageVersions = { kubernetes: '1.34.3', etcd: '3.4.16' } as const;

/** The oldest Go that can build this repository's modules: the `go` line of their go.mod files. */
export const minimumGoVersion = { major: 1, minor: 27 } as const;

/**
 * The oldest kube-apiserver accepted from `KUBEBUILDER_ASSETS`.
 * SOURCE: matchConditions of webhooks and ValidatingAdmissionPolicy are stable since Kubernetes 1.30 (KEP-3716, KEP-3488).
 */
export const minimumKubernetesVersion = { major: 1, minor: 30 } as const;

export const missingGoAdvice = `install Go >= ${minimumGoVersion.major}.${minimumGoVersion.minor}`;

export const missingBinariesAdvice = `${missingGoAdvice}, or set \`KUBEBUILDER_ASSETS\` to a folder with kube-apiserver and etcd, or install micromamba, mamba or conda, or allow downloads from github.com, raw.githubusercontent.com and release-assets.githubusercontent.com, directly or through \`HTTPS_PROXY\` (if your proxy has its own CA, name its file in \`NODE_EXTRA_CA_CERTS\`)`;

export function goModuleFolder(name: 'kube-apiserver' | 'etcd'): string {
  return packageFilePath(`src/sandbox/go-${name}`);
}
