/** Every command that reads policies or fences from files says what `lint` would. */
import { afterEach, describe, expect, it } from 'vitest';
import { runFenceCommand } from '../../../../src/extras/fences/command/fence.ts';
import { runRenderCommand } from '../../../../src/commands/render/render.ts';
import { runReplayCommand } from '../../../../src/extras/preflight/replay/replay.ts';
import { describeUntestedPolicies } from '../../../../src/commands/test/untested.ts';
import { files, read } from '../../../project/style/tree.ts';
import { manifestWith } from '../../../support/extras/fences/fence.ts';
import { testIo } from '../../../support/commands/io.ts';
import {
  faultsIn,
  header,
  policy,
  put,
  removeSuiteFiles,
  resultOf,
  suiteOf,
  suitePath,
  readSuite,
} from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const namespace = 'lockwarden-system';
const fence = (changes: object = {}): string => JSON.stringify(manifestWith(changes));
const fileWith = (...objects: string[]): string => put('objects.yaml', objects.join('\n---\n'));

const lease = { metadata: { namespace: 'team', name: 'operator' }, spec: {} };
const auditEvent = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Event',
  level: 'RequestResponse',
  auditID: '1',
  stage: 'ResponseComplete',
  verb: 'create',
  objectRef: { apiGroup: 'coordination.k8s.io', resource: 'leases', ...lease.metadata },
  requestObject: lease,
  responseObject: lease,
  responseStatus: { code: 201 },
  user: { username: 'dana' },
  requestReceivedTimestamp: '2026-01-01T00:00:00.000000Z',
  stageTimestamp: '2026-01-01T00:00:00.000000Z',
};

type Io = ReturnType<typeof testIo>;
const commands = {
  fence: (file: string, io: Io) => runFenceCommand({ files: [file], output: 'json' }, io),
  render: (file: string, io: Io) =>
    runRenderCommand({ files: [file], namespace, serviceAccount: 'lockwarden', output: 'json' }, io),
  replay: (file: string, io: Io) => {
    const logs = [put('audit.log', JSON.stringify(auditEvent))];
    return runReplayCommand(
      { files: logs, policies: [file], output: 'json', records: false, lockwardenNamespace: namespace },
      io,
    );
  },
};

describe.each(Object.entries(commands))('%s', (_, run) => {
  it('warns on standard error, and keeps its output and exit code', async () => {
    const io = testIo();
    const file = fileWith(policy('{}'), fence({ writes: [{ resources: ['deployments'] }] }));
    expect(await run(file, io)).toBe(0);
    expect(io.errors).toMatch(
      /objects.yaml:1:\d+: .*\[MissingScope]\n.*objects.yaml:3:\d+: .*`apiGroups: \[apps]`/,
    );
    expect(JSON.parse(io.text)).toBeTypeOf('object');
  });

  it('does not warn of correct files', async () => {
    const io = testIo();
    await run(fileWith(policy('{ match: { namespaces: [team] } }'), fence()), io);
    expect(io.errors).not.toContain('objects.yaml');
  });

  it('fails if names are given twice', async () => {
    const file = fileWith(policy('{}'), policy('{ tolerance: 1s }'), fence(), fence({ enforcement: 'Warn' }));
    await expect(run(file, testIo())).rejects.toThrow(/stands already at .*objects.yaml/);
  });
});

describe('test', () => {
  const standbyWrites = '{ at: 2s, actor: operator-1, action: write, expect: { deny: NotTheHolder } }';
  const suite = (step = standbyWrites, inline = ''): string => `policies: [objects.yaml, ${inline}]
lock: { namespace: team, name: operator, start: { holder: operator-0 } }
actors: { operator-0: { serviceAccount: operator }, operator-1: { serviceAccount: operator } }
tests: [{ name: t, steps: [${step}] }]
`;
  const warningsOf = (text: string): readonly string[] =>
    readSuite(suitePath, header + text).warnings?.map(({ message }) => message) ?? [];

  it.each([
    [{ resources: ['deployments'] }],
    [{ apiGroups: ['core'], resources: ['*'] }],
    [{ resources: ['events'] }],
  ])('lets a write pass a fence of only %j, and says why', async (entry) => {
    fileWith(fence({ writes: [entry] }));
    expect((await resultOf(suite())).passed).toBe(false);
    expect(warningsOf(suite())).toEqual([expect.stringContaining('it has no effect on')]);
  });

  it('only warns if the fence covers something else', async () => {
    fileWith(fence({ writes: [{ resources: ['deployments', 'secrets'] }] }));
    expect((await resultOf(suite())).passed).toBe(true);
    expect(warningsOf(suite())).toHaveLength(1);
  });

  it('checks inline policies', () => {
    fileWith(fence());
    expect(warningsOf(suite(standbyWrites, policy('{ match: { names: [orders.*] } }')))).toEqual([
      expect.stringContaining('[RegularExpression]'),
    ]);
  });

  it('does not run with two fences of one name', () => {
    fileWith(fence(), fence({ lock: 'other' }));
    expect(faultsIn(suite())).toEqual([expect.stringMatching(/^objects.yaml:3: .*\[DuplicatePolicy]$/)]);
  });

  it('lists the fences that no `write` step tries', () => {
    const writes = [{ resources: ['secrets'] }];
    fileWith(fence(), fence({ name: 'second', writes }), fence({ name: 'other', lock: 'other' }));
    const renewing = suiteOf(suite('{ at: 2s, actor: operator-0, action: renew, expect: allow }'));
    expect(describeUntestedPolicies([renewing])).toHaveLength(3);
    expect(describeUntestedPolicies([renewing, suiteOf(suite())])).toEqual([
      expect.stringMatching(/^lockfence\/team\/second .*only the first fence of a lock/),
      expect.stringMatching(/^lockfence\/team\/other .*no test of lease\/team\/other has a `write` step$/),
    ]);
  });

  it.each(files('policies/*/tests/*.locktest.yaml'))('does not warn of %s', (path) =>
    expect(readSuite(path, read(path))).toMatchObject({ faults: [], warnings: [] }),
  );
});
