/**
 * The settings with which common programs and libraries configure their durations: the lease, the renew deadline and the retry period. Each
 * name was checked in the source that its entry links to.
 */
import { parseLockRef } from '../../../core/lock.ts';
import { isIstioLock } from '../../../policy/built-in.ts';
import type { ElectionDurations } from './durations.ts';

/** The unit in which a setting is written. `duration` is Go's syntax, such as `90s`. */
export type DurationUnit = 'duration' | 'seconds' | 'milliseconds';

/** How to recognise a well-known program, and how its durations are set. */
export interface ProgramProfile {
  readonly name: string;
  /** These three recognise the program: by its lock's name, its image, or messages that only it logs (see logs/wordings.ts). */
  readonly locks?: RegExp;
  readonly images?: RegExp;
  readonly client?: string;
  /**
   * The name of each duration's setting; empty if they are hard-coded. Names with two dashes are flags. Others are variables, unless
   * `place` is set.
   */
  readonly settings: Readonly<Partial<Record<keyof ElectionDurations, string>>>;
  /** Where the settings are, if they are neither flags nor variables. `variable` gives one of the container's, or '' if it is unknown. */
  readonly place?: (variable: (name: string) => string) => string;
  /** The names of the Helm chart's values. */
  readonly chart?: ProgramProfile['settings'];
  readonly unit?: DurationUnit;
  /** The nearest values that the program can have, if it derives some durations from others. */
  readonly fit?: (wanted: ElectionDurations) => ElectionDurations;
  /** Adds the durations that the program derives from the known ones. */
  readonly derive?: (known: Partial<ElectionDurations>) => Partial<ElectionDurations>;
  /** Whether it simply stands again after a loss, without a restart or other harm. If unset, the evidence decides. */
  readonly shrugsOffLoss?: boolean;
  /** What a lease over `overMs` does to the program, unless its image matches `repairedImages`. */
  readonly harm?: { readonly overMs: number; readonly text: string; readonly repairedImages?: RegExp };
  readonly probeAsksApiServer?: true;
  /** Why lockwarden should not release its lock early (`deadHolder`), as a text for the user. */
  readonly noRelease?: string;
  readonly note?: string;
}

const named = (
  leaseMs: string,
  renewDeadlineMs: string,
  retryPeriodMs: string,
): ProgramProfile['settings'] => ({
  leaseMs,
  renewDeadlineMs,
  retryPeriodMs,
});
const flags = (prefix: string): ProgramProfile['settings'] =>
  named(`--${prefix}-lease-duration`, `--${prefix}-renew-deadline`, `--${prefix}-retry-period`);
const variables = (prefix: string, suffix = ''): ProgramProfile['settings'] =>
  named(
    `${prefix}_LEASE_DURATION${suffix}`,
    `${prefix}_RENEW_DEADLINE${suffix}`,
    `${prefix}_RETRY_PERIOD${suffix}`,
  );

function ofKyverno(retryPeriodMs: number): ElectionDurations {
  return { leaseMs: 6 * retryPeriodMs, renewDeadlineMs: 5 * retryPeriodMs, retryPeriodMs };
}

/** SOURCE: https://github.com/kyverno/kyverno/blob/main/pkg/leaderelection/leaderelection.go, and cmd/internal/flag.go */
const kyverno: ProgramProfile = {
  name: 'Kyverno',
  locks: /^kyverno-(?:background|cleanup|reports)-controller$/,
  settings: { retryPeriodMs: '--leaderElectionRetryPeriod' },
  fit: ({ renewDeadlineMs }) => ofKyverno(Math.ceil(renewDeadlineMs / 5_000) * 1_000),
  derive: ({ leaseMs, retryPeriodMs = leaseMs && leaseMs / 6 }) =>
    retryPeriodMs === undefined ? {} : ofKyverno(retryPeriodMs),
  note: 'It derives the deadline and the lease from the retry period.',
};

