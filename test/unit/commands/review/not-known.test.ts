/** Each thing that a yes of `review --may-enforce` rests on is taken away once, from a cluster that gets a yes. */
import { describe, expect, it } from 'vitest';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import { runReviewCommand } from '../../../../src/commands/review/review.ts';
import { apiVersion } from '../../../../src/policy/api.ts';
import { fakeIo, sources } from '../../../support/commands/review.ts';
import type { Cluster } from '../../../support/inspect/cluster.ts';
import { hourMs, t0 } from '../../../support/inspect/leases.ts';
import { changeLine } from '../../../support/inspect/log-lines.ts';
import { failure, type Asked } from '../../../support/kube-client/fake-api-server.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import {
  afterRollout,
  ago,
  clockAtT0,
  install,
  podsPath,
  run,
  startLine,
  time,
  violationLine,
  week,
  type Installation,
} from './support/installation.ts';

const handover = JSON.parse(changeLine('11:50:00', 'a', 'b')) as object;
const own = '/namespaces/lockwarden-system';

/** Both the log and the summary cover the whole week, so that either could seem to be enough. */
const healthy: Installation = {
  ...afterRollout({ runs: [run('a', week + 60, 2)] }),
  pods: { a: { started: week + 60, log: [startLine(week + 60), handover] } },
  lease: 'orders',
};

async function ask(installation: Installation, options = {}, prepare?: (cluster: Cluster) => void) {
  const { cluster, review } = await install(installation);
  prepare?.(cluster);
  return review({ mayEnforce: true, ...options });
}

it('says yes to the healthy cluster, without a warning', async () => {
  expect(await ask(healthy)).toMatchObject({
    code: 0,
    err: '',
    out: expect.stringMatching(/^Yes/) as string,
  });
});

const faults: Record<string, (asked: Asked) => void> = {
  'is forbidden': (asked) => asked.reply(403, failure(403, 'Forbidden', 'forbidden')),
  fails: (asked) => asked.reply(500, failure(500, 'InternalError', 'etcd is down')),
  'times out': (asked) => asked.reply(504, failure(504, 'Timeout', 'the request has timed out')),
  'breaks off': (asked) => asked.destroy(),
};

describe.each([
  '/version',
  `/apis/${apiVersion}/lockpolicies`,
  `/apis/${apiVersion}/clusterlockpolicies`,
  '/api/v1/namespaces',
  '/apis/coordination.k8s.io/v1/leases',
  '/api/v1/configmaps',
  '/api/v1/endpoints',
  `/api/v1${own}/configmaps/lockwarden-summary`,
  podsPath,
  `${podsPath}/a/log`,
])('a request for %s', (path) => {
  it.each(Object.entries(faults))('that %s prevents a yes', async (_, answer) => {
    const { code, out, err } = await ask(healthy, {}, (cluster) => {
      const { intercept } = cluster;
      cluster.intercept = (asked) => {
        if (asked.url.pathname !== path) return intercept(asked);
        answer(asked);
        return true;
      };
    });
    expect(code).toBe(1);
    expect(out).toMatch(/^(?:Not known(?![^]*To enforce)|$)/);
    expect(err).not.toBe('');
  });
});

const hung = { watched: [{ fromMs: ago(week + 60), toMs: ago(3_000) }], runs: [run('a', week + 60, 3_000)] };
const { summary: _, ...withoutSummary } = healthy;

it.each<[string, Installation, RegExp]>([
  ['the summary is missing', withoutSummary, /^Not known: no replica has saved/],
  ['the summary is damaged', { ...healthy, summary: 'damaged' }, /^Not known: no replica has saved/],
  [
    'the replica has hung for days, without a heartbeat to show it',
    { ...healthy, summary: hung },
    /^Not known: no replica has saved/,
  ],
  [
    'the node of the replica cannot be reached',
    { ...healthy, pods: { a: { started: week + 60, isUnreachable: true } } },
    /^Not known: the log of a replica/,
  ],
])('does not know if %s', async (_, installation, headline) => {
  expect(await ask(installation)).toMatchObject({ code: 1, out: expect.stringMatching(headline) as string });
});

it('does not know if a log breaks off after its start', async () => {
  const { out } = await ask(healthy, {}, (cluster) => {
    const { intercept } = cluster;
    cluster.intercept = (asked) => {
      if (!asked.url.searchParams.has('sinceTime')) return intercept(asked);
      asked.stream().send(`${JSON.stringify(handover)}\n`);
      setTimeout(() => asked.destroy(), 20);
      return true;
    };
  });
  expect(out).toMatch(/^Not known: the log of a replica/);
});

