import { createPrivateKey } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeCaSecretData, caSecretDataKeys } from '../../../src/certificates/authority-state.ts';
import { parseCaSecret } from '../../../src/certificates/read-authority.ts';
import { day, hour, rotated, stable, step, t0 } from './support/rotation.ts';
import * as chains from '../../support/chains.ts';
import { cases } from '../../support/effort.ts';

type Data = Record<string, string>;

const confirmed = await step(await rotated(await stable()), 'confirm', t0);
const full = await step(confirmed, 'prepare', t0, { token: 'asked' });
const data = encodeCaSecretData(full);
const other = encodeCaSecretData(await step(await stable(), 'prepare', t0));

const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (key: string): string => Buffer.from(data[key] ?? '', 'base64').toString();
const without = (...keys: readonly string[]): Data =>
  Object.fromEntries(Object.entries(data).filter(([key]) => !keys.includes(key)));
/** The same key as OpenSSL's older tools write it. */
const asSec1 = (keyPem: string): string => createPrivateKey(keyPem).export({ type: 'sec1', format: 'pem' });
/** `data` with `key` cut to half. */
const cut = (key: string): Data => {
  const text = decode(key);
  return { ...data, [key]: encode(text.slice(0, text.length / 2)) };
};
const withState = (changed: object): Data => ({
  ...data,
  'state.json': encode(JSON.stringify({ ...(JSON.parse(decode('state.json')) as object), ...changed })),
});
const fromOther = (...keys: string[]) => ({
  ...data,
  ...Object.fromEntries(keys.map((key) => [key, other[key]])),
});
const inAnHour = new Date(t0 + hour).toISOString();

