/**
 * Measures offline policy tests: `node bench/suite.ts [steps]`. Default: 1,000 steps. Like the shipped suites, each test has ten steps,
 * with renewals, refused and allowed takeovers, releases and deletions.
 */
import { systemClock } from '../src/runtime/clock.ts';
import { runOffline } from '../src/commands/policy-tests/offline/run.ts';
import { countOf } from '../src/commands/policy-tests/result.ts';
import { readSuite } from '../src/commands/policy-tests/suite.ts';
import { writeResult } from './support/result.ts';

const [steps = 1_000] = process.argv.slice(2).map(Number);
const stepsEach = 10;

const election = `
    lock: { start: { holder: a } }
    steps:
      - { at: 5s, actor: b, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 10s, actor: a, action: renew, expect: allow }
      - { at: 12s, actor: b, action: takeOver, expect: { deny: PrematureTakeover } }
      - { at: 26s, actor: b, action: takeOver, expect: allow }
      - { at: 28s, actor: a, action: release, expect: { deny: ForeignRelease } }
      - { at: 30s, actor: b, action: release, expect: allow }
      - { at: 31s, actor: a, action: acquire, expect: allow }
      - { at: 33s, actor: b, action: delete, expect: { audit: LiveLockDeleted } }
      - { at: 34s, actor: b, action: recreate, expect: { deny: PrematureRecreation } }
      - { at: 35s, actor: a, action: recreate, expect: allow }`;

const policy = `{ apiVersion: lockwarden.dev/v1alpha1, kind: ClusterLockPolicy, metadata: { name: guard }, spec: { enforcement: Deny } }`;
const tests = Array.from(
  { length: Math.ceil(steps / stepsEach) },
  (_, index) => `  - name: election ${index}${election}`,
);
const text = `apiVersion: lockwarden.dev/v1alpha1
kind: LockTest
policies: [${policy}]
tests:
${tests.join('\n')}
`;

const startedMs = performance.now();
const read = readSuite('bench.locktest.yaml', text);
if (read.suite === null) throw new Error(JSON.stringify(read.faults));
const readMs = performance.now() - startedMs;
const result = await runOffline(read.suite, systemClock());
const playedMs = performance.now() - startedMs - readMs;

const { passed, failed } = countOf([result]);
const played = result.tests.reduce((sum, test) => sum + test.steps.length, 0);
console.log(
  `${played} steps in ${passed + failed} tests (${failed} failed): played in ${playedMs.toFixed(0)} ms, each step twice; read in ${readMs.toFixed(0)} ms`,
);
await writeResult('suite', { steps: played, tests: passed + failed, readMs, playedMs });
if (failed > 0) process.exitCode = 1;
