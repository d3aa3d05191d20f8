/** `review` for a week in which replicas have run with `--leases-only`. */
import { expect, it } from 'vitest';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import { tempFile } from '../../../support/commands/review.ts';
import {
  afterRollout,
  ago,
  install,
  run,
  startLine,
  time,
  week,
  type Installation,
} from './support/installation.ts';

const mode = { isLeasesOnly: true } as const;
const old = run('old', week + 60, 60, { hasEnded: true, ...mode });
const switchedOff = afterRollout({
  runs: [old, run('a', 61, 2)],
  changes: [{ namespace: 'team', tally: [[ago(10), ago(10), 1]] }],
});
const switchedOn = { ...afterRollout({ runs: [old, run('a', 61, 2, mode)] }), ...mode };

it('says yes only for Leases while the component is installed', async () => {
  const { review } = await install(switchedOn);
  const { out, code } = await review({ mayEnforce: true });
  expect(out).toMatch(
    /^Yes[^]*Not included: ConfigMap and Endpoints locks, because of the component leases-only/,
  );
  expect(code).toBe(0);
  expect((await review()).out).toContain('Not included: ConfigMap and Endpoints locks, because');
});

it('does not count the time before the removal of the component as evidence', async () => {
  const { review } = await install(switchedOff);
  const { out, code } = await review({ mayEnforce: true });
  expect(out).toMatch(
    /^Not known yet: .* checked only Leases[^]*in all namespaces[^]*on 2026-03-08, after 11:00 UTC/,
  );
  expect(code).toBe(1);
  expect((await review({ mayEnforce: true, since: '30m' })).out).toMatch(/^Yes/);
  expect((await review()).out).toContain('Endpoints locks before 2026-03-01T11:00:00Z');
  expect((await review({ since: '30m' })).out).not.toContain('Endpoints locks');
});

it.each<[string, RegExp, Installation]>([
  ['is installed', /^Yes[^]*Not included: ConfigMap and Endpoints locks, because/, switchedOn],
  ['was removed', /^Not known yet: .* checked only Leases/, switchedOff],
  [
    'was removed, and its last replica was killed',
    /^Not known yet/,
    afterRollout({ runs: [run('a', 61, 2), run('old', week + 60, 60, mode)] }),
  ],
  [
    'was only tried in a rollout that was undone',
    /^Not known yet: .* checked only Leases/,
    afterRollout({ runs: [run('a', week + 60, 2), run('new', 30, 20, { hasEnded: true, ...mode })] }),
  ],
])(
  'tells a user who may not read the webhook configuration that the component %s',
  async (_, answer, state) => {
    const { review } = await install({ ...state, forbidden: [ownWebhookConfigurationApiPath] });
    expect((await review({ mayEnforce: true })).out).toMatch(answer);
  },
);

it('has not seen a ConfigMap lock meanwhile', async () => {
  const { review } = await install(switchedOn);
  expect((await review({ lock: 'configmap/team/old' })).out).toMatch(/^Not known: the period was not seen/);
  expect((await review({ lock: 'lease/team/new' })).out).toMatch(/^No rejections were found\./);
});

/** The log of a process that ran between these times. */
function logFile(from: number, to: number, leasesOnly: unknown): string {
  const lines = [
    { ...startLine(from), leasesOnly },
    { level: 'info', time: time(to), msg: 'stopped' },
  ];
  return tempFile(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
}

const ofFiles = { cluster: false, since: '1h', failOn: 'any', lock: 'configmap/team/old' };

it.each([true, 'true'])(
  'does not pass --fail-on for a ConfigMap lock if a file has leasesOnly: %j',
  async (flag) => {
    const { review } = await install({});
    const files = [logFile(60, 0, flag)];
    const { out, err, code } = await review({ ...ofFiles, files });
    expect(out).toMatch(/the period was not seen[^]*Not included: ConfigMap and Endpoints locks, because/);
    expect(err).toContain('--fail-on cannot pass for a time that was not seen: the component leases-only');
    expect(code).toBe(1);
    expect((await review({ ...ofFiles, files, lock: 'lease/team/new' })).code).toBe(0);
  },
);

it.each([false, undefined])('passes for the time after a start with leasesOnly: %j', async (flag) => {
  const { review } = await install({});
  const files = [logFile(60, 0, flag), logFile(120, 59, true)];
  const all = await review({ ...ofFiles, files, since: '2h' });
  expect(all.out).toContain('Endpoints locks before 2026-03-01T11:00:00Z');
  expect(all.code).toBe(1);
  expect((await review({ ...ofFiles, files, since: '30m' })).code).toBe(0);
});