describe('a Secret', () => {
  it('stores every part of a state', () => {
    expect(Object.keys(data).sort()).toEqual(caSecretDataKeys.toSorted());
    expect(full.rotatedFor).toBe('asked');
    expect(parseCaSecret(data, t0)).toEqual({ kind: 'state', state: full });
  });

  it.each([{}, { 'somebody-elses': 'eA==' }])('%j is missing: there is nothing of ours in it', (each) =>
    expect(parseCaSecret(each, t0)).toEqual({ kind: 'missing' }),
  );

  it('is readable after it has expired', () =>
    expect(parseCaSecret(data, t0 + 3000 * day)).toEqual({ kind: 'state', state: full }));

  it('is readable if the clock of its writer was slightly ahead', () =>
    expect(parseCaSecret(data, t0 - 60_000)).toEqual({ kind: 'state', state: full }));

  it.each([
    ['here', 'here'],
    [null, 'here'],
    ['there', null],
  ])('of the cluster %s is accepted in the cluster %s', (cluster, own) =>
    expect(parseCaSecret(withState({ cluster }), t0, own)).toMatchObject({ state: { cluster } }),
  );

  const required = ['ca.crt', 'ca.key', 'tls.crt', 'tls.key', 'next-ca.crt', 'next-ca.key'];
  type Row = [why: string, data: Record<string, unknown>];

  it.each<Row>([
    ['`tls.key` is not base64', { ...data, 'tls.key': '***' }],
    ['`tls.key` is not base64', { ...data, 'tls.key': 7 }],
    ['`tls.crt` is longer than 65536 bytes', { ...data, 'tls.crt': 'A'.repeat(70_000) }],
    ['`ca.crt` is missing', without(...required)],
    ['`ca.crt` is missing', without('ca.crt', 'ca.key')],
    ...[...required, 'state.json'].map((key): Row => [`\`${key}\` is missing`, without(key)]),
    ['`ca.crt` is cut short or is not one certificate', { ...data, 'ca.crt': data['tls.crt'] }],
    ['`ca.key` is not the key of `ca.crt`', fromOther('ca.key')],
    ['`tls.key` is not the key of `tls.crt`', fromOther('tls.key')],
    ...['ca.key', 'next-ca.key'].map((key): Row => [
      `\`${key}\` is not a P-256 key in PKCS #8`,
      { ...data, [key]: encode(asSec1(decode(key))) },
    ]),
    ['`tls.crt` was not signed by `ca.crt`', fromOther('tls.key', 'tls.crt')],
    ['`tls.crt` was not signed by `ca.crt`', fromOther('ca.key', 'ca.crt')],
    ['`next-ca.crt` is not an authority', { ...data, 'next-ca.crt': other['tls.crt'] }],
    ['`next-ca-cross.crt` is not about `next-ca.crt`', fromOther('next-ca-cross.crt')],
    ['`next-ca-cross.crt` was not signed by `ca.crt`', { ...data, 'next-ca-cross.crt': data['next-ca.crt'] }],
    ['`state.json` is not a JSON object', { ...data, 'state.json': encode('[]') }],
    ['`state.json` is of another version than 1', withState({ version: 2 })],
    ['`state.json` has no instant in `created`', withState({ created: 'yesterday' })],
    ['`state.json` does not say when `next-ca.crt` was made', withState({ prepared: null })],
    ['`state.json` does not say when each of `retired-ca.crt` retired', withState({ retired: [] })],
    ['`state.json` has no list of instants in `retired`', withState({ retired: 'x' })],
    ['`state.json` has no token in `rotatedFor`', withState({ rotatedFor: 'x'.repeat(254) })],
    ['`state.json` has no name in `cluster`', withState({ cluster: 7 })],
    ['`state.json` says that it was made for another cluster', withState({ cluster: 'there' })],
    ['`state.json` says that it was made for another cluster', withState({ cluster: '' })],
    ...['created', 'prepared', 'switched', 'confirmed'].map((field): Row => [
      `\`state.json\` says \`${field}\` of ${inAnHour}, which is in the future`,
      withState({ [field]: inAnHour }),
    ]),
  ])('is broken if %s', (why, broken) =>
    expect(parseCaSecret(broken, t0, 'here')).toEqual({ kind: 'broken', why }),
  );

  it.each(caSecretDataKeys)('is broken if %s is truncated', (key) =>
    expect(parseCaSecret(cut(key), t0)).toHaveProperty(
      'why',
      expect.stringMatching(`^\`${key}\` is cut short`),
    ),
  );

  it('is broken if its certificates are from the future', async () => {
    const ahead = encodeCaSecretData(await stable(t0 + 30 * day));
    const moved = {
      ...ahead,
      'state.json': encode(JSON.stringify({ version: 1, created: new Date(t0).toISOString() })),
    };
    expect(parseCaSecret(moved, t0)).toMatchObject({
      kind: 'broken',
      why: '`ca.crt` is valid only from 2026-02-01T02:04:05.000Z, which is in the future',
    });
  });

  it('never makes the reading throw', async () => {
    const value = fc.oneof(
      fc.anything(),
      fc.string().map(encode),
      fc.constantFrom(...Object.values(data)),
      fc.json().map(encode),
    );
    const any = fc.oneof(
      fc.record(Object.fromEntries(caSecretDataKeys.map((key) => [key, value])), {
        requiredKeys: [],
      }),
      fc.tuple(fc.constantFrom(...caSecretDataKeys), value).map(([key, each]) => ({ ...data, [key]: each })),
    );
    await fc.assert(
      fc.property(any, (each) => {
        const reading = parseCaSecret(each, t0);
        expect(['missing', 'broken', 'state']).toContain(reading.kind);
      }),
      { numRuns: cases(300) },
    );
  });
});

it('a Secret whose CA has a key of another curve is broken', () => {
  const ca = chains.authority('ca', null, { key: 'P-384' });
  const keyPem = ca.key.export({ type: 'pkcs8', format: 'pem' });
  expect(parseCaSecret({ ...data, 'ca.crt': encode(ca.pem), 'ca.key': encode(keyPem) }, t0)).toEqual({
    kind: 'broken',
    why: '`ca.key` is not a P-256 key in PKCS #8',
  });
});

it.each([{ created: [new Date(t0).toISOString()] }, { rotatedFor: ['asked'] }])(
  'a Secret is broken if its state has a list in place of a text: %j',
  (changed) => expect(parseCaSecret(withState(changed), t0).kind).toBe('broken'),
);
