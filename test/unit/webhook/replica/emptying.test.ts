import { expect, it } from 'vitest';
import type { WebhookConfiguration } from '../../../../src/kube-client/objects.ts';
import { EmptyingCounter } from '../../../../src/webhook/replica/emptying.ts';

const writtenBy = (...managers: readonly string[]) => ({
  managedFields: managers.map((manager) => ({ manager })),
});
const filled: WebhookConfiguration = { metadata: writtenBy('helm', 'lockwarden'), webhooks: [{ name: 'a' }] };
const empty: WebhookConfiguration = { metadata: writtenBy('helm') };

function emptyAt(seconds: readonly number[], emptied: WebhookConfiguration | null = empty) {
  const counter = new EmptyingCounter();
  return seconds.map((at) => counter.see(filled, at * 1000) ?? counter.see(emptied, at * 1000));
}

it('deletions do not count', () => expect(emptyAt([0, 1, 2], null)).toEqual([null, null, null]));

it('a first start, and edits that leave the entries, do not count', () => {
  const counter = new EmptyingCounter();
  const states = [null, empty, empty, empty, filled, filled, filled, filled];
  expect(states.map((each) => counter.see(each, 0))).toEqual(states.map(() => null));
});

it.each([
  [[0, 1, 2], 60_000],
  [[0, 180, 360], 270_000],
  [[0, 400, 800], undefined],
])('after emptyings at the seconds %j, the report lasts for %s ms', (seconds, lastsMs) =>
  expect(emptyAt(seconds).map((each) => each?.lastsMs)).toEqual([undefined, undefined, lastsMs]),
);

it.each([
  [{ metadata: writtenBy('helm', 'fleet') }, ', with the field manager fleet', 'fleet'],
  [empty, '', undefined],
])('only a field manager whose entry came with the emptying is named (%#)', (emptied, end, writer) =>
  expect(emptyAt([0, 1, 2], emptied)[2]).toMatchObject({
    reason: `another writer keeps emptying it${end}`,
    cause: 'Emptied',
    writer,
  }),
);

it('a field manager is named if its entry has a new time, but lockwarden never is', () => {
  const managedFields = ['lockwarden', 'helm'].map((manager) => ({ manager, time: '2026-03-01T12:00:00Z' }));
  expect(emptyAt([0, 1, 2], { metadata: { managedFields } })[2]?.reason).toMatch(/field manager helm$/);
});

it('a name is missed from the second emptying on, and kept once it is known', () => {
  const counter = new EmptyingCounter();
  const steps = [empty, empty, { metadata: writtenBy('fleet') }, empty].map((emptied) => {
    counter.see(filled, 0);
    return [counter.see(emptied, 0)?.reason.endsWith('fleet'), counter.lacksName(0)];
  });
  expect(steps).toEqual([
    [undefined, false],
    [undefined, true],
    [true, false],
    [true, false],
  ]);
});
