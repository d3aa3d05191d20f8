import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { exceedsJsonValues, reviewBytesMax, reviewValuesMax } from '../../../../src/webhook/judge/bounds.ts';
import { findRequestUid, parseReview } from '../../../../src/webhook/judge/review.ts';
import {
  leaseReview,
  leaseReviewBody,
  parsedLeaseRequest,
  reviewUid,
} from '../../../support/admission-review.ts';
import { cases } from '../../../support/effort.ts';

describe('a review', () => {
  it('is read from bytes and from text alike', () => {
    const expected = { ok: true, request: parsedLeaseRequest };
    expect(parseReview(leaseReviewBody())).toEqual(expected);
    expect(parseReview(Buffer.from(leaseReviewBody()))).toEqual(expected);
  });

  it.each([
    [
      { name: undefined, options: null, dryRun: undefined },
      { name: '', fieldManager: null, dryRun: false },
    ],
    [{ userInfo: {} }, { userInfo: { username: '', groups: [], extra: {} } }],
    [{ operation: 'CREATE', oldObject: null }, {}],
    [{ kind: { group: 'apps', version: 'v9', kind: 'Surprise' } }, {}],
    [{ dryRun: true }, {}],
  ])('with %j is read', (change, defaults) => {
    const request = { ...parsedLeaseRequest, ...change, options: undefined, ...defaults };
    expect(parseReview(leaseReviewBody(change))).toEqual({ ok: true, request });
  });

  it('treats user extras such as `__proto__` as plain keys', () => {
    const body = leaseReviewBody().replace('"extra":{', '"extra":{"__proto__":["x"],"constructor":["y", 7],');
    const parsed = parseReview(body);
    if (!parsed.ok) throw new Error(parsed.message);
    const { extra } = parsed.request.userInfo;
    expect(Object.getPrototypeOf(extra)).toBe(Object.prototype);
    expect(Object.entries(extra)).toEqual([
      ['__proto__', ['x']],
      ['constructor', ['y']],
      ['authentication.kubernetes.io/pod-name', ['controller-1']],
    ]);
  });
});

describe('a malformed review', () => {
  const notAReview = 'the body is not an AdmissionReview of admission.k8s.io/v1';

  it.each([
    ['', '', 'the body is empty'],
    ['hello', '', 'the body is not JSON'],
    [leaseReviewBody().slice(0, -20), reviewUid, 'the body is not JSON'],
    [Buffer.from([0x22, 0xff, 0x22]), '', 'the body is not UTF-8'],
    ['null', '', notAReview],
    ['[]', '', notAReview],
    [JSON.stringify({ ...leaseReview(), kind: 'TokenReview' }), reviewUid, notAReview],
    [JSON.stringify({ ...leaseReview(), apiVersion: 'admission.k8s.io/v1beta1' }), reviewUid, notAReview],
    ['{"kind":"AdmissionReview","apiVersion":"admission.k8s.io/v1"}', '', 'the review has no request'],
    [leaseReviewBody({ uid: undefined }), '', 'the request has no uid'],
    [leaseReviewBody({ uid: 7 }), '', 'the request has no uid'],
    [leaseReviewBody({ uid: 'x'.repeat(129) }), '', 'the request has no uid'],
  ])('gets 400, with its uid if it has one (%#)', (body, uid, message) =>
    expect(parseReview(body)).toEqual({ ok: false, uid, status: 400, message }),
  );

  it.each([
    [{ operation: 'PATCH' }, 'the operation is not one of CREATE, UPDATE, DELETE, CONNECT'],
    [{ object: null }, 'the UPDATE carries no object'],
    [{ object: [] }, 'the UPDATE carries no object'],
    [{ oldObject: 3 }, 'the UPDATE carries no oldObject'],
    [{ operation: 'CREATE', object: undefined }, 'the CREATE carries no object'],
    [{ operation: 'DELETE', oldObject: undefined }, 'the DELETE carries no oldObject'],
    [{ kind: undefined }, 'the kind is missing'],
    [{ kind: { kind: 'Lease' } }, 'the kind is missing'],
    [{ resource: 'leases' }, 'the resource is missing'],
  ])('with %j gets 400: %s', (change, message) =>
    expect(parseReview(leaseReviewBody(change))).toEqual({ ok: false, uid: reviewUid, status: 400, message }),
  );

  it('never makes the parser throw: any text, any bytes, any JSON, any damage to a review', async () => {
    const total = (body: string | Buffer): void => {
      const parsed = parseReview(body);
      if (!parsed.ok) expect(parsed.status).toBeGreaterThanOrEqual(400);
    };
    const bytes = fc.uint8Array({ maxLength: 200 }).map((each) => Buffer.from(each));
    const keys = fc.constantFrom(...Object.keys(parsedLeaseRequest), 'options');
    const damaged = fc.tuple(keys, fc.jsonValue()).map(([key, value]) => leaseReviewBody({ [key]: value }));
    const bodies = fc.oneof(fc.string({ unit: 'binary' }), bytes, fc.json(), damaged);
    await fc.assert(fc.property(bodies, total), { numRuns: cases(400) });
  });
});