/** SOURCE: https://github.com/istio/istio/blob/master/pilot/pkg/leaderelection/leaderelection.go */
const istiod: ProgramProfile = {
  name: 'istiod',
  settings: {},
  shrugsOffLoss: true,
  noRelease: 'a policy that names this lock would reject the takeovers that Istio makes by design',
};

const holdsAddress = {
  harm: {
    overMs: 0,
    text: 'This lock holds an address, which would stay on a dead node for that long. Losing the lock is also how the address leaves a node that cannot reach its API server.',
  },
  noRelease: 'its identity is the name of a node',
};

export const programProfiles: readonly ProgramProfile[] = [
  {
    // SOURCE: https://github.com/kubernetes/component-base/blob/v0.36.3/config/options/leaderelectionconfig.go
    // SOURCE: https://github.com/k3s-io/k3s/blob/master/pkg/cli/cmds/server.go
    name: 'this component of Kubernetes',
    locks: /^(?:kube-scheduler|kube-controller-manager|(?:rke2-|k3s-)?cloud-controller-manager)$/,
    settings: flags('leader-elect'),
    noRelease: 'lockwarden releases no locks of the control plane',
    note: 'k3s passes them on with --kube-scheduler-arg, --kube-controller-manager-arg and --kube-cloud-controller-manager-arg.',
  },
  {
    // SOURCE: https://github.com/kubernetes-sigs/cluster-api/blob/main/core/main.go
    name: 'Cluster API',
    locks: /^(?:controller|kubeadm-(?:bootstrap|control-plane)-manager)-leader-election-capi$/,
    settings: flags('leader-elect'),
  },
  {
    // SOURCE: https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/main.go
    name: 'cluster-autoscaler',
    locks: /^cluster-autoscaler$/,
    settings: flags('leader-elect'),
    noRelease: 'do not release the lock early, because calls to the cloud outlive the process',
  },
  {
    // SOURCE: https://github.com/argoproj/argo-rollouts/blob/master/cmd/rollouts-controller/main.go
    name: 'Argo Rollouts',
    locks: /^argo-rollouts-controller-lock(?:-|$)/,
    settings: flags('leader-election'),
  },
  {
    // SOURCE: https://github.com/external-secrets/external-secrets/blob/main/cmd/controller/root.go, and deploy/charts
    name: 'external-secrets',
    locks: /^external-secrets-controller$/,
    settings: flags('leader-election'),
    chart: named('leaderElectionLeaseDuration', 'leaderElectionRenewDeadline', 'leaderElectionRetryPeriod'),
  },
  {
    // SOURCE: https://github.com/cert-manager/cert-manager/tree/master/cmd (app/options/options.go of controller and cainjector)
    name: 'cert-manager',
    locks: /^cert-manager-(?:controller|cainjector-leader-election)/,
    settings: flags('leader-election'),
    chart: named(
      'global.leaderElection.leaseDuration',
      'global.leaderElection.renewDeadline',
      'global.leaderElection.retryPeriod',
    ),
  },
  {
    // SOURCE: https://github.com/fluxcd/pkg/blob/main/runtime/leaderelection/leaderelection.go
    name: 'Flux',
    locks:
      /^(?:source|kustomize|helm|notification|image-reflector|image-automation)-controller-leader-election(?:-|$)/,
    settings: flags('leader-election'),
  },
  {
    // SOURCE: https://github.com/kubernetes-csi/csi-lib-utils/blob/master/standardflags/flags.go
    name: 'the CSI sidecar',
    locks:
      /^external-(?:attacher-leader|resizer|snapshotter-leader)-|^snapshot-controller-leader$|(?:^|-)csi-.*(?:com|io|org)$/,
    images: /csi-(?:provisioner|attacher|resizer|snapshotter)[:@]/,
    client: 'the CSI sidecars',
    settings: flags('leader-election'),
    noRelease: 'do not release the lock early, because calls to the storage outlive the process',
  },
  {
    // SOURCE: https://github.com/cilium/cilium/blob/main/Documentation/cmdref/cilium-operator.md, and operator/api/health.go
    name: 'Cilium’s operator',
    locks: /^cilium-operator-resource-lock$/,
    settings: flags('leader-election'),
    probeAsksApiServer: true,
    noRelease: 'the lock is not released early, because its identity names a node',
  },
  {
    // For the Leases that elect the node that announces a Service's address.
    // SOURCE: https://github.com/cilium/cilium/tree/main/pkg/l2announcer
    name: 'Cilium',
    locks: /^cilium-l2announce-/,
    settings: flags('l2-announcements'),
    ...holdsAddress,
  },
  {
    // SOURCE: https://github.com/kedacore/keda/blob/main/cmd/operator/main.go
    name: 'KEDA',
    locks: /^operator\.keda\.sh$/,
    settings: variables('KEDA_OPERATOR_LEADER_ELECTION'),
  },
  {
    // SOURCE: https://github.com/kedacore/http-add-on/blob/main/operator/controllers/http/config/config.go
    name: 'KEDA’s HTTP add-on',
    locks: /^http-add-on\.keda\.sh$/,
    settings: variables('KEDA_HTTP_OPERATOR_LEADER_ELECTION'),
  },
  {
    // SOURCE: https://github.com/argoproj/argo-workflows/blob/main/cmd/workflow-controller/main.go
    name: 'Argo Workflows',
    locks: /^workflow-controller(?:-|$)/,
    settings: variables('LEADER_ELECTION'),
  },
  {
    // SOURCE: https://github.com/strimzi/strimzi-kafka-operator (LeaderElectionManagerConfig.java)
    name: 'Strimzi',
    locks: /^strimzi-cluster-operator$/,
    client: 'Strimzi',
    settings: variables('STRIMZI_LEADER_ELECTION', '_MS'),
    unit: 'milliseconds',
  },
  {
    // SOURCE: https://github.com/knative/pkg/blob/main/leaderelection/config.go, and context.go
    name: 'Knative',
    locks: /\.\d\d-of-\d\d$/,
    settings: named('lease-duration', 'renew-deadline', 'retry-period'),
    place: (variable) =>
      `the ConfigMap ${variable('CONFIG_LEADERELECTION_NAME') || 'config-leader-election, or the one that CONFIG_LEADERELECTION_NAME names'}`,
    shrugsOffLoss: true,
  },
  {
    // SOURCE: https://github.com/cloudnative-pg/cloudnative-pg/blob/main/internal/cmd/manager/controller/cmd.go
    name: 'CloudNativePG’s operator',
    locks: /^db9c8771\.cnpg\.io$/,
    settings: { leaseMs: '--leader-lease-duration', renewDeadlineMs: '--leader-renew-deadline' },
    unit: 'seconds',
    fit: (wanted) => ({ ...wanted, retryPeriodMs: 2_000 }),
  },
  kyverno,
  {
    // A long lease harms Kyverno's admission controller, which empties its webhook configurations after 100 s without a leader.
    // SOURCE: https://github.com/kyverno/kyverno/blob/v1.18.2/pkg/controllers/webhook/controller.go (IdleDeadline)
    ...kyverno,
    locks: /^kyverno$/,
    harm: {
      // LIMIT: with a longer lease, a failover can reach those 100 s. It takes the lease, up to 4.4 retry periods of the next leader, and
      // ten seconds since the old leader's last periodic update.
      overMs: 48_000,
      text: 'Before version 1.19, a leader of Kyverno that follows a gap of 100 s first writes its webhook configurations empty, which turns enforcement off. Upgrade Kyverno first.',
      repairedImages: /:v?(?:1\.(?:19|[2-9]\d)|[2-9])\./,
    },
  },
  {
    // SOURCE: https://github.com/kubernetes/ingress-nginx/blob/main/internal/ingress/controller/status.go, and pkg/flags/flags.go
    name: 'ingress-nginx',
    locks: /^ingress-controller-leader|ingress-nginx-leader$/,
    settings: { leaseMs: '--election-ttl' },
    // Its retry period is half the deadline, so its last attempt comes halfway, and it needs a longer deadline than others.
    fit: ({ renewDeadlineMs: ms }) => ({
      leaseMs: 3 * ms,
      renewDeadlineMs: 1.5 * ms,
      retryPeriodMs: 0.75 * ms,
    }),
    shrugsOffLoss: true,
  },
  {
    // SOURCE: https://github.com/kube-vip/kube-vip/blob/main/pkg/kubevip/config_envvar.go, and pkg/lease/lease.go
    name: 'kube-vip',
    locks: /^plndr-(?:cp|svcs)-lock$|^kubevip-/,
    images: /(?:^|\/)kube-vip(?:-iptables)?[:@]/,
    settings: named('vip_leaseduration', 'vip_renewdeadline', 'vip_retryperiod'),
    unit: 'seconds',
    ...holdsAddress,
  },
  {
    // SOURCE: https://github.com/patroni/patroni/blob/master/docs/dynamic_configuration.rst
    name: 'Patroni',
    client: 'Patroni',
    settings: named('ttl', 'retry_timeout', 'loop_wait'),
    // Patroni keeps running after it loses the lock, but demotes its database.
    shrugsOffLoss: false,
    place: () => 'its dynamic configuration (`patronictl edit-config`)',
    unit: 'seconds',
    fit: ({ renewDeadlineMs }) => ({
      leaseMs: 10_000 + 2 * renewDeadlineMs,
      renewDeadlineMs,
      retryPeriodMs: 10_000,
    }),
    noRelease: 'prefer failsafe_mode=true, with which the primary stays as long as it reaches all members',
  },
  {
    // SOURCE: https://github.com/kubernetes-sigs/karpenter/tree/main/pkg/operator (operator.go, options/options.go)
    name: 'Karpenter',
    locks: /^karpenter-leader-election$/,
    settings: {},
  },
  {
    // SOURCE: https://github.com/kubernetes-sigs/aws-load-balancer-controller/blob/main/pkg/config/runtime_config.go
    name: 'the AWS Load Balancer Controller',
    locks: /^aws-load-balancer-controller-leader$/,
    settings: {},
  },
  {
    // SOURCE: https://github.com/crossplane/crossplane/tree/main/cmd/crossplane (core/core.go, rbac/rbac.go)
    name: 'Crossplane',
    locks: /^crossplane-leader-election-(?:core|rbac)$/,
    settings: {},
  },
];

