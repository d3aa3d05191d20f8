/** Reads files named on the command line; `-` is standard input. */
import { createReadStream } from 'node:fs';
import { LockwardenError, messageOf, systemCodeOf } from '../../runtime/errors.ts';
import { decoded, textBytesMax, textOf, tooLarge } from './decode.ts';

export type StandardInput = () => AsyncIterable<Uint8Array | string>;

/** The text of a whole file. @throws LockwardenError `UsageInvalid`, saying what is wrong with it */
export async function readText(path: string, stdin: StandardInput): Promise<string> {
  try {
    const source: AsyncIterable<Uint8Array | string> = path === '-' ? stdin() : createReadStream(path);
    const read: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of source) {
      read.push(Buffer.from(chunk));
      bytes += chunk.length;
      if (bytes >= textBytesMax) throw new Error(tooLarge);
    }
    return textOf(Buffer.concat(read));
  } catch (error) {
    throw unreadable(path, error);
  }
}

/** Streams a log of any size as UTF-8. @throws LockwardenError `StorageFailed`, saying what is wrong with the file */
export async function* readLog(path: string, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  try {
    yield* decoded(chunks);
  } catch (error) {
    throw unreadable(path, error, 'StorageFailed');
  }
}

/** The name of a file in messages. */
export function nameOf(path: string): string {
  return path === '-' ? 'standard input' : path;
}

export function unreadable(
  path: string,
  error: unknown,
  code: 'UsageInvalid' | 'StorageFailed' = 'UsageInvalid',
): LockwardenError {
  const name = path === '-' ? nameOf(path) : `\`${path}\``;
  return new LockwardenError(code, `${name} cannot be read: ${whyUnreadable(error)}`, { cause: error });
}

const explanations: Readonly<Partial<Record<string, string>>> = {
  ENOENT: 'there is no such file or folder',
  EACCES: 'you may not read it; run as a user who may, or give a copy',
  EISDIR: 'it is a folder; give files',
  ERR_BUFFER_TOO_LARGE: tooLarge,
  Z_BUF_ERROR: 'it is compressed and cut short; copy it again',
  Z_DATA_ERROR: 'it is compressed and damaged; copy it again',
};

/** Why a file could not be read, as a clause for messages. */
export function whyUnreadable(error: unknown): string {
  const code = systemCodeOf(error) ?? '';
  if (code.startsWith('ZSTD_')) return explanations['Z_DATA_ERROR'] ?? code;
  return explanations[code] ?? messageOf(error);
}
