/** Reads files named on the command line; `-` is standard input. */
import { closeSync, createReadStream, openSync, readSync, statSync } from 'node:fs';
import { LockwardenError, messageOf, systemErrorCodeOf } from '../../runtime/errors.ts';
import { decodeStream, wholeFileBytesMax, decodeText, fileTooLargeMessage } from './decode.ts';

export type StandardInput = () => AsyncIterable<Uint8Array | string>;

/**
 * Reads and decodes a whole file, or standard input for `-`.
 * @throws LockwardenError `UsageInvalid`
 */
export async function readText(path: string, stdin: StandardInput): Promise<string> {
  try {
    const source: AsyncIterable<Uint8Array | string> = path === '-' ? stdin() : createReadStream(path);
    const read: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of source) {
      read.push(Buffer.from(chunk));
      bytes += chunk.length;
      if (bytes >= wholeFileBytesMax) throw new Error(fileTooLargeMessage);
    }
    return decodeText(Buffer.concat(read));
  } catch (error) {
    throw unreadableFileError(path, error);
  }
}

/**
 * Reads and decodes a whole file. It stops at the limit of size, because a pipe or a device may have no end.
 * @throws Error for `whyFileIsUnreadable`
 */
export function readTextSync(path: string): string {
  const buffer = Buffer.allocUnsafe(64 * 1024);
  const read: Buffer[] = [];
  const file = openSync(path, 'r');
  try {
    for (let bytes = 0; bytes < wholeFileBytesMax;) {
      const length = readSync(file, buffer);
      if (length === 0) return decodeText(Buffer.concat(read));
      read.push(Buffer.copyBytesFrom(buffer, 0, length));
      bytes += length;
    }
    throw new Error(fileTooLargeMessage);
  } finally {
    closeSync(file);
  }
}

/**
 * Checks a file that was found in a folder, and not named by the user. Opening a pipe would wait for a writer that may never come.
 * @throws Error for `whyFileIsUnreadable`
 */
export function requireNoPipe(path: string): void {
  // If there is no such file, reading it says so.
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats !== undefined && !stats.isFile() && !stats.isDirectory())
    throw new Error('it is a pipe, a socket or a device; move it out of the folder');
}

/**
 * Calls `requireNoPipe` for files that were found in a folder.
 * @throws LockwardenError `UsageInvalid`
 */
export function rejectPipes(paths: readonly string[]): void {
  for (const path of paths)
    try {
      requireNoPipe(path);
    } catch (error) {
      throw unreadableFileError(path, error);
    }
}

/** LIMIT: a few hundred lines. With reads of 1 MiB, `review` is slower, and takes 40 MiB more. */
const logChunkBytes = 2 ** 17;

export function readLogFile(path: string): AsyncIterable<Buffer> {
  return createReadStream(path, { highWaterMark: logChunkBytes });
}

/**
 * Decodes a log of any size into UTF-8, and names the file in errors.
 * @throws LockwardenError `StorageFailed`
 */
export async function* streamLogAsUtf8(
  path: string,
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void> {
  try {
    yield* decodeStream(chunks);
  } catch (error) {
    throw unreadableFileError(path, error, 'StorageFailed');
  }
}

export function inputFileName(path: string): string {
  return path === '-' ? 'standard input' : path;
}

export function unreadableFileError(
  path: string,
  error: unknown,
  code: 'UsageInvalid' | 'StorageFailed' = 'UsageInvalid',
): LockwardenError {
  const name = path === '-' ? inputFileName(path) : `\`${path}\``;
  return new LockwardenError(code, `${name} cannot be read: ${whyFileIsUnreadable(error)}`, { cause: error });
}

const explanations: Readonly<Partial<Record<string, string>>> = {
  ENOENT: 'there is no such file or folder',
  EACCES: 'you may not read it; run as a user who may, or give a copy',
  EISDIR: 'it is a folder; give files',
  ELOOP: 'it is a symbolic link that leads back to itself',
  ERR_BUFFER_TOO_LARGE: fileTooLargeMessage,
  Z_BUF_ERROR: 'it is compressed and cut short; copy it again',
  Z_DATA_ERROR: 'it is compressed and damaged; copy it again',
};

export function whyFileIsUnreadable(error: unknown): string {
  const code = systemErrorCodeOf(error) ?? '';
  if (code.startsWith('ZSTD_')) return explanations['Z_DATA_ERROR'] ?? code;
  return explanations[code] ?? messageOf(error);
}