export function identifyKnownProgram(
  described: string,
  client: string | undefined,
  image: string,
): ProgramProfile | null {
  const lock = parseLockRef(described);
  if (isIstioLock(lock)) return istiod;
  return (
    programProfiles.find(
      (each) =>
        each.locks?.test(lock.name) === true ||
        each.images?.test(image) === true ||
        (client !== undefined && each.client === client),
    ) ?? null
  );
}

const inGo = 'LeaseDuration, RenewDeadline and RetryPeriod';
const inJava = 'leaseDuration, renewDeadline and retryPeriod';

/**
 * What each library calls its durations, by the library's name in logs/wordings.ts. The options come from the source files next to those
 * that it links to.
 */
export const durationOptions: Readonly<Record<string, string>> = {
  'client-go': `${inGo} in client-go and controller-runtime`,
  'controller-runtime, and the components of Kubernetes': `${inGo} in client-go and controller-runtime`,
  'the Python client': 'lease_duration, renew_deadline and retry_period in the Python client',
  fabric8: `${inJava} in fabric8’s LeaderElectionConfig`,
  'the Java Operator SDK': `${inJava} in fabric8’s LeaderElectionConfig`,
  'the Java client': `${inJava} in the Java client’s LeaderElectionConfig`,
  'lockwarden’s elector': 'leaseDurationMs, renewDeadlineMs and retryPeriodMs in @lockwarden/election',
  Camel: 'leaseDurationMillis, renewDeadlineMillis and retryPeriodMillis in Camel',
};

export function durationOptionsOf(client: string | undefined): string {
  return durationOptions[client ?? ''] ?? `${inGo} in client-go, and similar in other libraries`;
}

/** The library for which no durations are advised: its leader is the pod that the lock names, for as long as that pod is ready. */
export const libraryWithoutDurations = 'Spring Cloud Kubernetes';
