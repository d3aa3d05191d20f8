import { expect, it } from 'vitest';
import { checkAuditEvent, type AuditEvent } from '../../../../src/extras/audit-logs/audit-check.ts';
import { asUnchecked } from '../../../../src/general/json.ts';

const empty = checkAuditEvent({});

it.each([[null], [true], [[7]], [{ toString: 1, valueOf: 1 }]])(
  'reads fields of the wrong type, such as %j, as empty',
  (value) => {
    const objectRef = { name: value, resource: value };
    const user = { username: value, groups: value };
    const event = { verb: value, sourceIPs: value, user, objectRef, responseStatus: { code: value } };
    expect(checkAuditEvent(event)).toEqual(empty);
  },
);

it.each([[null], [7], ['text'], [['list']]])('reads %j in place of any object as empty', (value) => {
  const keys = ['user', 'impersonatedUser', 'objectRef', 'responseStatus', 'requestObject', 'annotations'];
  const event = asUnchecked<AuditEvent>(Object.fromEntries(keys.map((key) => [key, value])));
  expect(checkAuditEvent(event)).toEqual(empty);
});

it('makes an event that survives being sorted as text', () => {
  expect(JSON.parse(JSON.stringify(empty))).toStrictEqual(empty);
});

it('has the names of unchecked fields checked by the compiler', () => {
  const event = asUnchecked<AuditEvent>({ objectRef: { name: 'orders' } });
  // @ts-expect-error The field is called `name`.
  expect([event.objectRef?.name, event.objectRef?.nmae]).toEqual(['orders', undefined]);
});
