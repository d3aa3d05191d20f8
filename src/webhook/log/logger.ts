/**
 * Creates lockwarden's logger, which writes one JSON object per line, or readable lines on a terminal. Neither a closed pipe nor a full
 * disk ends or stalls the process (see sink.ts). Readable lines are formatted without pino's usual worker thread, because that thread's
 * buffered lines are lost at exit.
 */
import { pino, stdTimeFunctions, type Logger } from 'pino';
import { prettyFactory } from 'pino-pretty';
import type { LogLevel } from './log-level.ts';
import { holderChangedLogMessage } from './record.ts';
import { NonBlockingLogLineWriter } from './sink.ts';

/** The logger, with one method per level. Each method takes the structured fields first, and then a constant message. */
export type Log = Pick<Logger, LogLevel>;

export interface LoggerWithFlushAndClose {
  readonly log: Log;
  /** Writes the buffered log lines and stops logging. Lines that cannot be written are dropped. May be called more than once. */
  close(): Promise<void>;
  /** Writes the buffered log lines synchronously, for use just before the process exits. Never throws. */
  flush(): void;
}

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly fd: number;
  /** Whether to write human-readable log lines instead of JSON. Meant only for a terminal. */
  readonly pretty: boolean;
  readonly onDrop?: () => void;
}

export function createLoggerWithFlushAndClose({
  level,
  fd,
  pretty,
  onDrop,
}: LoggerOptions): LoggerWithFlushAndClose {
  const sink = new NonBlockingLogLineWriter(fd, () => onDrop?.());
  const render = pretty ? prettyLine() : (line: string) => line;
  const options: pino.LoggerOptions = {
    level,
    // Omits pino's default pid and hostname: the container runtime knows the pod, and every line would repeat them.
    base: null,
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (label) => ({ level: label }) },
    redact: { paths: secretKeys.flatMap((key) => [key, `*.${key}`, `*.*.${key}`]), censor: '[secret]' },
  };
  const log = pino(options, { write: (line) => sink.write(render(withoutSecrets(line))) });
  return { log, close: () => sink.close(), flush: () => sink.flush() };
}

const secretKeys = ['token', 'authorization', 'Authorization', 'password', 'keyPem', 'clientKey', 'bearer'];

/**
 * Redacts everything in a log line that looks like a credential, in any field, because an error message may quote an HTTP header.
 * INVARIANT: no pattern matches the closing quote of a JSON string or half of an escape sequence, so a JSON line stays valid.
 */
function withoutSecrets(line: string): string {
  return line
    .replace(/(?<!\\u[\da-f]{3})eyJ[\w.-]*/g, (word) => (containsToken(word) ? '[secret]' : word))
    .replace(/\b(Bearer) [^\s"\\]+/gi, '$1 [secret]')
    .replace(
      /-----BEGIN ([A-Z ]*)PRIVATE KEY-----(?:[^"\\]|\\.)*?(?:-----END [A-Z ]*PRIVATE KEY-----|(?="))/g,
      '[secret]',
    );
}

/** LIMIT: the header and the claims of a real JSON Web Token are each longer than this. Shorter parts are not redacted. */
const tokenPartMin = 10;

/**
 * Whether a word in a log line contains a JSON Web Token. The word is split at its dots, because a single regular expression would take
 * quadratic time on a holder identity that repeats the token prefix `eyJ`.
 */
function containsToken(word: string): boolean {
  const parts = word.split('.');
  const isLong = (part = ''): boolean => part.length >= tokenPartMin;
  return parts.some((part, index) => part.includes('eyJ') && isLong(part) && isLong(parts[index + 1]));
}

/** The log fields that the terminal format hides, because `detail` already covers them or only programs need them. */
const hiddenKeys =
  'recordVersion,namespace,name,lockUid,operation,transition,holder,podUid,rule,policy,alsoViolated,' +
  'evidence,elapsedMinMs,elapsedMaxMs,leaseDurationMs,newHolder,remainingMinMs,remainingMaxMs,' +
  'dryRun,enforcement,firstSeen,lastSeen,instance,count,leaseTransitions,observed,neverRefusedFor';

/**
 * Returns the message of a log line for the human-readable terminal format. A line about a change of holder has no `detail` sentence, so
 * the lock and both holders are appended to its message.
 */
function sentenceOf(line: Readonly<Record<string, unknown>>, messageKey: string): string {
  const message = String(line[messageKey]);
  if (message !== holderChangedLogMessage) return message;
  const { namespace, name, holder, newHolder } = line;
  const who = (identity: unknown): string => (typeof identity === 'string' ? identity : 'nobody');
  return `${message}: ${String(namespace)}/${String(name)}, from ${who(holder)} to ${who(newHolder)}`;
}

function prettyLine(): (line: string) => string {
  const pretty = prettyFactory({
    colorize: true,
    translateTime: 'SYS:HH:MM:ss.l',
    singleLine: true,
    messageFormat: sentenceOf,
    ignore: hiddenKeys,
  });
  return (line) => {
    try {
      return pretty(line);
    } catch {
      return line;
    }
  };
}