it('does not know without a log, even if the replica has only just saved', async () => {
  const saved = afterRollout({
    watched: [{ fromMs: ago(week + 60), toMs: t0 }],
    runs: [run('a', week + 60, 0)],
  });
  expect((await ask(saved)).out).toMatch(/^Yes/);
  expect((await ask({ ...saved, forbidden: [`${podsPath}/a/log`] })).out).toMatch(
    /^Not known: the log of a replica/,
  );
});

it('does not know if more violations were logged than the command keeps', async () => {
  // The oldest is a theft. The others are early takeovers that the present policy tolerates.
  const early = { remainingMinMs: 2_000, remainingMaxMs: 2_000 };
  const tolerated = Array.from({ length: 10_000 }, (_, index) =>
    violationLine(20, { ...early, reviewUid: `early-${index}` }),
  );
  const policy = {
    policies: { all: { tolerance: '3s' } },
    metadata: { all: { creationTimestamp: time(2 * week) } },
  };
  expect((await ask({ ...afterRollout({}, tolerated.slice(-3)), ...policy })).out).toMatch(/^Yes/);
  const { out } = await ask({ ...afterRollout({}, [violationLine(30), ...tolerated]), ...policy });
  expect(out).toMatch(/^Not known: there are too many records/);
}, 60_000);

it('says yes to a replica outside the cluster, which has no pod whose log could be read', async () => {
  expect((await ask({ ...healthy, pods: {} })).out).toMatch(/^Yes/);
});

it('needs no list of the kinds that the installation excludes', async () => {
  const forbidden = ['/api/v1/configmaps', '/api/v1/endpoints'];
  expect((await ask({ ...healthy, isLeasesOnly: true, forbidden })).out).toMatch(/^Yes/);
});

it('does not say yes to a namespace that is gone, although its locks have changed hands', async () => {
  const gone = afterRollout({ changes: [{ namespace: 'gone', tally: [[ago(3_000), ago(100), 14]] }] });
  const { out } = await ask(gone, { namespace: 'gone' });
  expect(out).toMatch(/^Not known: the namespace gone does not exist/);
});

it('does not say that enforcement is on if it cannot read the flags of the replicas', async () => {
  const enforcing = { ...healthy, isEnforcing: true };
  expect((await ask(enforcing)).out).toContain('Enforcement is already on');
  const { out } = await ask({ ...enforcing, forbidden: [ownWebhookConfigurationApiPath] });
  expect(out).toMatch(/^Yes(?![^]*already on)[^]*Whether the replicas enforce by default is not known/);
});

it('does not advise enforcing after a no if the locks cannot be listed', async () => {
  const forbidden = ['/apis/coordination.k8s.io/v1/leases'];
  const { out } = await ask({ ...afterRollout({}, [violationLine(30)]), forbidden });
  expect(out).toMatch(/^No:(?![^]*To enforce)[^]*Do not enforce yet: not all present holders/);
});

describe('the period', () => {
  async function askWithClock(installation: Installation, offsetMs: number, since: string) {
    const { kubeconfig } = await install(installation);
    const { io, written } = fakeIo();
    const clock = { ...clockAtT0, wallMs: () => t0 + offsetMs };
    const options = { ...sources, kubeconfig, mayEnforce: true, since, follow: false };
    await runReviewCommand({ ...options, output: 'json' }, { ...io, clock });
    return JSON.parse(written.out) as MayEnforceReport;
  }

  /** Suspended from six hours ago until one hour ago. */
  const interrupted = afterRollout({
    watched: [
      { fromMs: ago(week + 600), toMs: ago(360) },
      { fromMs: ago(60), toMs: ago(2) },
    ],
    changes: [
      {
        namespace: 'team',
        tally: [
          [ago(500), ago(400), 3],
          [ago(30), ago(20), 3],
        ],
      },
    ],
  });

  it.each([
    ['ahead, which would count the future as seen', 23 * hourMs],
    ['behind, which would hide the latest gap', -6 * hourMs],
  ])('is counted by the API server’s clock if the user’s is %s', async (_, offsetMs) => {
    expect((await askWithClock(interrupted, offsetMs, '24h')).answer).toBe('not known');
    expect((await askWithClock(healthy, offsetMs, '24h')).answer).toBe('yes');
  });

  it('has the same answer without dry runs', async () => {
    const tried = afterRollout({}, [violationLine(30, { dryRun: true })]);
    const stolen = afterRollout({}, [violationLine(30)]);
    for (const dryRuns of [true, false])
      expect([(await ask(tried, { dryRuns })).code, (await ask(stolen, { dryRuns })).code]).toEqual([0, 3]);
  });

  it('cannot be read from a saved file', async () => {
    expect(await ask(healthy, { files: ['night.json'] })).toMatchObject({
      out: '',
      err: expect.stringContaining('give no files (`night.json` counts as a file)') as string,
    });
  });
});
