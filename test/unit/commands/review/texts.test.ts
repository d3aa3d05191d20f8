/** The text of `review` and `ui` in each state of a cluster. Read the files in texts/ when they change. */
import { expect, test } from 'vitest';
import { objectPath } from '../../../../src/kube-client/paths.ts';
import { serveUi } from '../../../../src/extras/live-page/server.ts';
import { summaryConfigMapRef } from '../../../../src/features/summary/summary.ts';
import { ownVersion } from '../../../../src/runtime/version.ts';
import { fakeIo, sources } from '../../../support/commands/review.ts';
import {
  afterRollout,
  ago,
  clockAtT0,
  install,
  podsPath,
  row,
  run,
  violationLine,
  week,
  type Installation,
} from './support/installation.ts';
import { patience } from '../../../support/patience.ts';

const longNames = { name: 'orders-controller-leader', pod: 'orders-controller-7d4b9c6f5-x2k8q' };
const rejection = { ...longNames, wouldBeHolder: `${longNames.pod}_5c1e`, enforcement: 'Deny' } as const;
const detail =
  'lease/team/orders: another identity takes the lock too early; held by `a-0`; expires in at most 13 s; [lockwarden U15 PrematureTakeover, built-in defaults]';
const until = (minutes: number) => [{ fromMs: ago(week + 60), toMs: ago(minutes) }];

const states: Readonly<Record<string, Installation>> = {
  'not-installed': {},
  starting: { pods: { a: { started: 0.2 } }, summary: { runs: [run('a', 0.2, 0.2, { isWatching: false })] } },
  'first-day': {
    pods: { a: { started: 200 } },
    summary: { watched: [{ fromMs: ago(200), toMs: ago(2) }], runs: [run('a', 200, 2)] },
  },
  'quiet-week': afterRollout(),
  'by-installer': { ...afterRollout(), installedBy: ownVersion() },
  'long-lease': {
    ...afterRollout(),
    policies: { 'team/orders': { leaseDuration: { max: '60s' } } },
    lease: 'orders',
    written: { holder: 'a-0', durationS: 600 },
  },
  'no-handover': afterRollout({ changes: [] }),
  'audit-only': afterRollout({ violations: [row([4_000, 3_000, 30], { detail })] }, [violationLine(30)]),
  enforcing: { ...afterRollout({}, [violationLine(1, rejection)]), isEnforcing: true },
  suspended: afterRollout({ watched: until(20), runs: [run('a', 61, 2, { isWatching: false })] }),
  down: { summary: { watched: until(90), runs: [run('a', week + 60, 90, { hasEnded: true })] } },
  'replica-killed': afterRollout({ runs: [run('old', week + 60, 300), run('a', 301, 2)] }),
  'older-release': { pods: { a: { started: 3_000 }, b: { started: 2 } } },
  'without-permissions': {
    ...afterRollout(),
    forbidden: [podsPath, objectPath(summaryConfigMapRef('lockwarden-system'))],
  },
  'without-logs': { ...afterRollout(), forbidden: [`${podsPath}/a/log`] },
  'damaged-summary': { ...afterRollout(), summary: 'damaged' },
};

test.for(Object.entries(states))('review: %s', async ([state, installation]) => {
  const cluster = await install(installation);
  const results = {
    '--cluster --since 7d': await cluster.review(),
    '--may-enforce': await cluster.review({ mayEnforce: true }),
    ...(state === 'quiet-week' && {
      '--may-enforce -n team': await cluster.review({ mayEnforce: true, namespace: 'team' }),
    }),
    ...(state === 'audit-only' && { 'show 8f14e45f-4000 --cluster': await cluster.show('8f14e45f-4000') }),
  };
  const texts = Object.entries(results).map(
    ([flags, { out, err, code }]) => `$ lockwarden review ${flags}\n${err}${out}[exit code ${code}]\n`,
  );
  await expect(texts.join('\n')).toMatchFileSnapshot(`texts/${state}.txt`);
});

test.for(['not-installed', 'enforcing', 'older-release', 'without-permissions'])('ui: %s', async (state) => {
  const { kubeconfig } = await install(states[state]!);
  const ui = await serveUi({ ...sources, kubeconfig, port: '0' }, { ...fakeIo().io, clock: clockAtT0 });
  const lines = async (): Promise<string> => {
    const html = await (await fetch(`${ui.url}?for=24h`)).text();
    const main = html.slice(html.indexOf('<div id="live">'), html.indexOf('<div class="scale">'));
    return `${main
      .replaceAll(/<\/?code>/g, '`')
      .split(/<[^<>]*>/)
      .map((text) => text.trim())
      .filter(Boolean)
      .join('\n')}\n`;
  };
  try {
    // The logs are read in the background. The page's clock runs on, so the time of its start is left out.
    const settled =
      state in { enforcing: 1, 'older-release': 1 } ? /Watched since (?!12:)/ : /rejections are not known:/;
    await expect.poll(lines, patience).toMatch(settled);
    const text = (await lines()).replace(/since 12:\d\d/, 'since NOW');
    await expect(text).toMatchFileSnapshot(`texts/ui-${state}.txt`);
  } finally {
    await ui.stop();
  }
});
