/** One log for each client in src/extras/diagnosis/logs/wordings.ts. Each line follows two seconds after the one before. */
import { expect, it } from 'vitest';
import { libraryWordings } from '../../../../../src/extras/diagnosis/logs/wordings.ts';
import { diagnosed, time } from '../../../../support/extras/diagnosis/diagnosis.ts';

const denied =
  'leases.coordination.k8s.io "orders" is forbidden: User "app" cannot get resource "leases" in API group "coordination.k8s.io" in the namespace "team"';

const logs: Readonly<Record<string, readonly [lock: string, cause: string, ...lines: string[]]>> = {
  'client-go': [
    'lease/team/orders',
    'ControlPlaneUnavailable',
    'level=info msg="Successfully acquired lease" lock=team/orders',
    'level=error msg="Failed to update lease" error="etcdserver: leader changed" lock=team/orders',
    'level=info msg="Failed to renew lease" err="context deadline exceeded" lock=team/orders',
  ],
  'controller-runtime, and the components of Kubernetes': [
    '?/?/?',
    'Unknown',
    'ERROR\tsetup\tproblem running manager\t{"error": "leader election lost"}',
  ],
  'the Python client': [
    '?/?/orders',
    'Forbidden',
    'INFO:leaderelection:a_1 has successfully acquired lease',
    'INFO:leaderelection:Failed to update lock as (403)',
    `HTTP response body: ${JSON.stringify({ message: 'Forbidden' })}`,
    ...Array<string>(5).fill('INFO:leaderelection:Error retrieving resource lock orders as Forbidden'),
  ],
  fabric8: [
    'lease/team/orders',
    'BadCertificate',
    "WARN  LeaderElector:190 - Exception occurred while acquiring lock 'LeaseLock: team - orders (a) retrying...'",
    'io.fabric8.kubernetes.client.KubernetesClientException: Operation: [get] for kind: [Lease] failed.',
    '\tat io.fabric8.kubernetes.client.dsl.internal.BaseOperation.get(BaseOperation.java:141)',
    'Caused by: javax.net.ssl.SSLHandshakeException: PKIX path building failed',
  ],
  Strimzi: [
    '?/?/?',
    'Unknown',
    'INFO  LeaderElectionManager:100 - Started being a leader',
    'INFO  LeaderElectionManager:110 - Stopped being a leader',
    'INFO  Main:242 - Stopped being a leader => exiting',
  ],
  'the Java Operator SDK': [
    '?/?/?',
    'Unknown',
    'INFO  LeaderElectionManager - New leader with identity: a',
    'INFO  LeaderElectionManager - Stopped leading for identity: a. Exiting.',
  ],
  Camel: [
    '?/?/?',
    'Unknown',
    'INFO  KubernetesLeadershipController - Pod[a] Leadership acquired by current pod with immediate effect',
    'INFO  TimedLeaderNotifier - The cluster has a new leader: Optional[a]',
    'INFO  TimedLeaderNotifier - The cluster has a new leader: Optional.empty',
  ],
  'operator-lib': [
    '?/?/?',
    'Unknown',
    '{"level":"info","logger":"leader","msg":"Found existing lock","LockOwner":"orders-0"}',
    '{"level":"info","logger":"leader","msg":"Not the leader. Waiting."}',
  ],
  'the CSI sidecars': ['?/?/?', 'Unknown', 'E0301 1 leader_election.go:206] "Stopped leading"'],
  'the Java client': [
    'lease/team/orders',
    'ControlPlaneUnavailable',
    'INFO LeaderElector - Start leader election with lock team/orders',
    'INFO LeaderElector - Successfully acquired lease, became leader',
    'ERROR LeaderElector - Error retrieving resource lock team/orders',
    'io.kubernetes.client.openapi.ApiException: java.net.ConnectException: Failed to connect to /10.96.0.1:443',
    'Caused by: java.net.ConnectException: Connection refused (Connection refused)',
    'INFO LeaderElector - Failed to renew lease, lose leadership',
  ],
  'Spring Cloud Kubernetes': [
    'configmap/team/leaders',
    'Forbidden',
    "WARN 1 --- [main] LeadershipController : Failure when acquiring leadership for 'DefaultCandidate{role=r, id=a}': Failure executing: PUT at: https://10.96.0.1/api/v1/namespaces/team/configmaps/leaders. Message: Forbidden!",
  ],
  Patroni: [
    '?/?/?',
    'ControlPlaneUnavailable',
    'INFO: no action. I am (db-0), the leader with the lock',
    "ERROR: Request to server https://10.96.0.1:443 failed: NewConnectionError('[Errno 111] Connection refused')",
    'ERROR: Error communicating with DCS',
    'INFO: demoted self because DCS is not accessible and I was a leader',
  ],
  'the Rust clients': [
    'lease/team/orders',
    'Forbidden',
    `ERROR could not get the Lease from Kubernetes: ApiError: ${denied}`,
  ],
  'lockwarden’s elector': [
    'lease/team/orders',
    'ControlPlaneUnavailable',
    '{"level":30,"lock":"team/orders","identity":"a","msg":"standing for election"}',
    '{"level":30,"lock":"team/orders","identity":"a","fence":0,"msg":"became leader"}',
    '{"level":40,"lock":"team/orders","identity":"a","reason":"the API server at `https://10.96.0.1` cannot be reached: nothing listens there","msg":"lease request failed"}',
    '{"level":40,"lock":"team/orders","identity":"a","msg":"elector lost its lease"}',
    '{"level":30,"lock":"team/orders","identity":"a","why":"lost","led":true,"msg":"candidacy ended"}',
  ],
  'any program': [
    '?/?/?',
    'Unknown',
    'level=info msg="started leading"',
    'level=fatal msg="leadership lost"',
  ],
};

it.each(libraryWordings.map(({ name }) => name))('the log of %s is understood', (name) => {
  const [lock, cause, ...lines] = logs[name] ?? [];
  expect(lines).not.toEqual([]);
  const { incidents } = diagnosed([lines.map((line, index) => `${time(2 * index)} ${line}`)]);
  expect(incidents).toMatchObject([{ lock, cause }]);
});

// From 0.25 on, controller-runtime passes its own logger to client-go, which reads the lock before it releases it.
it('the failed release of a manager that logs with zap is not ascribed to another candidate', () => {
  const line = (seconds: number, msg: string, error?: string): string =>
    JSON.stringify({ ts: time(seconds), logger: 'leaderelection', msg, lock: 'team/orders', error });
  const get = 'Get "https://10.96.0.1/apis/coordination.k8s.io/v1/namespaces/team/leases/orders"';
  const { incidents } = diagnosed([
    [
      line(0, 'Successfully acquired lease'),
      line(16, 'Error retrieving lease lock', `${get}: context deadline exceeded`),
      line(16, 'Failed to renew lease'),
      line(
        18,
        'error retrieving resource lock',
        `${get}: dial tcp 10.96.0.1:443: connect: connection refused`,
      ),
    ],
  ]);
  expect(incidents).toMatchObject([{ lock: 'lease/team/orders', cause: 'ControlPlaneUnavailable' }]);
  expect(incidents[0]?.evidence).toContain('1 other request failed at the same time.');
});
