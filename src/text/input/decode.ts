/** Decodes files to UTF-8: decompresses gzip and zstd, converts UTF-16, and removes a byte-order mark. */
import { isAscii } from 'node:buffer';
import { pipeline, Readable } from 'node:stream';
import { createGunzip, createZstdDecompress, gunzipSync, zstdDecompressSync } from 'node:zlib';
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/** LIMIT: ten times the size of 5,000 typical policies. Logs are streamed, and have no limit. */
export const wholeFileBytesMax = 16 * 2 ** 20;
export const fileTooLargeMessage = 'it has 16 MiB or more; split it';

/** SOURCE: RFC 1952 (gzip) and RFC 8878 (zstd). */
const compressions = [
  { signature: '\x1f\x8b', decompress: gunzipSync, createStream: createGunzip },
  { signature: '\x28\xb5\x2f\xfd', decompress: zstdDecompressSync, createStream: createZstdDecompress },
];

const archives = [
  { name: 'a zip archive', signature: 'PK\x03\x04', at: 0 },
  { name: 'compressed by xz', signature: '\xfd7zXZ', at: 0 },
  { name: 'compressed by bzip2', signature: 'BZh', at: 0 },
  { name: 'a 7z archive', signature: '7z\xbc\xaf', at: 0 },
  { name: 'a tar archive', signature: 'ustar', at: 257 },
] as const;

/** LIMIT: no magic number at the start of a file is longer, and the first line of a live log must not wait for more bytes. */
const signatureLength = 6;

/**
 * Decodes a whole file into text with LF line endings.
 * @throws Error whose message says what is wrong and what to do, for use after "cannot be read:"
 */
export function decodeText(bytes: Buffer): string {
  const compression = compressions.find(({ signature }) => hasSignature(bytes, signature));
  const plain = compression?.decompress(bytes, { maxOutputLength: wholeFileBytesMax }) ?? bytes;
  if (plain.length >= wholeFileBytesMax) throw new Error(fileTooLargeMessage);
  requireText(plain);
  try {
    return new TextDecoder(encodingOf(plain), { fatal: true }).decode(plain).replaceAll(/\r\n?/g, '\n');
  } catch (cause) {
    // Guessing another encoding could silently change a name in the file.
    throw new Error('it is neither UTF-8 nor UTF-16; save it as UTF-8', { cause });
  }
}

/** Decodes a stream into UTF-8. Unlike `decodeText`, it keeps line endings and replaces invalid characters, as logs need. */
export async function* decodeStream(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, void> {
  let input = await peek(chunks);
  const compression = compressions.find(({ signature }) => hasSignature(input.start, signature));
  // The callback can ignore errors, because they destroy both streams, and are thrown to the reader.
  if (compression !== undefined)
    input = await peek(pipeline(Readable.from(input.all), compression.createStream(), () => undefined));
  requireText(input.start);
  const decoder = new TextDecoder(encodingOf(input.start));
  // ASCII is UTF-8 already. It needs the decoder only if that may still hold a part of a character.
  let isDecoderEmpty = false;
  for await (const chunk of input.all) {
    const isPlain = decoder.encoding === 'utf-8' && chunk.length > 0 && isAscii(chunk);
    yield isPlain && isDecoderEmpty ? chunk : Buffer.from(decoder.decode(chunk, { stream: true }));
    isDecoderEmpty = isPlain;
  }
}

/** Reads the first bytes of a stream. `all` still yields the whole stream. */
async function peek(chunks: AsyncIterable<Buffer>): Promise<{ start: Buffer; all: AsyncIterable<Buffer> }> {
  const source = chunks[Symbol.asyncIterator]();
  let start = Buffer.alloc(0);
  while (start.length < signatureLength) {
    const next = await source.next();
    if (next.done === true) break;
    start = Buffer.concat([start, next.value]);
  }
  return { start, all: prepend(start, source) };
}

async function* prepend(start: Buffer, rest: AsyncIterator<Buffer>): AsyncGenerator<Buffer, void, void> {
  try {
    if (start.length > 0) yield start;
    for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
  } finally {
    await rest.return?.();
  }
}

/** A file is in UTF-8, unless its byte-order mark says otherwise. SOURCE: https://encoding.spec.whatwg.org/#decode */
function encodingOf(start: Buffer): string {
  return getBOMEncoding(start) ?? 'utf-8';
}

/** Throws if a file would be read as garbled text. Two zeros at the start are allowed, because a log that was truncated has them. */
function requireText(start: Buffer): void {
  const archive = archives.find(({ signature, at }) => hasSignature(start, signature, at));
  if (archive !== undefined) throw new Error(`it is ${archive.name}; unpack it first`);
  if ((start[0] === 0) !== (start[1] === 0))
    throw new Error('it is binary, or UTF-16 without a byte-order mark; save it as UTF-8');
}

function hasSignature(bytes: Buffer, signature: string, at = 0): boolean {
  return bytes.toString('latin1', at, at + signature.length) === signature;
}