describe('a large review', () => {
  const padded = (bytes: number): string => {
    const frame = leaseReviewBody({ object: { padding: '' } });
    return leaseReviewBody({ object: { padding: 'x'.repeat(bytes - frame.length) } });
  };

  it('is checked at 7 MiB, and up to the limit', () => {
    expect(parseReview(padded(7 * 1024 * 1024)).ok).toBe(true);
    expect(parseReview(padded(reviewBytesMax)).ok).toBe(true);
  });

  it('is rejected with 413 and its uid beyond the limit', () =>
    expect(parseReview(padded(reviewBytesMax + 1))).toMatchObject({
      ok: false,
      status: 413,
      uid: reviewUid,
    }));

  it('of the largest objects that etcd stores fits, even when each of their bytes is escaped to six', () => {
    const stored = '\\u003c'.repeat(1.5 * 1024 * 1024);
    const object = (): string => `{"data":"${stored}"}`;
    const body = leaseReviewBody({ object: { o: 1 }, oldObject: { o: 2 } })
      .replace('{"o":1}', object)
      .replace('{"o":2}', object);
    expect(parseReview(body)).toMatchObject({
      ok: true,
      request: { object: { data: '<'.repeat(1.5 * 1024 * 1024) } },
    });
  });

  it('with a thousand managedFields entries before and after is checked', () => {
    const fields = (n: number): unknown => ({
      manager: `m${n}`,
      operation: 'Update',
      apiVersion: 'coordination.k8s.io/v1',
      time: '2026-01-01T00:00:00Z',
      fieldsType: 'FieldsV1',
      fieldsV1: {
        'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} },
        'f:metadata': { 'f:labels': { [`f:l${n}`]: {} } },
      },
    });
    const object = { metadata: { managedFields: Array.from({ length: 1000 }, (_, n) => fields(n)) } };
    expect(parseReview(leaseReviewBody({ object, oldObject: object })).ok).toBe(true);
  });

  it('neither overflows the stack nor stalls when it is nested as deeply as its bytes allow', () => {
    const depth = 2_000_000;
    const nested = `${'['.repeat(depth)}${']'.repeat(depth)}`;
    const body = leaseReviewBody({ object: { o: 1 } }).replace('{"o":1}', () => `{"deep":${nested}}`);
    expect(parseReview(body)).toMatchObject({ ok: false, status: 413, uid: reviewUid });

    const allowed = 100_000;
    const shallower = `${'['.repeat(allowed)}${']'.repeat(allowed)}`;
    expect(parseReview(body.replace(nested, () => shallower)).ok).toBe(true);
  });

  it('is measured in values outside strings', () => {
    const holds = (json: string, values: number): void => {
      expect(exceedsJsonValues(Buffer.from(json), values)).toBe(false);
      expect(exceedsJsonValues(Buffer.from(json), values - 1)).toBe(true);
    };
    holds('[1,2,{"a":[],"b":"[,{"}]', 6);
    holds(String.raw`["\",[[[\\",","]`, 2);
    expect(exceedsJsonValues(Buffer.from('"never ends, [,,,'), 1)).toBe(false);
    expect(parseReview(`[${'1,'.repeat(reviewValuesMax)}1]`)).toMatchObject({ status: 413 });
  });
});

describe('the number of values', () => {
  /** Byte by byte. */
  const counted = (json: Buffer): number => {
    let values = 0;
    let inString = false;
    for (let at = 0; at < json.length; at++) {
      const character = String.fromCharCode(json[at] ?? 0);
      if (inString && character === '\\') at++;
      else if (character === '"') inString = !inString;
      else if (!inString && ',[{'.includes(character)) values++;
    }
    return values;
  };
  // Long enough for strings to be searched, and full of what ends, continues and escapes them.
  const runs = [63, 64, 200].map((length) => 'x'.repeat(length));
  const piece = fc.constantFrom('"', '\\', '\\"', '\\\\"', ',', '[', '{', ':', ...runs);
  const text = fc.array(piece, { maxLength: 60 }).map((pieces) => Buffer.from(pieces.join('')));

  it('equals a byte-by-byte count', () =>
    fc.assert(
      fc.property(text, (json) => {
        const values = counted(json);
        expect(exceedsJsonValues(json, values)).toBe(false);
        if (values > 0) expect(exceedsJsonValues(json, values - 1)).toBe(true);
      }),
      { numRuns: cases(2_000) },
    ));
});

describe('the uid of an unparsable review', () => {
  it('is found where the API server writes it', () => {
    expect(findRequestUid(Buffer.from(leaseReviewBody().slice(0, 200)))).toBe(reviewUid);
    expect(findRequestUid(Buffer.from(`{"request" : {\n "uid" : "a-b.c_1", "x`))).toBe('a-b.c_1');
  });

  it('is not looked for elsewhere', () => {
    expect(findRequestUid(Buffer.from('{"metadata":{"uid":"an-object"}'))).toBe('');
    expect(findRequestUid(Buffer.from(`${' '.repeat(2000)}${leaseReviewBody()}`))).toBe('');
    expect(findRequestUid(Buffer.from('{"request":{"uid":"<script>"'))).toBe('');
  });
});
