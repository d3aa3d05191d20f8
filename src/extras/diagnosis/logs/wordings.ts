/**
 * The messages that election libraries log, and those that show faults of the control plane. To support another library, add one element to
 * `libraryWordings`.
 */
import type { DiagnosisFactOfKind } from '../evidence/evidence.ts';

/**
 * What a line says about the process that wrote it. The first match wins.
 * - `stopping`: it was told to stop.
 * - `recovering`: it has given up, but still tries to renew.
 * - `deleted`, `replaced`: a leader finds its lock gone, or held by another process.
 * - `vacant`: it knows of no leader.
 * - `queuing`: it waits for a lock that another pod owns for life.
 * - `waited`: its own rate limiter delayed a request.
 * - `fastPathFailed`: an optimistic write, without a read before it, failed.
 * - `gaveUp`, `lastWords`: the library, or the program itself, says that it has stopped leading.
 * - `writeFailed`: a write failed after the read had succeeded.
 * - `standing`: it begins to try for the lock.
 * - `holding`, `following`: a request succeeded, and it leads or does not lead.
 */
export const remarkKinds = [
  'stopping',
  'recovering',
  'deleted',
  'replaced',
  'vacant',
  'queuing',
  'waited',
  'fastPathFailed',
  'gaveUp',
  'readFailed',
  'writeFailed',
  'failed',
  'lastWords',
  'standing',
  'holding',
  'acquired',
  'following',
] as const;

export type RemarkKind = (typeof remarkKinds)[number];

interface LibraryWording {
  readonly name: string;
  /**
   * The pattern for each kind of remark. Case is ignored. A pattern must not contain a quotation mark, because JSON and CSV escape those.
   * Its first or second character must be a letter.
   */
  readonly says: Readonly<Partial<Record<RemarkKind, RegExp>>>;
  /**
   * Whether programs without a Kubernetes lock match these patterns too. In a log from the cluster, they then count only together with
   * other evidence of an election. In a file that the user gives, they also count alone.
   */
  readonly isVague?: true;
}

