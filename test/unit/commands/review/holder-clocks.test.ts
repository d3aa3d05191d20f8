/** `review --may-enforce` and `explain` on locks whose stamps cannot tell a slow clock from an old renewal. */
import { describe, expect, it } from 'vitest';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import { fakeIo } from '../../../support/commands/review.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';
import type { Cluster } from '../../../support/inspect/cluster.ts';
import { hourMs, type Written } from '../../../support/inspect/leases.ts';
import type { Asked } from '../../../support/kube-client/fake-api-server.ts';
import { afterRollout, clockAtT0, install, time, week } from './support/installation.ts';

const leasesPath = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
const strict = { staleRenewTime: 'Deny', enforcement: 'Deny' };

const labelled: Written = {
  holder: 'app-0',
  ownsLabels: true,
  durationS: 137,
  stampedAgoMs: 2_000,
  renewedAgoMs: hourMs,
  createdAgoMs: 100 * hourMs,
};
const unstamped: Written = { ...labelled, stampedAgoMs: null };
const long: Written = { ...labelled, durationS: 900 };
const slowRenewal: Written = { renewedAgoMs: hourMs - 2_000 };
const rightRenewal: Written = { renewedAgoMs: 0 };

interface Situation {
  readonly written: Written;
  readonly count?: number;
  readonly policy?: object;
  /** What is written into the locks when the command begins to watch them. */
  readonly next?: Written;
  /** Takes care of the requests to watch. */
  readonly onWatch?: (asked: Asked, cluster: Cluster) => void;
}

async function clusterIn({ written, count = 1, policy = strict, next, onWatch }: Situation) {
  const metadata = { 'team/p': { creationTimestamp: time(2 * week) } };
  const commands = await install({ ...afterRollout(), policies: { 'team/p': policy }, metadata });
  const { cluster } = commands;
  const write = (each: Written): void =>
    cluster.leases(
      'team',
      Object.fromEntries(Array.from({ length: count }, (_, index) => [`lock-${index}`, each])),
    );
  write(written);
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    if (!asked.url.searchParams.has('watch')) return intercept(asked);
    const stampedAgoMs = written.stampedAgoMs === null ? null : 0;
    if (next !== undefined) write({ ...written, stampedAgoMs, ...next, version: 2 });
    onWatch?.(asked, cluster);
    return onWatch !== undefined;
  };
  return commands;
}

const forbid = (asked: Asked): void => asked.reply(403, {});
const hang = (asked: Asked): void => void asked.stream();

describe('review --may-enforce', () => {
  it.each<[string, Situation, MayEnforceReport['answer']]>([
    ['renews with a slow clock', { written: labelled, next: slowRenewal }, 'no'],
    ['renews with a slow clock, without stamps', { written: unstamped, next: slowRenewal }, 'no'],
    [
      'renews with a slow clock, and may not be watched',
      { written: long, next: slowRenewal, onWatch: forbid },
      'no',
    ],
    [
      'renews with a slow clock, while the watch hangs',
      { written: labelled, next: slowRenewal, onWatch: hang },
      'no',
    ],
    ['renews with a correct clock', { written: long, next: rightRenewal }, 'yes'],
    ['renews with a correct clock, without stamps', { written: unstamped, next: rightRenewal }, 'yes'],
    ['lets its lease expire', { written: labelled }, 'yes'],
    ['lets its lease expire, without stamps', { written: unstamped }, 'yes'],
    ['lets its lease expire, and writes its labels', { written: labelled, next: {} }, 'yes'],
    ['does not renew a long lease', { written: long }, 'not known'],
    [
      'does not renew a long lease, without stamps',
      { written: { ...long, stampedAgoMs: null } },
      'not known',
    ],
    [
      'does not renew a long lease, and is days behind under the defaults',
      { written: { ...long, renewedAgoMs: 72 * hourMs }, policy: {} },
      'not known',
    ],
    ['is replaced during the wait', { written: labelled, next: { holder: 'app-1' } }, 'not known'],
    [
      'cannot be read again',
      {
        written: labelled,
        onWatch: (asked, cluster) => {
          cluster.forbidden.add(leasesPath);
          hang(asked);
        },
      },
      'not known',
    ],
  ])('a holder that %s', async (_, situation, answer) => {
    const { out } = await (await clusterIn(situation)).review({ mayEnforce: true, output: 'json' });
    const unknownHolders = answer === 'not known' ? ['lease/team/lock-0'] : [];
    expect(JSON.parse(out)).toMatchObject({ answer, unknownHolders });
  });

  it.each<[string, Situation]>([
    ['renews rarely with a correct clock', { written: { ...labelled, renewedAgoMs: 26_000 } }],
    ['has a recent time, but no stamps', { written: { ...unstamped, renewedAgoMs: 26_000 } }],
    ['would only be delayed by a slow clock', { written: long, policy: {} }],
    ['has expired already', { written: { ...labelled, stampedAgoMs: 200_000 } }],
  ])('says yes at once to a holder that %s', async (_, situation) => {
    const { review, cluster } = await clusterIn(situation);
    expect(await review({ mayEnforce: true })).toMatchObject({ code: 0, err: '' });
    expect(cluster.watches.size).toBe(0);
  });

  it('follows 500 locks with one watch, and reports them in a few lines', async () => {
    const { review, cluster } = await clusterIn({ written: long, count: 500 });
    const { out, err } = await review({ mayEnforce: true });
    const requests = cluster.requests.filter(({ url }) => url.pathname.includes('/namespaces/team/'));
    expect(requests.map(({ url }) => [url.pathname, url.searchParams.has('watch')])).toEqual(
      [false, true, false].map((isWatch) => [leasesPath, isWatch]),
    );
    expect(err).toContain('waiting up to 30s for a renewal of lease/team/lock-0 and of 499 other locks');
    expect(out).toMatch(/^Not known yet: the clocks of 500 holders could not be checked\.(?![^]*To enforce)/);
    expect(out.split('\n').length).toBeLessThan(10);
  });
});

describe('explain', () => {
  async function explain(situation: Situation): Promise<string> {
    const { kubeconfig } = await clusterIn(situation);
    const { io, written } = fakeIo();
    const options = { kubeconfig, lockwardenNamespace: 'lockwarden-system', lock: 'lease/team/lock-0' };
    await runExplainCommand(
      { ...options, output: 'table' },
      { ...io, stdin: processIo().stdin, clock: clockAtT0, sleep: (ms, signal) => io.sleep(10 * ms, signal) },
    );
    return written.out;
  }

  it('warns of a slow clock that a renewal proves', async () => {
    expect(await explain({ written: labelled, next: slowRenewal })).toMatch(
      /^Warning: .* could not take it again/m,
    );
  });

  it('says that the clock is not known if no renewal comes', async () => {
    expect(await explain({ written: labelled })).toMatch(
      /clock of the holder of lease\/team\/lock-0 is not known/,
    );
  });

  it('says nothing of a clock that could not keep the holder out', async () => {
    expect(await explain({ written: labelled, policy: { enforcement: 'Deny' } })).not.toMatch(
      /clock of the holder|could not take it/,
    );
  });
});
