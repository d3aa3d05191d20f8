/**
 * Injects faults into real leaders on a real API server, and saves the logs as fixtures. It takes about ten minutes.
 *
 *   go -C test/unit/extras/diagnosis/clients build -trimpath -o /tmp/leader . && python3 -m pip install kubernetes
 *   node test/unit/extras/diagnosis/recording/record.ts /tmp/leader python3 [faults | timeouts | api-server | etcd | slow-etcd]...
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { runDiagnoseCommand } from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import type { LockLossIncident } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { enforcementLabel } from '../../../../../src/policy/built-in.ts';
import { ensureControlPlaneBinaries } from '../../../../../src/sandbox/control-plane-binaries.ts';
import { startControlPlane, type ControlPlane } from '../../../../support/audited-plane.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import {
  startInProcessServer,
  type InProcessServer,
} from '../../../../integration/support/in-process-server.ts';
import { runKubelet } from '../../../../integration/support/kubelet.ts';
import { clientFor, mergePatch, ownNamespace } from '../../../../integration/support/requests.ts';
import { FaultyProxy } from '../../../../support/faulty-proxy.ts';
import { createTestNamespace } from '../../../../support/identities.ts';
import { bystanders, faults, timeouts, type Fault, type Stage } from './faults.ts';
import { lease, Pod, type Library } from './pod.ts';
import { scoreOf, type Truth } from '../../../../support/extras/diagnosis/diagnosis-score.ts';
import '../../../../support/cut-off.ts';
import type { LockLossCause } from '../../../../../src/symptoms/loss.ts';

const [leader = '', python = '', ...asked] = process.argv.slice(2);
const libraries: readonly Library[] = ['client-go', 'controller-runtime', 'python'];
const outageMs = 1.5 * lease * 1_000;

const recordings: Readonly<Record<string, readonly [typeof faults, (plane: ControlPlane) => unknown]>> = {
  faults: [faults, () => undefined],
  timeouts: [timeouts, () => undefined],
  'api-server': [
    bystanders,
    async ({ apiserver }) =>
      apiserver
        .kill()
        .then(() => sleep(outageMs))
        .then(() => apiserver.start()),
  ],
  etcd: [
    bystanders,
    async ({ etcd }) => {
      etcd.pause();
      await sleep(outageMs);
      etcd.resume();
    },
  ],
  // Every request is answered in the end, and writes are stored after their clients have given up.
  'slow-etcd': [
    Object.fromEntries(
      Object.entries(bystanders).map(([name, fault]) => [
        name,
        { libraries: libraries.slice(0, 2), ...fault },
      ]),
    ),
    async ({ etcd }) => {
      for (const seconds of [3, 4, 13, 4, 3]) {
        etcd.pause();
        await sleep(seconds * 1_000);
        etcd.resume();
        await sleep(200);
      }
    },
  ],
};

const pods = new Map<string, Pod>();

async function setUp(plane: ControlPlane, cases: typeof faults): Promise<readonly (Stage & Fault)[]> {
  const admin = clientFor(plane.kubeconfig);
  const namespace = await createTestNamespace(plane.kubeconfig, 'team');
  const start = async (
    lock: string,
    suffix: string,
    options: { library: Library; flags?: readonly string[]; port?: number },
  ) => {
    const name = `${lock}-${suffix}`;
    await namespace.serviceAccount(name);
    const pod = await Pod.start(admin, namespace, { leader, python }, { ...options, lock, name });
    pods.set(name, pod);
    return pod;
  };
  const stages: (Stage & Fault)[] = [];
  for (const library of libraries.toReversed())
    for (const [name, fault] of Object.entries(cases)) {
      if (fault.libraries?.includes(library) === false) continue;
      const lock = `${name}.${library}`;
      const proxy = await FaultyProxy.start(plane.server);
      const pod = await start(lock, 'a', { library, flags: fault.flags ?? [], port: proxy.port });
      await pod.untilLogged(/successfully acquired/i);
      if (fault.isAlone !== true) await start(lock, 'b', { library: 'client-go' });
      stages.push({ ...fault, admin, namespace: namespace.name, lock, leader: pod, proxy });
    }
  return stages;
}

/** The audit log without what no reader looks at. */
function trimmed(key: string, value: unknown): unknown {
  return /^(managedFields|groups|uid|authorization.*)$|credential-id/.test(key) ? undefined : value;
}