export const libraryWordings: readonly LibraryWording[] = [
  {
    // SOURCE: https://github.com/kubernetes/client-go/blob/v0.38.0/tools/leaderelection/leaderelection.go, and v0.31.0 for the old wording
    name: 'client-go',
    says: {
      standing: /attempting to acquire leader lease/,
      acquired: /successfully (?:acquired (?:leader )?|recovered )lease/,
      recovering: /(?:attempting to recover|giving up on recovering) leader lease/,
      deleted: /lease lock was deleted/,
      replaced: /lease lock changed holder/,
      holding: /successfully renewed lease/,
      following: /(?:lock|lease) is held (?:by|and)/,
      gaveUp: /failed to renew lease/,
      readFailed: /error retrieving (?:resource|lease) lock/,
      fastPathFailed: /failed to update (?:lock|lease) optimi/,
      writeFailed:
        /failed to (?:update (?:lock|lease)|create lock)(?![\w-])|error initially creating (?:le|lock)/,
      failed:
        /failed to release (?:lock|lease)(?![\w-])|leaderelection\.go:\d{1,4}\] err: |leaseDuration must be greater than|renewDeadline must be greater than|lock identity is empty|lock is removed, migrated? to/,
      waited: /client-side throttling.{0,400}\/leases\//,
    },
  },
  {
    // Flux logs only client-go's errors, so "leader election lost" is the only sign that a Flux controller lost its lock.
    name: 'controller-runtime, and the components of Kubernetes',
    says: {
      lastWords: /leader[ -]?election lost|\blost master\b/,
      stopping: /error received after stop sequence was engaged/,
      failed:
        /failed to ensure (?:node )?lease exists|failed to update node lease|LeaderElectionID must be configured|unable to find leader election namespace/,
    },
  },
  {
    // SOURCE: https://github.com/kubernetes-client/python/blob/master/kubernetes/base/leaderelection/leaderelection.py
    name: 'the Python client',
    says: { holding: /has successfully acquired lease/, following: /yet to finish lease_duration/ },
  },
  {
    // SOURCE: https://github.com/fabric8io/kubernetes-client (extended/leaderelection/LeaderElector.java)
    name: 'fabric8',
    says: {
      failed:
        /exception occurred while (?:acquiring|renewing|releasing) lock|exception during leader election/,
      gaveUp: /renew deadline reached after/,
    },
  },
  {
    name: 'Strimzi',
    says: {
      acquired: /started being a leader/,
      following: /the new leader is/,
      lastWords: /stopped being a leader/,
    },
  },
  {
    name: 'the Java Operator SDK',
    says: {
      stopping: /operator SDK \S{1,40} is shutting down/,
      following: /new leader with identity/,
      lastWords: /stopped leading for identity/,
      failed: /no permission to lease resource/,
    },
  },
  {
    // SOURCE: https://github.com/apache/camel (KubernetesLeadershipController.java and TimedLeaderNotifier.java)
    name: 'Camel',
    says: {
      stopping: /apache camel \S{1,40} \(\S{1,100}\) is shutting down/,
      standing: /trying to acquire the leadership/,
      acquired:
        /leadership acquired by current pod with immediate effect|current pod is becoming the new leader/,
      following: /the cluster has a new leader: optional\[/,
      vacant: /the cluster has a new leader: optional\.empty/,
      lastWords: /current pod (?:has )?lost the leadership/,
      failed: /unable to retrieve the current (?:lease|configmap)/,
    },
  },
  {
    // SOURCE: https://github.com/operator-framework/operator-lib/blob/v0.19.0/leader/leader.go
    name: 'operator-lib',
    says: {
      standing: /trying to become the leader\./,
      holding: /continuing as the leader\./,
      following: /found existing lock\b.{0,200}LockOwner/,
      queuing: /not the leader\. waiting\./,
    },
  },
  {
    // SOURCE: https://github.com/kubernetes-client/java (extended/leaderelection/LeaderElector.java)
    name: 'the Java client',
    says: {
      standing: /start leader election with lock/,
      following: /leaderelection lock is currently held by/,
      failed:
        /error on acquiring or renewing the lease|leader elector stopped due to|\bwhen (?:creating|updating) \w{1,9} lock/,
    },
  },
  {
    // SOURCE: https://github.com/spring-cloud/spring-cloud-kubernetes (LeadershipController.java), and Spring Integration's
    // DefaultCandidate
    name: 'Spring Cloud Kubernetes',
    says: {
      acquired: /has been granted leadership/,
      lastWords: /leadership has been revoked/,
      failed:
        /failure when (?:acquiring|revoking) leadership|failed to (?:acquire|revoke) leadership with role/,
    },
  },
  {
    // SOURCE: https://github.com/patroni/patroni/blob/master/patroni/ha.py and dcs/kubernetes.py
    name: 'Patroni',
    says: {
      acquired: /by acquiring session lock|acquired session lock as a leader/,
      holding:
        /the (?:standby )?leader with the lock|updated leader lock during|because i had the session lock/,
      following: /a secondary,? and (?:i am )?following a (?:standby )?leader/,
      gaveUp:
        /demot(?:ed|ing) self (?:because (?:failed to update leader|DCS is not|i do not have the lock)|after trying and failing)|lost leader lock during|failed to update leader lock/,
      failed:
        /error communicating with DCS|request to server \S{1,300} failed|concurrent update of|unexpected error from kubernetes api|failed to get the leader object|ERROR: (?:get_cluster|Permission denied)|ObjectCache\.run /,
    },
  },
  {
    // SOURCE: https://github.com/olix0r/kubert/blob/main/kubert/src/lease.rs, https://github.com/hendrikmaus/kube-leader-election
    name: 'the Rust clients',
    says: {
      failed:
        /failed to get lease(?![\w-])|error claiming lease|lease does not have a |(?:could not|failed to) \w{3,7} the (?:lease|lock) (?:from|in) kubernetes/,
    },
  },
  {
    // SOURCE: https://github.com/kubernetes-csi/csi-lib-utils/blob/master/leaderelection/leader_election.go
    name: 'the CSI sidecars',
    says: { lastWords: /\bleader_election\.go:\d{1,4}\] .?stopped leading/ },
  },
  {
    name: 'lockwarden’s elector',
    says: {
      standing: /standing for election/,
      failed: /lease request failed/,
      gaveUp: /elector lost its lease/,
      stopping: /candidacy ended/,
    },
  },
  {
    name: 'any program',
    isVague: true,
    says: {
      stopping:
        /\bSIGTERM\b|(?:received|caught|got) (?:a )?(?:shutdown |termination )?signal|signal received|requested to terminate|shutting down workers/,
      acquired:
        /\b(?:became|i am) the (?:new )?leader|\bstarted leading|(?<![\w-] )\bbecame leader(?![\w ,])/,
      following: /new leader elected/,
      lastWords:
        /stopped leading|\blost (?:the )?(?:leadership|lease\b|leader (?:lease|lock|election|status))|\b(?:leader|leadership|lease) lost|no longer (?:the )?leader/,
      failed: /\/leases\/[a-z0-9]|leases\.coordination\.k8s\.io|exec failure.{0,80}(?:configmaps|endpoints)/,
    },
  },
];

export type ControlPlaneFaultKind = DiagnosisFactOfKind<'sign'>['about'];

/**
 * Lines about no lock that show a fault of etcd, a webhook or the API server. In k3s and RKE2, they are in the same journal as the
 * election's.
 */
export const faultWordings: readonly (readonly [ControlPlaneFaultKind, RegExp])[] = [
  [
    'etcd',
    /etcdserver: (?:request timed out|leader changed|no leader|too many requests|mvcc: database space|server stopped)/,
  ],
  [
    'etcd',
    /slow fdatasync|wal: sync duration of|timed out waiting for read index|raft\.node: \w{1,16} lost leader/,
  ],
  // etcd logs "took too long" from 100 ms on, but only delays of a second or more can cost a leader its lock.
  ['etcd', /took too long.{0,40}?[":=( ](?:\d{1,3}m)?\d{1,3}(?:\.\d{1,9})?s\b/],
  // Slow storage, in the API server's traces and in the log of k3s's SQL datastore.
  [
    'etcd',
    /\ds\] Transaction committed|(?:Transaction committed|Txn call \w{6,9}).{0,400}? \d{4,6}ms|Slow SQL.{0,120}total time: \d{1,3}\.\d{1,9}s/,
  ],
  ['webhook', /failed calling webhook, failing (?:open|closed)/],
  ['refused', /\/apis?\/\S{1,400} dial tcp \S{1,60} (?:connect|getsockopt): connection refused/],
  ['expiredClient', /unable to authenticate the request.{0,200}certificate has expired/],
];
