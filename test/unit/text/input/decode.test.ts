/** The same text in the encodings of editors, shells and API servers. */
import { buffer, text } from 'node:stream/consumers';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decodeStream, wholeFileBytesMax, decodeText } from '../../../../src/text/input/decode.ts';

const original = '{"a":"é"}\n{"b":2}\n';
const utf8 = Buffer.from(original);
const utf16 = Buffer.from(original, 'utf16le');
const fromPowerShell = Buffer.concat([Buffer.from([0xff, 0xfe]), utf16]);
const bigEndian = Buffer.from(utf16).swap16();

const forms: Readonly<Record<string, Buffer>> = {
  'UTF-8': utf8,
  'UTF-8 with a mark': Buffer.concat([Buffer.from([0xef, 0xbb, 0xbf]), utf8]),
  'UTF-16 with a mark': fromPowerShell,
  'big-endian UTF-16 with a mark': Buffer.concat([Buffer.from([0xfe, 0xff]), bigEndian]),
  gzip: gzipSync(utf8),
  'two gzip files, concatenated': Buffer.concat([gzipSync('{"a":"é"}\n'), gzipSync('{"b":2}\n')]),
  'gzip of UTF-16': gzipSync(fromPowerShell),
  zstd: zstdCompressSync(utf8),
  'two zstd files, concatenated': Buffer.concat([
    zstdCompressSync('{"a":"é"}\n'),
    zstdCompressSync('{"b":2}\n'),
  ]),
};

async function* pieces(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield await Promise.resolve(bytes.subarray(at, at + size));
}

describe('a file', () => {
  it.each(Object.entries(forms))('is read as %s', async (_, bytes) => {
    expect(decodeText(bytes)).toBe(original);
    for (const size of [1, 7, 1_000]) expect(await text(decodeStream(pieces(bytes, size)))).toBe(original);
  });

  it.each(['\r\n', '\r'])('has %j converted to line feeds', (end) =>
    expect(decodeText(Buffer.from(original.replaceAll('\n', end)))).toBe(original),
  );

  it.each([
    ['a zip archive', Buffer.from('PK\x03\x04 and more')],
    ['a tar archive', gzipSync(Buffer.concat([Buffer.alloc(257, 'x'), Buffer.from('ustar')]))],
  ])('that is %s is rejected', async (what, bytes) => {
    expect(() => decodeText(bytes)).toThrow(`it is ${what}; unpack it first`);
    await expect(text(decodeStream(pieces(bytes, 1_000)))).rejects.toThrow(what);
  });

  it.each([utf16, bigEndian])('in UTF-16 without a mark is rejected (%#)', async (bytes) => {
    expect(() => decodeText(bytes)).toThrow('UTF-16 without a byte-order mark; save it as UTF-8');
    await expect(text(decodeStream(pieces(bytes, 1)))).rejects.toThrow('UTF-16 without a byte-order mark');
  });

  it('that is a log may begin with zeros, and have lines in Latin-1', async () => {
    const bytes = Buffer.from('\0\0é\r\nb\n', 'latin1');
    expect(await text(decodeStream(pieces(bytes, 1)))).toBe('\0\0\ufffd\r\nb\n');
  });

  it('that mixes ASCII with broken characters is decoded alike, wherever its chunks end', () => {
    const parts = fc.array(fc.constantFrom('a', 'plain\n', '\xc3\xa9', '\xe2\x80', '\xa6', '\xef\xbb\xbf'), {
      size: 'medium',
    });
    return fc.assert(
      fc.property(parts, fc.integer({ min: 1, max: 8 }), async (each, size) => {
        // A last line feed ends any character that has begun.
        const bytes = Buffer.from(`${each.join('')}\n`, 'latin1');
        const decoded = await buffer(decodeStream(pieces(bytes, size)));
        expect(decoded).toEqual(Buffer.from(new TextDecoder().decode(bytes)));
      }),
    );
  });

  it('in another encoding is rejected', () => {
    expect(() => decodeText(Buffer.from('a: é', 'latin1'))).toThrow('save it as UTF-8');
    expect(decodeText(Buffer.from('a: \ufffd'))).toBe('a: \ufffd');
  });

  it('is rejected if it is too large, also after decompression', () => {
    const large = Buffer.alloc(wholeFileBytesMax, ' ');
    for (const bytes of [large, gzipSync(large), zstdCompressSync(large)])
      expect(() => decodeText(bytes)).toThrow();
  });

  it('may be empty', async () => {
    expect(decodeText(Buffer.alloc(0))).toBe('');
    expect(await text(decodeStream(pieces(Buffer.alloc(0), 1)))).toBe('');
  });
});
