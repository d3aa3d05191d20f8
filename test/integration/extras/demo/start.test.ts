/** `lockwarden start` as a user runs it: the whole demonstration, an interrupted one, and with a given cluster. */
import { spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';

import { startControlPlane } from '../../../../src/sandbox/control-plane.ts';
import { formatKubeconfig } from '../../../../src/sandbox/kubeconfig.ts';
import { quoteForShell } from '../../../../src/text/print/shell.ts';
import { packageFilePath } from '../../../../src/runtime/version.ts';
import { read } from '../../../project/style/tree.ts';
import { binaries, minorVersion } from '../../support/binaries.ts';
import { runPageCommands } from '../../support/doc-commands.ts';
import { configurationPath, clientFor } from '../../support/requests.ts';
import { runLockwarden, startServe, sourceProgram, type ServeProcess } from '../../support/serve-process.ts';

/** LIMIT: the demonstration takes less than a minute; a busy machine takes several times that. */
const patience = { timeout: 300_000, interval: 100 };

/** A decoy cluster in the default kubeconfig, which counts connections. */
interface Decoy {
  readonly connections: () => number;
  readonly env: Readonly<Record<string, string>>;
  close(): Promise<void>;
}

async function startDecoy(): Promise<Decoy> {
  let connections = 0;
  const server: Server = createServer((socket) => {
    connections += 1;
    socket.destroy();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const home = await mkdtemp(join(tmpdir(), 'home-'));
  const file = join(home, '.kube', 'config');
  await mkdir(dirname(file));
  const user = { token: 'not-a-token' };
  await writeFile(
    file,
    formatKubeconfig({ name: 'theirs', server: `https://127.0.0.1:${port}`, authority: '', user }),
  );
  // The demonstration's temporary folder goes here too, so that leftovers can be detected.
  const scratch = join(home, 'tmp');
  await mkdir(scratch);
  return {
    connections: () => connections,
    env: {
      HOME: home,
      KUBECONFIG: file,
      TMPDIR: scratch,
      KUBEBUILDER_ASSETS: dirname(binaries.kubeApiserver),
    },
    close: async () => {
      server.close();
      await rm(home, { recursive: true, force: true });
    },
  };
}

let decoy: Decoy;

beforeAll(async () => {
  decoy = await startDecoy();
});

afterAll(() => decoy.close());

const hasTools = ['kubectl', 'jq'].every((tool) => spawnSync(tool, ['--help']).error === undefined);

/** Freezes a demo's own API server for longer than a request's timeout, and than the lease of its script. */
async function stallApiServerOf({ pid }: ServeProcess): Promise<void> {
  const children = spawnSync('pgrep', ['-P', String(pid), 'kube-apiserver'], { encoding: 'utf8' }).stdout;
  expect(children).toMatch(/^\d+\n$/);
  process.kill(Number(children), 'SIGSTOP');
  await sleep(12_000);
  process.kill(Number(children), 'SIGCONT');
}

const firstCommand = /^```sh\n(kubectl .+)/m.exec(read('README.md'))?.[1] ?? 'false';
const untilRenewedInShell = `renewed() { kubectl get lease orders -o 'jsonpath={.spec.renewTime}'; }
last=$(renewed)
while [ "$(renewed)" = "$last" ]; do [ $SECONDS -lt 60 ]; sleep 0.2; done`;
/** The warning, `explain` and the rejection must agree about such a lock. */
const backdating = `kubectl create -f - <<END
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: { name: backdated }
spec: { holderIdentity: old, leaseDurationSeconds: 600, renewTime: "2020-01-01T00:00:00.000000Z" }
END
trap 'kubectl delete lease backdated' EXIT
lockwarden explain lease/default/backdated
${firstCommand.replace('orders', 'backdated')}`;

const theftInKubeSystem = `kubectl create -f - <<END
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: { name: add-on, namespace: kube-system }
spec: { holderIdentity: a, leaseDurationSeconds: 600, renewTime: "$(date -u +%Y-%m-%dT%H:%M:%S.000000Z)" }
END
${firstCommand.replace('orders', 'add-on -n kube-system')}
kubectl delete lease add-on -n kube-system`;

const session = 'test/integration/extras/demo/demo-session.md';

/** One step for each main rule. They replace the leader that the README shows, so they run after its commands. */
const onRunningElection = [
  `kubectl patch lease orders -n default --type=merge -p '{"spec":{"holderIdentity":"thief"}}'
kubectl patch lease orders -n default --type=merge -p '{"spec":{"holderIdentity":""}}'`,
  `kubectl delete lease orders -n default
sleep 6
kubectl get lease orders -n default`,
  // The pause lets lockwarden see the pod's end. The standby takes over only after about 20 seconds.
  `kubectl delete pod orders-0 -n default
sleep 2
kubectl patch lease orders -n default --type=merge --dry-run=server \\
  -p '{"spec":{"holderIdentity":"thief","renewTime":"2020-01-01T00:00:00.000000Z"}}'`,
];

describe('lockwarden start, kept running', () => {
  let demo: ServeProcess;
  const printed = (pattern: RegExp): string => pattern.exec(demo.output)?.[1] ?? '';
  const kubeconfig = (): string => printed(/export KUBECONFIG=(\S+)/);
  const shell = (commands: string): string => {
    const env = { ...process.env, KUBECONFIG: kubeconfig() };
    return spawnSync('bash', ['-c', `exec 2>&1\n${commands}`], { env, encoding: 'utf8' }).stdout;
  };

  beforeAll(async () => {
    // The demonstration needs no Go.
    const env = { ...decoy.env, PATH: '/usr/bin:/bin' };
    demo = startServe({ command: 'start', args: [], env, program: sourceProgram });
    const ended = /^lockwarden:|lockwarden diagnose/m;
    await vi.waitFor(() => expect(demo.output).toMatch(ended), patience);
    expect(kubeconfig(), demo.output).not.toBe('');
  });
  afterAll(() => demo.kill());

  it('runs the whole demonstration, and ends with what to try next', () => {
    const { output } = demo;
    expect(output).not.toMatch(/^(lockwarden:|\{)/m);
    expect(output.match(/^\d(?=\.)/gm)?.join('')).toBe('01234567');
    expect(output).toMatch(/is elected[\s\S]*lockwarden starts[\s\S]*ForeignRelease/);
    expect(output).toMatch(/PrematureTakeover[\s\S]*PrematureRecreation[\s\S]*NotTheHolder/);
    expect(output).toContain("lockwarden's own elector");
    expect(output.split('\n').length).toBeLessThan(40);
    expect(output.trimEnd().split('\n').at(-1)?.trim()).toBe(firstCommand);
  });

  // The steps print the rejections that they cause, so any warning from lockwarden's log is a false alarm.
  it('prints no warning that none of its steps has caused', () => {
    expect(demo.output).not.toMatch(/\(lockwarden (?:logs|lacks)/);
  });

  it('shows its page only with the key, and opens no health port', async () => {
    const url = printed(/Live page +(\S+)/);
    expect((await fetch(url)).status).toBe(200);
    expect((await fetch(new URL('/', url))).status).toBe(403);
    expect(await readFile(printed(/JSON log +(\S+)/), 'utf8')).toContain('"healthPort":0,');
  });

  it.runIf(hasTools)('runs a session with a policy, and the other commands', () =>
    runPageCommands(session, kubeconfig(), {
      shell: 'fish',
      afterwards: async (run) => {
        const log = printed(/JSON log +(\S+)/);
        const uid = `$(jq -r 'select(.wouldBeHolder == "thief").reviewUid' ${log} | tail -1)`;
        const expected = {
          [`review ${log} -n shop`]: /^3 writes broke a rule/,
          [`review show ${uid} --cluster`]: /sandbox-admin[\s\S]*lockpolicy\/shop\/on-call/,
          'review timeline lease/shop/orders --cluster': /2 holders/,
          'certs status': /^The certificates are in order/,
          'test shop.locktest.yaml --cluster': /1 passed/,
          'diagnose -n demo':
            /^3 incidents[\s\S]*^Crashed: .*2 incidents[\s\S]*^HolderStalled: [\s\S]*Leave the durations/m,
          'review timeline lease/demo/orders --cluster': /^HolderStalled: [\s\S]*Leave the durations/m,
        };
        for (const [command, pattern] of Object.entries(expected)) {
          const output: unknown = expect.stringMatching(pattern);
          expect(await run(`lockwarden ${command}`), command).toEqual({ code: 0, output });
        }
        const page = await fetch(printed(/Live page +(\S+)/));
        expect(await page.text()).toMatch(/by sandbox-admin, for thief/);
      },
    }),
  );

  it.runIf(hasTools)('runs the commands of the README', () =>
    runPageCommands('README.md', kubeconfig(), {
      shell: 'zsh',
      beforehand: async (run) => {
        // The holder must still be renewing. This also keeps the theft from racing with a renewal, which changes the answer's evidence.
        const { code, output } = await run(untilRenewedInShell);
        expect(code, output).toBe(0);
      },
      afterwards: async (run) => {
        const { output } = await run('lockwarden review --cluster --since 1h');
        expect(output).toMatch(/lease\/default\/orders +\S+ +PrematureTakeover +rejected/);
        expect(output).toMatch(/orders-eu +\S+ +LeaseDurationOutOfBounds +rejected +1$/m);
        expect((await run(firstCommand)).output).toMatch(/held by `orders-0`.* U15 PrematureTakeover/);
        const backdated = await run(backdating);
        expect(backdated.output).toMatch(
          /^Warning: .*counts from this write[^]*would be rejected:[^]*^Error .*too early/m,
        );
      },
      // These need a new checkout, or a cluster with nodes and the file that was applied to it.
      skipped: /^npm |^lockwarden install|^kubectl apply -f lockwarden\.yaml/m,
    }),
  );

  it('can be suspended and resumed, with its fence', async () => {
    for (const args of [['suspend', '--reason=drill'], ['resume']]) {
      const { code, stdout, stderr } = await runLockwarden(
        [...args, `--kubeconfig=${kubeconfig()}`],
        decoy.env,
      );
      expect(code, stdout + stderr).toBe(0);
    }
  });

  it.runIf(hasTools)('follows a policy for kube-system', async () => {
    const policy = quoteForShell(packageFilePath('manifests/components/add-ons/policy.yaml'));
    expect(shell(`kubectl apply -f ${policy}`)).toContain('created');
    await vi.waitFor(() => expect(shell(theftInKubeSystem)).toContain('PrematureTakeover'), patience);
    expect(shell(`kubectl delete -f ${policy}`)).toContain('deleted');
  });

  it.runIf(hasTools)('refuses `install`, and names a step that works instead', async () => {
    const state =
      'kubectl get namespace/lockwarden-system deployment/lockwarden -n lockwarden-system -o yaml';
    const answers = { '--audit-only': /patched/, '--no-audit-only': /U15 PrematureTakeover/ };
    for (const [flag, answer] of Object.entries(answers)) {
      const before = shell(state);
      const { code, stderr } = await runLockwarden(['install', flag], { KUBECONFIG: kubeconfig() });
      expect(stderr).toMatch(/^lockwarden: no pods can run/);
      expect(code).toBe(2);
      expect(shell(state)).toBe(before);
      expect(shell(/`(kubectl .+?)`/.exec(stderr)?.[1] ?? '')).toContain('labeled');
      await vi.waitFor(() => expect(shell(`${firstCommand} --dry-run=server`)).toMatch(answer), patience);
    }
  });

  it.runIf(hasTools)('shows each of the three rules on its running election', () => {
    expect(onRunningElection.map(shell)).toEqual([
      expect.stringMatching(/^Error .* PrematureTakeover.*\nError .* ForeignRelease/),
      expect.stringMatching(/reserves this deleted lock[^]*^orders +orders-0 /m),
      expect.stringMatching(/^Error .* StaleRenewTime/m),
    ]);
  });

  it.runIf(hasTools)('ends a pod’s process before the pod is gone, so that no renewal follows', () => {
    const podKubeconfig = join(dirname(kubeconfig()), 'default.orders-1.kubeconfig');
    const listProcesses = 'ps -A -ww -o args=';
    expect(shell(listProcesses)).toContain(podKubeconfig);
    const afterwards = shell(`kubectl delete pod orders-1 && ${listProcesses}`);
    expect(afterwards).toContain('pod "orders-1" deleted');
    expect(afterwards).not.toContain(podKubeconfig);
  });

  it.runIf(hasTools)('installs lockwarden anew, and runs the session again', () =>
    runPageCommands(session, kubeconfig(), {
      beforehand: async (run) => {
        // The demo's fence goes first, because its policy would keep the API server's view of Leases from freezing.
        const manifest = quoteForShell(packageFilePath('manifests/install.yaml'));
        const { code, output } = await run(`
        kubectl delete namespace shop
        kubectl delete validatingadmissionpolicybindings,validatingadmissionpolicies --all
        kubectl delete --ignore-not-found -f ${manifest}
        sleep 2
        kubectl apply -f ${manifest}`);
        expect(code, output).toBe(0);
        const status = await run('lockwarden status --wait');
        const theft = `kubectl patch lease orders -n demo --dry-run=server --type=merge -p '{"spec":{"holderIdentity":"x"}}'`;
        expect((await run(theft)).output).toContain('admission webhook');
        // Kubernetes 1.38 no longer freezes the view.
        if (minorVersion < 38) expect(status.output).toMatch(/fences\s+are\s+lost/);
      },
      // `status` reports the frozen view.
      differing: /lockwarden status/,
    }),
  );

  it.runIf(hasTools)('elects a new pod after all the first ones were deleted', () =>
    vi.waitFor(() => expect(shell('kubectl get lease orders')).toMatch(/ orders-[23] /), {
      ...patience,
      interval: 1_000,
    }),
  );

  it.runIf(hasTools)('goes on after its API server has stalled', async () => {
    await stallApiServerOf(demo);
    const theft = `${firstCommand} --dry-run=server`;
    await vi.waitFor(() => expect(shell(theft), demo.output).toContain('denied the request'), {
      ...patience,
      interval: 1_000,
    });
  });

  it('leaves nothing behind after Ctrl-C, and has touched no other cluster', async () => {
    demo.signal('SIGINT');
    expect(await demo.exit).toEqual({ code: 0, signal: null });
    expect(decoy.connections()).toBe(0);
    expect(await readdir(decoy.env['TMPDIR'] ?? '')).toEqual([]);
  });
});

describe('lockwarden start', () => {
  it('fails and leaves nothing behind if it is interrupted', async () => {
    await using demo = startServe({ command: 'start', args: ['--once'], env: decoy.env });
    await vi.waitFor(() => expect(demo.output).toMatch(/^1\./m), patience);
    demo.signal('SIGINT');
    expect(await demo.exit).toEqual({ code: 1, signal: null });
    expect(demo.output).toContain('interrupted before the demonstration ended');
    expect(await readdir(decoy.env['TMPDIR'] ?? '')).toEqual([]);
  });

  it('repeats the step in which its API server has stalled', { tags: 'trial' }, async () => {
    await using demo = startServe({ command: 'start', args: ['--once'], env: decoy.env });
    await vi.waitFor(() => expect(demo.output).toMatch(/^1\./m), patience);
    await stallApiServerOf(demo);
    expect(await demo.exit, demo.output).toEqual({ code: 0, signal: null });
    expect(demo.output).toMatch(/has stalled.*^7\./ms);
  });

  it('registers its own address in a given cluster, and unregisters at shutdown', async () => {
    const plane = await startControlPlane({ binaries });
    const client = clientFor(plane.kubeconfig);
    try {
      await using lockwarden = startServe({
        command: 'start',
        kubeconfig: plane.kubeconfig,
        args: ['--port=0', '--health-port=0', '--bind-address=127.0.0.1'],
        env: decoy.env,
      });
      await lockwarden.untilReady();
      expect(lockwarden.output).toMatch(
        /no --webhook-url was given, so https:\/\/127\.0\.0\.1:0 is registered/,
      );
      const { body } = await client.request({ method: 'GET', path: configurationPath });
      expect(JSON.stringify(body)).toMatch(/"url":"https:\/\/127\.0\.0\.1:[1-9]\d+\/validate\/[0-9a-f]{32}"/);
      lockwarden.signal('SIGINT');
      expect(await lockwarden.exit).toEqual({ code: 0, signal: null });
      await expect(client.request({ method: 'GET', path: configurationPath })).rejects.toMatchObject({
        kind: 'not-found',
      });
      expect(decoy.connections()).toBe(0);
    } finally {
      client.close();
      await plane.stop();
    }
  });

  it.each([
    ['--context', ['start', '--context=theirs']],
    ['--webhook-url', ['start', '--webhook-url=https://127.0.0.1:9443']],
    ['--once', ['start', '--kubeconfig=F', '--once']],
  ])('rejects a misuse of %s with one sentence', async (flag, args) => {
    const { code, stderr } = await runLockwarden(args, decoy.env);
    expect(code).toBe(2);
    expect(stderr).toMatch(new RegExp(`^lockwarden: ${flag} cannot be used like this: .+\\n$`));
  });
});
