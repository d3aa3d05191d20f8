/**
 * The versions of the sandbox's control plane. No other code names them. Builds from Go modules are also pinned by the
 * `go.mod` files in `modules/` and verified by their `go.sum`. A test checks that both places agree.
 */
import { packageFilePath } from '../../runtime/version.ts';

/** Version of kube-apiserver that is built from Go modules. */
export const kubernetesVersion = '1.36.3';

/** Version of etcd that is built from Go modules. */
export const etcdVersion = '3.6.16';

/** Version of the official envtest release that is downloaded: the newest of the minor version of `kubernetesVersion`. */
export const envtestVersion = '1.36.2';

/** Versions of conda-forge's packages `kubernetes-server` and `etcd`, which lag behind the releases. */
export const condaPackageVersions = { kubernetes: '1.34.3', etcd: '3.4.16' } as const;

/** The oldest Go that builds the binaries: the `go` line of k8s.io/kubernetes's own go.mod. */
export const minimumGoVersion = { major: 1, minor: 26 } as const;

/**
 * Oldest kube-apiserver accepted from `KUBEBUILDER_ASSETS`.
 * SOURCE: matchConditions of webhooks and ValidatingAdmissionPolicy are stable since Kubernetes 1.30 (KEP-3716, KEP-3488).
 */
export const minimumKubernetesVersion = { major: 1, minor: 30 } as const;

export const missingGoAdvice = `install Go >= ${minimumGoVersion.major}.${minimumGoVersion.minor}`;

/** The advice at the end of an error message if the binaries cannot be obtained. */
export const missingBinariesAdvice = `${missingGoAdvice}, or set \`KUBEBUILDER_ASSETS\` to a folder with kube-apiserver and etcd, or install micromamba, mamba or conda, or allow downloads from github.com, raw.githubusercontent.com and release-assets.githubusercontent.com, directly or through \`HTTPS_PROXY\``;

/** Folder of the committed Go module `name`. */
export function goModuleFolder(name: 'kube-apiserver' | 'etcd'): string {
  return packageFilePath(`src/commands/sandbox/modules/${name}`);
}
