/**
 * The pinned versions of kube-apiserver and etcd for the embedded control plane. No other TypeScript code names these versions. Builds from
 * source are also pinned by the `go.mod` and `go.sum` files in `modules/`, and a test checks that those agree with this file.
 */
import { packageFilePath } from '../../../runtime/version.ts';

/** Version of kube-apiserver that is built from Go modules. */
export const kubernetesVersion = '1.36.3';

/** Version of etcd that is built from Go modules. */
export const etcdVersion = '3.6.16';

/** The official envtest release to download: the newest one for the minor version of `kubernetesVersion`. */
export const envtestVersion = '1.36.2';

/** Versions of conda-forge's packages `kubernetes-server` and `etcd`, which lag behind the releases. */
export const condaPackageVersions = { kubernetes: '1.34.3', etcd: '3.4.16' } as const;

/** The oldest Go that can build kube-apiserver and etcd: the `go` line in the go.mod of k8s.io/kubernetes. */
export const minimumGoVersion = { major: 1, minor: 26 } as const;

/**
 * Oldest kube-apiserver accepted from `KUBEBUILDER_ASSETS`.
 * SOURCE: matchConditions of webhooks and ValidatingAdmissionPolicy are stable since Kubernetes 1.30 (KEP-3716, KEP-3488).
 */
export const minimumKubernetesVersion = { major: 1, minor: 30 } as const;

export const missingGoAdvice = `install Go >= ${minimumGoVersion.major}.${minimumGoVersion.minor}`;

/** Advice for the user, appended to the error message if kube-apiserver and etcd can be neither downloaded nor built. */
export const missingBinariesAdvice = `${missingGoAdvice}, or set \`KUBEBUILDER_ASSETS\` to a folder with kube-apiserver and etcd, or install micromamba, mamba or conda, or allow downloads from github.com, raw.githubusercontent.com and release-assets.githubusercontent.com, directly or through \`HTTPS_PROXY\``;

/** The folder with the committed go.mod and go.sum from which kube-apiserver or etcd is built. */
export function goModuleFolder(name: 'kube-apiserver' | 'etcd'): string {
  return packageFilePath(`src/commands/start/go-${name}`);
}
