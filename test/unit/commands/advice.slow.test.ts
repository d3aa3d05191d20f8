/** Advice goes to the cluster that was asked about. test/project/style/steps.test.ts finds commands that are plain text. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { adviseFor } from '../../../src/commands/cli/advice.ts';
import { wrapText } from '../../../src/commands/cli/wrap.ts';
import { buildCommandTree } from '../../../src/commands/program.ts';
import { serveUi } from '../../../src/extras/live-page/server.ts';
import { formatStep, inlineStep, setAdviceTarget, shellStep } from '../../../src/text/print/advice.ts';
import { patience } from '../../support/patience.ts';
import { t0 } from '../../support/inspect/leases.ts';
import { fakeIo, sources } from '../../support/commands/review.ts';
import { afterRollout, clockAtT0, install, row, violationLine } from './review/support/installation.ts';
import { clusterPerTest } from '../../support/inspect/cluster.ts';
import { ownWebhookConfigurationApiPath } from '../../support/paths.ts';
import { main } from '../../support/commands/main.ts';

const subcommandsOf = (parent: Command): readonly (readonly [string, Command])[] =>
  parent.commands.flatMap((each) => [
    ...subcommandsOf(each).map(([name, command]) => [`${each.name()} ${name}`, command] as const),
    [each.name(), each] as const,
  ]);

/** `start` and `test` use no cluster unless they are told to, so a flag would change what they do. */
const reaching = subcommandsOf(buildCommandTree('1.2.3')).filter(
  ([name, { options }]) =>
    !['start', 'test'].includes(name) && options.some(({ long }) => long === '--context'),
);

/** Whatever may be a command, and names no cluster. It knows neither the verbs nor the positions that the product looks for. */
function unaddressedIn(text: string): readonly string[] {
  const program = `(?<![\\w/.=-])(?:(?:kubectl|helm)(?=\\s+[a-z-])|lockwarden\\s+(?:${reaching.map(([name]) => name).join('|')})\\b)`;
  return [...text.matchAll(new RegExp(`${program}(?=(\\s*[^\\s\`]*))`, 'g'))]
    .filter(([, next = '']) => !/^ --(?:help|kubeconfig=|(?:kube-)?context=)/.test(next))
    .map((found) => found.join(''));
}

beforeEach(() => setAdviceTarget({ context: 'C', ownNamespace: 'N' }));
afterEach(() => void vi.restoreAllMocks().unstubAllEnvs());

