/** Logs for a program that has given the elector no logger. */
import type { Logger } from '../runtime/ports.ts';

/** The default logger, which emits warnings and errors as Node process warnings, and drops info messages. */
export const processWarningLogger: Logger = { info: () => undefined, warn: emitWarning, error: emitWarning };

/**
 * Emits a log entry as a process warning. A stack trace would be unreadable in JSON, so it goes into the process warning's `detail`, which
 * Node prints verbatim.
 */
function emitWarning({ stack, ...fields }: { readonly stack?: unknown }, message: string): void {
  const detail = typeof stack === 'string' ? { detail: stack } : {};
  process.emitWarning(`${message}: ${JSON.stringify(fields)}`, { type: 'ElectionWarning', ...detail });
}
