/**
 * The logger: one JSON object per line, or readable lines on a terminal. Neither a closed pipe nor a full disk ends or stalls the process
 * (see sink.ts). It avoids pino's usual worker thread, whose buffered lines are lost at exit.
 */
import { pino, stdTimeFunctions, type Logger } from 'pino';
import { prettyFactory } from 'pino-pretty';
import type { LogLevel } from './log-level.ts';
import { holderChangedLogMessage } from './record.ts';
import { withoutCallKey } from '../../core/names/call-path.ts';
import { LogSink } from './sink.ts';

/** A logger with one method for each level. Each method takes the fields first, and then a constant message. */
export type Log = Pick<Logger, LogLevel>;

export interface BufferedLogger {
  readonly log: Log;
  /** Writes the buffered lines, or drops them if it cannot, and stops logging. May be called more than once. */
  close(): Promise<void>;
  /** Writes the buffered lines synchronously, for just before the process exits. Never throws. */
  flush(): void;
}

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly fd: number;
  /** Readable lines instead of JSON, only for a terminal. */
  readonly pretty: boolean;
  readonly onDrop?: () => void;
}

export function createBufferedLogger({ level, fd, pretty, onDrop }: LoggerOptions): BufferedLogger {
  const sink = new LogSink(fd, () => onDrop?.());
  const render = pretty ? prettyLine() : (line: string) => line;
  const options: pino.LoggerOptions = {
    level,
    // Omits pid and hostname: the container runtime knows the pod.
    base: null,
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (label) => ({ level: label }) },
    hooks: {
      logMethod(args, write) {
        const [first, message]: readonly unknown[] = args;
        write.call(this, typeof first === 'object' ? inReadingOrder(first, message) : { msg: first });
      },
    },
  };
  const log = pino(options, {
    write: (line) => sink.write(render(withoutSecrets(withoutSecretFields(line)))),
  });
  return { log, close: () => sink.close(), flush: () => sink.flush() };
}

/** These keys follow `msg`, in the lines that have them: the sentence, and then the lock and its holders. */
const leadingKeys = ['detail', 'lockKind', 'namespace', 'name', 'holder', 'newHolder'];
const placeholders = Object.fromEntries(['msg', ...leadingKeys].map((key) => [key, undefined]));

/**
 * Puts the message and the leading keys first. pino would put `msg` last, beyond the edge of any screen. A key keeps the place of its
 * placeholder, and pino omits undefined values.
 */
function inReadingOrder(fields: object | null, msg: unknown): object {
  return { ...placeholders, ...fields, ...lockKeysOf(fields ?? {}), msg };
}

/**
 * The keys `lockNamespace` and `lockName`, which every line about a lock gets. Some lines name their lock in one key, and others in three.
 * Collectors also write their own `namespace` over that of a line.
 */
function lockKeysOf({
  lock,
  lockKind,
  namespace,
  name,
}: Partial<Record<'lock' | 'lockKind' | 'namespace' | 'name', unknown>>): object {
  if (typeof lock !== 'string')
    return lockKind === undefined ? {} : { lockNamespace: namespace, lockName: name };
  const [lockNamespace, lockName] = lock.split('/').slice(-2);
  return { lockNamespace, lockName };
}

const secretKeys = ['token', 'authorization', 'Authorization', 'password', 'keyPem', 'clientKey', 'bearer'];
const secretField = new RegExp(`"(?:${secretKeys.join('|')})":`);

/**
 * Redacts the values of secret keys. It does not use pino's `redact`, which walks every field of every line, and takes three quarters of
 * the time of logging.
 */
function withoutSecretFields(line: string): string {
  if (!secretField.test(line)) return line;
  const fields: unknown = JSON.parse(line, (key, value: unknown) =>
    secretKeys.includes(key) ? '[secret]' : value,
  );
  return `${JSON.stringify(fields)}\n`;
}

/**
 * Redacts what looks like a credential, in any field, because an error message may quote an HTTP header. INVARIANT: no pattern matches the
 * closing quote of a JSON string or half of an escape sequence, so the line stays valid.
 */
function withoutSecrets(line: string): string {
  return withoutCallKey(line)
    .replace(/(?<!\\u[\da-f]{3})eyJ[\w.-]*/g, (word) => (containsToken(word) ? '[secret]' : word))
    .replace(/\b(Bearer) [^\s"\\]+/gi, '$1 [secret]')
    .replace(
      /-----BEGIN ([A-Z ]*)PRIVATE KEY-----(?:[^"\\]|\\.)*?(?:-----END [A-Z ]*PRIVATE KEY-----|(?="))/g,
      '[secret]',
    );
}

/** LIMIT: the header and the claims of a real JSON Web Token are each longer than this. */
const tokenPartMin = 10;

/**
 * Whether a word looks like a JSON Web Token. A single regular expression would take quadratic time on a holder identity that repeats
 * `eyJ`.
 */
function containsToken(word: string): boolean {
  const parts = word.split('.');
  const isLong = (part = ''): boolean => part.length >= tokenPartMin;
  return parts.some((part, index) => part.includes('eyJ') && isLong(part) && isLong(parts[index + 1]));
}

/** The keys that are hidden on a terminal, because `detail` covers them or only programs need them. */
const hiddenKeys =
  'recordVersion,namespace,name,lockUid,operation,transition,holder,podUid,fieldManager,rule,policy,alsoViolated,' +
  'evidence,elapsedMinMs,elapsedMaxMs,leaseDurationMs,newHolder,remainingMinMs,remainingMaxMs,' +
  'dryRun,enforcement,firstSeen,lastSeen,instance,count,leaseTransitions,observed,neverRefusedFor,' +
  'exemptFrom,exemptGroups,lockNamespace,lockName';

/** A line's message for a terminal. A change of holder has no `detail`, so its message gets the lock and both holders. */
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
