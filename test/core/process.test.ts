/** Which pod states prove that the holder's process has ended. */
import { describe, expect, it } from 'vitest';
import { processEnd, processState, type ContainerReport, type PodReport } from '../../src/core/process.ts';

const uid = 'aaaaaaaa-0000-4000-8000-000000000001';
const ownUuid = 'bbbbbbbb-0000-4000-8000-000000000002';
/** Acquired at 10 s and renewed at 29 s, with an identity that the process generated. */
const tenancy = { holder: `op-0_${ownUuid}`, acquiredAt: 10_000, renewedAt: 29_000 };
const byPodName = { ...tenancy, holder: 'op-0' };

const running = (since: number, endedAt: number | null = null, name = 'main'): ContainerReport => ({
  name,
  endedAt,
  isOver: false,
  runningSince: since,
});
const ended = (at: number, name = 'main'): ContainerReport => ({
  name,
  endedAt: at,
  isOver: true,
  runningSince: null,
});
/** It crashed, and waits to be started again. */
const crashed = (at: number): ContainerReport => ({ ...ended(at), isOver: false });
const noStatus: ContainerReport = { name: 'main', endedAt: null, isOver: false, runningSince: null };

const pod = (containers: readonly ContainerReport[], more: Partial<PodReport> = {}): PodReport => ({
  uid,
  isDeleted: false,
  isLast: false,
  isScheduled: true,
  containers,
  uuids: [uid],
  ...more,
});
const last = { isLast: true };

describe('the end of a process is proven', () =>
  it.each([
    ['a crashed container waits', pod([crashed(30_000)]), tenancy, 'ContainerEnded'],
    ['a crashed container runs again', pod([running(31_000, 30_000)]), tenancy, 'ContainerEnded'],
    ['a pod terminates gracefully', pod([ended(42_000)], last), byPodName, 'PodEnded'],
    [
      'the pod is gone, its containers had ended',
      pod([ended(42_000)], { ...last, isDeleted: true }),
      byPodName,
      'PodEnded',
    ],
    [
      'the container that elects has crashed, another runs',
      pod([crashed(30_000), running(0, null, 'proxy')]),
      { ...tenancy, container: 'main' },
      'ContainerEnded',
    ],
    [
      'the pod was deleted before it was scheduled',
      pod([], { isDeleted: true, isScheduled: false }),
      byPodName,
      'NeverStarted',
    ],
  ])('when %s', (_, report, known, proof) => {
    expect(processEnd(report, known)).toEqual({ proof });
    expect(processState(report, known)).toBe('ended');
  }));

describe('the end of a process is not proven', () => {
  it.each([
    ['it runs', pod([running(0)]), tenancy, 'container main has not ended'],
    ['it waits for a node', pod([], { isScheduled: false }), tenancy, 'the pod tells of no container'],
    [
      'the next run of the container has the same identity',
      pod([running(31_000, 30_000)]),
      byPodName,
      'a container may come back under the same identity',
    ],
    [
      'the identity is made of a UUID that the pod keeps',
      pod([running(31_000, 30_000)], { uuids: [uid, ownUuid] }),
      tenancy,
      'a container may come back under the same identity',
    ],
    [
      'the lock was taken after the restart',
      pod([running(9_000, 8_000)]),
      { ...tenancy, renewedAt: null },
      'container main may have taken the lock after it was started again',
    ],
    [
      'the lock was renewed after the end',
      pod([running(9_000, 8_000)]),
      tenancy,
      'the lock was renewed after a container had ended',
    ],
    [
      'the identity of a terminated pod is still in use',
      pod([ended(42_000)], last),
      { ...byPodName, renewedAt: 44_000 },
      'the lock was renewed after a container had ended',
    ],
    ['it is being deleted and still runs', pod([running(0)], last), tenancy, 'container main has not ended'],
    ['the container has no status', pod([noStatus], last), tenancy, 'container main has not ended'],
    [
      'only another container has crashed',
      pod([running(0), crashed(30_000), ended(30_000, 'proxy')]),
      tenancy,
      'container main has not ended',
    ],
    [
      'a sidecar runs on in a pod that is being deleted',
      pod([ended(42_000), running(0, null, 'mesh')], last),
      byPodName,
      'container mesh has not ended',
    ],
  ])('when %s', (_, report, known, why) => {
    expect(processEnd(report, known)).toEqual({ proof: null, why });
    expect(processState(report, known)).toBe('running');
  });

  it('when the pod was force-deleted while it was running', () => {
    const report = pod([running(0)], { ...last, isDeleted: true });
    expect(processState(report, tenancy)).toBe('abandoned');
  });

  it('when there is no pod report', () => expect(processState(null, tenancy)).toBe('unknown'));
});