async function save(name: string, plane: ControlPlane, own: string, truth: Truth): Promise<void> {
  const folder = new URL(`../../../../fixtures/diagnosis/${name}/`, import.meta.url);
  const anonymous = (text: string): string =>
    text
      .replaceAll(`${hostname()}_`, 'host_')
      .replaceAll(`"${hostname()}"`, '"host"')
      .replaceAll(/File "[^"]*\//g, 'File "');
  const candidates = [...pods.values()].flatMap((pod) =>
    pod.lines
      .filter((line) => !/has successfully|is a follower/.test(line))
      .map((line) => `[pod/${pod.name}/candidate] ${line}\n`),
  );
  const audit = (await readFile(plane.auditLog ?? '', 'utf8'))
    .split('\n')
    .filter((line) => line !== '' && !(line.includes('"verb":"get"') && line.includes('"code":200')))
    .map((line) => `${JSON.stringify(JSON.parse(line), trimmed)}\n`);
  await mkdir(folder, { recursive: true });
  await writeFile(new URL('candidates.log', folder), anonymous(candidates.join('')));
  await writeFile(new URL('lockwarden.log', folder), anonymous(own));
  await writeFile(new URL('audit.log.gz', folder), gzipSync(anonymous(audit.join(''))));
  await writeFile(new URL('truth.json', folder), `${JSON.stringify(truth, null, 2)}\n`);
}

function logOf(server: InProcessServer): string {
  const lines = server.lines().filter(({ msg }) => msg.startsWith('lock '));
  return lines
    .map((line) => `${JSON.stringify({ ...line, level: 'info', time: new Date(Number(line['time'])) })}\n`)
    .join('');
}

async function scoreCluster(title: string, kubeconfig: string, truth: Truth): Promise<void> {
  const namespace = Object.keys(truth)[0]?.split('/')[1] ?? '';
  const options = {
    namespace,
    allNamespaces: false,
    log: [],
    auditLog: [],
    kubeconfig,
    lockwardenNamespace: ownNamespace,
  };
  const { text } = await resultOf((io) => runDiagnoseCommand({ ...options, output: 'json' }, io));
  const { incidents, limits } = JSON.parse(text) as { incidents: LockLossIncident[]; limits: string[] };
  const { right, ...others } = scoreOf(truth, incidents);
  console.log(title, { right: right.length, ...others, limits });
}

async function record(
  name: string,
  cases: typeof faults,
  strike: (plane: ControlPlane) => unknown,
): Promise<void> {
  const policy = `${import.meta.dirname}/audit-policy.yaml`;
  const binaries = await ensureControlPlaneBinaries({ progress: console.error });
  const plane = await startControlPlane({
    binaries,
    audit: true,
    apiserverFlags: [`--audit-policy-file=${policy}`],
  });
  const server = await startInProcessServer(plane.kubeconfig);
  try {
    const admin = clientFor(plane.kubeconfig);
    await mergePatch(admin, `/api/v1/namespaces/${ownNamespace}`, {
      metadata: { labels: { [enforcementLabel]: 'Audit' } },
    });
    const own = (): string => logOf(server);
    const log = (pod: string): string =>
      pods
        .get(pod)
        ?.lines.map((line) => `${line}\n`)
        .join('') ?? own();
    await runKubelet(admin, ['lockwarden-0'], log);
    const stages = await setUp(plane, cases);
    await sleep(5_000);
    await Promise.all([strike(plane), ...stages.map((stage) => stage.inject(stage))]);
    await sleep(2.5 * lease * 1_000);
    const entries = stages.map(({ namespace, lock, causes }): [string, readonly LockLossCause[]] => [
      `lease/${namespace}/${lock}`,
      causes,
    ]);
    const truth = Object.fromEntries(entries);
    await save(name, plane, own(), truth);
    await scoreCluster(`${name}, read from the cluster:`, plane.kubeconfig, truth);
  } finally {
    for (const pod of pods.values()) pod.signal('SIGKILL');
    await Promise.allSettled([...pods.values()].map(({ ended }) => ended));
    pods.clear();
    await server.stop();
    await plane.stop();
  }
}

for (const [name, [cases, strike]] of Object.entries(recordings))
  if (asked.length === 0 || asked.includes(name)) await record(name, cases, strike);
process.exit(0);