describe('an advised command', () => {
  it.each(reaching)('`lockwarden %s` gets the flags that it takes', (name, { options }) => {
    setAdviceTarget({ kubeconfig: 'K', context: 'C', ownNamespace: 'N' });
    const own = options.filter(({ envVar }) => envVar === 'LOCKWARDEN_NAMESPACE');
    expect(formatStep(['lockwarden', ...name.split(' ')])).toBe(
      `lockwarden ${name} --kubeconfig=K --context=C${own.map(({ long = '' }) => ` ${long}=N`).join('')}`,
    );
  });

  it('gets the flags after its program and subcommand, and keeps a namespace of its own', () =>
    expect([
      shellStep`kubectl -n a get pods`,
      inlineStep`helm uninstall a`,
      shellStep`lockwarden uninstall -n a`,
      shellStep`lockwarden release lease/a -n b`,
      shellStep`lockwarden lint a`,
      shellStep`lockwarden test a`,
      shellStep`lockwarden test --cluster a`,
    ]).toEqual([
      'kubectl --context=C -n a get pods',
      '`helm --kube-context=C uninstall a`',
      'lockwarden uninstall --context=C -n a',
      'lockwarden release --context=C --lockwarden-namespace=N lease/a -n b',
      'lockwarden lint --lockwarden-namespace=N a',
      'lockwarden test a',
      'lockwarden test --cluster --context=C a',
    ]));

  it.each(['a; kubectl get b', "it's $(a) `b` \\", '--a b'])(
    'keeps the value %j in one argument',
    (value) => {
      const script = `kubectl() { printf '%s\\n' "$@"; }; ${shellStep`kubectl get a/${value} ${[value, '-A']}`}`;
      expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(
        `--context=C\nget\na/${value}\n${value}\n-A\n`,
      );
    },
  );

  it('keeps an empty value as an argument, and gives none for an empty list', () =>
    expect(shellStep`kubectl -n ${''} get ${[]} pods`).toBe("kubectl --context=C -n '' get pods"));

  it('escapes what would affect a terminal', () =>
    expect(shellStep`kubectl get ${'\u001b[2J'}`).toBe(String.raw`kubectl --context=C get '\u{1b}[2J'`));

  it.each(['serve', 'start'])(
    'has the flags of `%s` only if it is for the user, and is not stored',
    (name) => {
      adviseFor(new Command(name).setOptionValue('context', 'prod'));
      expect(shellStep`lockwarden status`).toBe('lockwarden status');
      expect(formatStep(['lockwarden', 'status'], 'user')).toBe('lockwarden status --context=prod');
    },
  );

  it.each(['arn:aws:eks:eu:1:cluster/a', "Sam's $& $(lab). a; kubectl get b", '-a'])(
    'reaches a shell with the context %j, also after wrapping',
    (context) => {
      setAdviceTarget({ kubeconfig: '/my files/a', context });
      const [, line = ''] = wrapText(`Look: ${shellStep`kubectl get pods`}`, 10);
      const script = `kubectl() { printf '%s\\n' "$@"; }; ${line}`;
      expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(
        `--kubeconfig=/my files/a\n--context=${context}\nget\npods\n`,
      );
    },
  );

  it('asks for a file in place of a kubeconfig that only this process could read', () => {
    const folder = mkdtempSync(join(tmpdir(), 'advice-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const pipe = join(folder, 'pipe');
    const file = import.meta.filename;
    execFileSync('mkfifo', [pipe]);
    const advised = (flag: string | undefined, ...variable: string[]): string => {
      vi.stubEnv('KUBECONFIG', variable.join(delimiter));
      adviseFor(new Command().setOptionValue('kubeconfig', flag));
      return shellStep`kubectl get pods`;
    };
    for (const spent of [pipe, '/dev/fd/63', '/proc/self/fd/11', '/dev/stdin']) {
      expect(advised(spent)).toBe('kubectl --kubeconfig=YOUR_KUBECONFIG_FILE get pods');
      expect(advised(undefined, file, spent)).toBe(advised(spent));
      expect(advised(file, spent)).toBe(`kubectl --kubeconfig=${file} get pods`);
    }
    expect(advised(undefined, file)).toBe('kubectl get pods');
  });

  it('stays on one line without flags too', () => {
    setAdviceTarget({});
    expect(wrapText('Look: lockwarden locks -A; or do not', 6)).toEqual([
      'Look:',
      'lockwarden locks -A;',
      'or do',
      'not',
    ]);
  });
});

describe('the program', () => {
  const clusterWith = (holder: string) =>
    install({
      ...afterRollout({ violations: [row([30], { holder })] }, [violationLine(30, { holder })]),
      lease: 'orders',
      written: { holder },
    });

  async function outputOf(line: string): Promise<string> {
    let printed = '';
    const print = (text: unknown): true => {
      printed += String(text);
      return true;
    };
    vi.spyOn(Date, 'now').mockReturnValue(t0);
    vi.spyOn(console, 'error').mockImplementation(print);
    for (const stream of [process.stdout, process.stderr]) {
      vi.spyOn(stream, 'write').mockImplementation(print);
      vi.spyOn(stream, 'on').mockReturnThis();
    }
    expect(await main(line.split(' ')), printed).not.toBe(2);
    return printed;
  }

  it.each([
    'status',
    'certs status',
    'locks -A',
    'explain lease/team/orders',
    'diagnose -A',
    'preflight --for=1ms',
    'review --cluster',
    'review --may-enforce',
    'review show 8f14e45f-30 --cluster',
    'review show 00000000 --cluster',
    'review timeline lease/team/orders --cluster',
  ])('addresses all advice of `%s`, and no holder’s name', async (line) => {
    const { kubeconfig } = await clusterWith('a: kubectl get me');
    for (const format of ['text', 'json']) {
      const printed = await outputOf(`${line} -o ${format} --kubeconfig ${kubeconfig}`);
      expect(unaddressedIn(printed.replaceAll(/kubectl\s+get\s+me/g, '')), printed).toEqual([]);
      expect(printed).not.toContain(`${kubeconfig} get me`);
    }
  });

  it('quotes a rejection as the client got it, and says which flags its command lacks', async () => {
    const detail = 'held by `a`; for a new leader: kubectl delete pod a -n team';
    const { kubeconfig } = await install(afterRollout({}, [violationLine(30, { detail })]));
    const printed = await outputOf(`review show 8f14e45f-30 --cluster --kubeconfig ${kubeconfig}`);
    expect(printed.replaceAll(/\s+/g, ' ')).toContain(
      `${detail} If you run a command from such a message, add \`--kubeconfig=${kubeconfig}\`.`,
    );
  });

  it('passes on variables and lockwarden’s namespace', async () => {
    const { kubeconfig } = await clusterWith('a');
    vi.stubEnv('LOCKWARDEN_KUBECONFIG', kubeconfig);
    expect(await outputOf('review --cluster --lockwarden-namespace guard')).toContain(
      `lockwarden status --kubeconfig=${kubeconfig} --namespace=guard`,
    );
  });

  describe('with the namespace of a team', () => {
    const webhooks = [{ clientConfig: { service: { namespace: 'lockwarden-system' } } }];
    const { kubeconfig } = clusterPerTest(({ objects }) => {
      objects.set(ownWebhookConfigurationApiPath, { webhooks }).set('/api/v1/namespaces/team', {});
    });

    it.each(['status', 'status --enforcing', 'status -A', 'certs status', 'locks'])(
      '`%s` does not pass it on as lockwarden’s',
      async (line) =>
        expect(await outputOf(`${line} -n team --kubeconfig ${kubeconfig}`)).not.toContain('namespace='),
    );
  });

  it('leaves manifests alone', async () => {
    const { kubeconfig } = await install({ isEnforcing: true });
    for (const format of ['yaml', 'json']) {
      const printed = await outputOf(`render -o ${format} --kubeconfig ${kubeconfig}`);
      expect(printed).toContain('lockwarden suspend');
      expect(printed).not.toContain(kubeconfig);
    }
  });

  it('addresses the advice of the live page', async () => {
    const { kubeconfig } = await clusterWith('a');
    setAdviceTarget({ context: '<C>' });
    const ui = await serveUi({ ...sources, kubeconfig, port: '0' }, { ...fakeIo().io, clock: clockAtT0 });
    onTestFinished(() => ui.stop());
    const page = async (path = 'lease/team/orders') => (await fetch(`${ui.url}${path}?for=24h`)).text();
    await expect
      .poll(() => page(), patience)
      .toContain('lockwarden explain --context=&apos;&lt;C&gt;&apos; lease/');
    expect(unaddressedIn((await page()) + (await page('')))).toEqual([]);
  });
});
