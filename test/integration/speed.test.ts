/** Limits on real time and on processor time. They need no API server, but they depend on the machine, which no unit test may. */
// @module-tag trial
import { describe, expect, it } from 'vitest';
import { formatIncidents } from '../../src/extras/diagnosis/command/incident-text.ts';
import { Elector, type LiveTerm } from '../../src/election/elector.ts';
import type { LintFinding } from '../../src/features/lint/finding.ts';
import { findJsonRecords } from '../../src/text/input/log-records.ts';
import { readYaml } from '../../src/text/input/yaml.ts';
import { patience } from '../support/patience.ts';
import { MemoryLease, MemoryLock } from '../support/election/memory-lock.ts';
import { clusterPolicy, find, many, policy } from '../support/features/lint.ts';
import { startServing } from '../support/extras/read-api/read-api.ts';
import { diagnosed, time } from '../support/extras/diagnosis/diagnosis.ts';

it('the read API lists a page of 100,000 locks in two seconds', async () => {
  const serving = await startServing();
  const token = await serving.cluster.mint('team:reader');
  serving.cluster.permissions.add('reader list locks team');
  for (let index = 0; index < 100_000; index += 1)
    serving.locks.push({ kind: 'Lease', namespace: 'team', name: `lock-${(index * 7_919) % 100_000}` });
  const begun = performance.now();
  const reply = await serving.get('/apis/review/v1/locks?namespace=team&limit=500', token);
  expect(performance.now() - begun).toBeLessThan(2_000);
  expect(reply.body['items']).toHaveLength(500);
});

it('a megabyte of YAML keys is parsed in seconds', () => {
  const keys = Array.from({ length: 100_000 }, (_, index) => `k${index}: 1`).join('\n');
  const started = performance.now();
  expect(readYaml(keys)).not.toHaveProperty('faults');
  expect(performance.now() - started).toBeLessThan(15_000);
});

it('a record is searched for quickly in any line', () => {
  const started = performance.now();
  for (const part of ['{"', '{\\"', '{""', '{"a":', '[', '"\\', '\\'])
    findJsonRecords(part.repeat(2 ** 20 / part.length), () => false);
  expect(performance.now() - started).toBeLessThan(10_000);
});

it('the log of a flapping leader is read in linear time, and printed as a summary', () => {
  const url = 'https://10.96.0.1:443/apis/coordination.k8s.io/v1/namespaces/team/leases/orders?timeout=5s';
  const rejected = `error retrieving resource lock team/orders: Get "${url}": dial tcp 10.96.0.1:443: connect: connection refused`;
  const outage = [
    [0, 'attempting to acquire leader lease team/orders...'],
    [1, 'successfully acquired lease team/orders'],
    [62, rejected],
    [68, rejected],
    [70, 'failed to renew lease team/orders: timed out waiting for the condition'],
  ] as const;
  const timed = (count: number) => {
    const lines = Array.from({ length: count }, (_, index) =>
      outage.map(([s, text]) => `${time(s + 120 * index)} ${text}`),
    ).flat();
    const before = process.cpuUsage();
    const { incidents } = diagnosed([lines]);
    return { incidents, micros: process.cpuUsage(before).user };
  };
  const small = timed(1_000);
  const large = timed(10_000);
  expect(large.incidents).toHaveLength(10_000);
  expect(large.micros).toBeLessThan(25 * small.micros);
  expect(formatIncidents(large.incidents, false).join('\n').split('\n').length).toBeLessThan(30);
});

it('an elector works on real time, and keeps the process alive for it', async () => {
  const stop = new AbortController();
  const terms: LiveTerm[] = [];
  const real = new Elector({
    lock: new MemoryLock('real', new MemoryLease()),
    leaseDurationMs: 1_000,
    renewDeadlineMs: 500,
    retryPeriodMs: 20,
    onStartedLeading: (term) => void terms.push(term),
    onStoppedLeading: () => undefined,
  });
  const ended = real.run(stop.signal);
  await expect.poll(() => real.isLeader, patience).toBe(true);
  expect(terms[0]?.remainingMs()).toBeGreaterThan(300);
  stop.abort();
  await expect(ended).resolves.toBe('stopped');
});

describe('linting large input takes only seconds:', () => {
  it.each<[string, string]>([
    ['a policy of 1 MiB in one line', policy(`message: ${'x'.repeat(2 ** 20)}`)],
    ['20,000 conditions', policy(`conditions:\n${'- { name: a, expression: after.held }\n'.repeat(20_000)}`)],
    ['20,000 unknown fields', policy(Array.from({ length: 20_000 }, (_, i) => `f${i}: 1`).join('\n'))],
    ['lists within lists', policy(`match: ${'['.repeat(100_000)}`)],
    ['aliases of aliases', bomb()],
    ['an expression of brackets', policy(`conditions: [{ name: a, expression: "${'('.repeat(1_000)}" }]`)],
    [
      'patterns of stars',
      policy(`match: { names: ["${'*a'.repeat(126)}"], excludeNames: ["${'*a'.repeat(125)}b"] }`),
    ],
  ])('%s', (_, text) => expect(findWithin(10_000, text).length).toBeGreaterThan(0));

  it('5,000 policies in 1,000 namespaces, under a floor', () => {
    const text = many(5_000, (i) =>
      policy(`match: { names: [p${i}-*] }\ntolerance: 2s`, `name: p${i}, namespace: team-${i % 1_000}`),
    );
    const findings = findWithin(
      15_000,
      `${text}---\n${clusterPolicy('match: { namespaces: [team-*] }\nfloor: { toleranceMax: 1s }')}`,
    );
    expect(findings.map(({ rule }) => rule)).toEqual(Array(5_000).fill('BelowFloor'));
  });

  it.each<[string, string, (index: number) => string, string[]]>([
    // So many exceed the quota of their namespace.
    ['names', 'LockPolicy', (i) => `names: [app-${i}-*]`, ['OverLimit']],
    ['labels', 'ClusterLockPolicy', (i) => `namespaceSelector: { matchLabels: { t: t${i} } }`, []],
  ])('2,000 policies that differ in %s', (_, kind, matchOf, rules) => {
    const text = many(2_000, (i) =>
      policy(`match: { ${matchOf(i)} }\ntolerance: ${i}ms`, `name: p${i}`, kind),
    );
    expect(findWithin(15_000, text).map(({ rule }) => rule)).toEqual(rules);
  });
});

/** Counts CPU time, which a busy machine does not stretch. */
function findWithin(ms: number, text: string): readonly LintFinding[] {
  const started = process.cpuUsage();
  const findings = find(text);
  expect(process.cpuUsage(started).user / 1_000).toBeLessThan(ms);
  return findings;
}

/** Nine levels of ten aliases each: a billion values. */
function bomb(): string {
  const levels = Array.from({ length: 9 }, (_, level) => {
    const value = level === 0 ? 'x' : `*l${level - 1}`;
    return `l${level}: &l${level} [${Array(10).fill(value).join(', ')}]`;
  });
  return `${levels.join('\n')}\n`;
}
