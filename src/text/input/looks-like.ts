/** Guesses what kind of file a user has passed by mistake, so that the error message can say what to do instead. */
import { stripVTControlCharacters } from 'node:util';
import { usageError } from '../../runtime/errors.ts';
import type { SourceFile } from './manifests.ts';

type ExpectedLogKind = 'an audit log of an API server' | 'a log of lockwarden';

interface Format {
  readonly pattern: RegExp;
  readonly is: string;
  readonly advice: string;
}

/** How the JSON of `review` begins, with and without a subcommand. */
export const savedReportStart = /^\s*\{\s*"(?:rejections" ?: *\[|headline"|lock" ?: *\{\s*"lockKind")/;

const kubernetesObjects: Format = {
  pattern: /^[\t ]*(?:[{[][\t ]*)?"?(?:apiVersion|kind)"? ?:/m,
  is: 'Kubernetes objects',
  advice: '`lockwarden lint` reads policies, and `lockwarden test` their tests',
};

/** The formats that can be recognised. The first match wins. */
const formats: readonly Format[] = [
  {
    pattern: /audit\.k8s\.io\//,
    is: 'an audit log of an API server',
    advice: '`lockwarden replay` and `lockwarden preflight --audit-log` read it',
  },
  {
    pattern: /\bAUDIT: id=/,
    is: 'an audit log in the old text format',
    advice: 'have the API server write JSON (`--audit-log-format=json`)',
  },
  {
    pattern: /^\[\d\d:\d\d:\d\d\.\d{3}\] [A-Z]+/m,
    is: 'what lockwarden prints on a terminal, which leaves most fields out',
    advice: 'run it without a terminal (no `-t`, no `tty: true`), and give that log',
  },
  {
    pattern: /"msg" ?: ?"lock(?:warden| write| changed)/,
    is: 'a log of lockwarden',
    advice: '`lockwarden review` reads it',
  },
  {
    pattern: savedReportStart,
    is: 'a report of `review`',
    advice: '`lockwarden review` reads it',
  },
  kubernetesObjects,
  {
    pattern: /^[^{\n]*[,;\t]"?(?:ObjectRef|RequestUri|protoPayload)\b/,
    is: 'a table of audit events that lacks columns',
    advice: 'export all columns, or JSON',
  },
  { pattern: /^(?:json|proto)Payload:/m, is: 'YAML of gcloud', advice: 'save it with `--format=json`' },
  { pattern: /^\s*<(?:!doctype|html|\?xml)/i, is: 'a web page', advice: 'download the file again' },
  { pattern: /[\0\ufffd]/, is: 'binary data', advice: 'give the text that was packed in it' },
  {
    pattern: /^\s*[{[]/,
    is: 'JSON of another program',
    advice: 'check which file it is, and which container wrote it',
  },
];

/**
 * How much of a file is kept to guess its format.
 * LIMIT: the first lines are enough to recognise a format.
 */
const textMax = 4_096;

export const longLinesMessage = 'its lines are longer than 20 MiB; write one record a line (`jq -c`)';
export const emptyInputMessage = 'it is empty; check how it was saved';

/** Tracks whether an input file has any log record of the expected kind, and otherwise guesses what the file is. */
export class WrongFormatDetector {
  readonly #expected: ExpectedLogKind;
  #hasRecords = false;
  #hasLongLines = false;
  /** The first lines in which no record was found. */
  #sample = '';

  constructor(expected: ExpectedLogKind) {
    this.#expected = expected;
  }

  get hasRecords(): boolean {
    return this.#hasRecords;
  }

  /** Why no record was found, and what the user can do. Null if one was found. */
  get whyNothing(): string | null {
    if (this.#hasRecords) return null;
    if (this.#sample !== '') return looksLike(this.#sample, this.#expected);
    return this.#hasLongLines ? longLinesMessage : emptyInputMessage;
  }

  found(): void {
    this.#hasRecords = true;
  }

  foundNothingIn(text: string): void {
    if (this.#sample.length < textMax) this.#sample += `${text.slice(0, textMax)}\n`;
  }

  skippedLongLine(): void {
    this.#hasLongLines = true;
  }
}

/** What `kubectl get -o yaml` or `-o json` prints for a cluster without policies. */
const emptyList = /\bitems"?\s*:\s*\[\]/;

/**
 * Checks that files without any policy are an empty export from a cluster, and not a mistake.
 * @throws LockwardenError `UsageInvalid`
 */
export function requireEmptyExport(files: readonly SourceFile[]): void {
  if (files.some(({ text }) => emptyList.test(text))) return;
  const names = files.map(({ name }) => `\`${name}\``).join(', ');
  const format = formatOf(files[0]?.text.slice(0, textMax) ?? '');
  const advice =
    format === undefined || format === kubernetesObjects
      ? 'give files with a LockPolicy or ClusterLockPolicy'
      : `it looks like ${format.is}; ${format.advice}`;
  throw usageError(`there is no policy in ${names}: ${advice}`);
}

function formatOf(text: string): Format | undefined {
  const plain = stripVTControlCharacters(text);
  return formats.find(({ pattern }) => pattern.test(plain));
}

/** Says what a text looks like, with advice: "it looks like a web page; download the file again". */
function looksLike(text: string, expected: ExpectedLogKind): string {
  const format = formatOf(text);
  if (format?.is === expected)
    return 'its records are incomplete or were changed; save it again as JSON, one record a line';
  if (format !== undefined) return `it looks like ${format.is}; ${format.advice}`;
  return 'it looks like plain text; check which file it is, and whether its lines are JSON';
}
