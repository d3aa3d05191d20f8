/** Parses a remark: what one log entry says about an election, its lock and its error. Pure. */
import { lockKindPatterns } from '../../../core/names/kind-names.ts';
import { kindOfResource, lockKindApiInfo, lockKinds, annotationLockKinds } from '../../../core/lock.ts';
import { ownElectionLeaseName } from '../../../webhook/replica/names.ts';
import { classifyRequestError, shortenedError, type LockRequestErrorKind } from '../evidence/failure.ts';
import { unknownLockName, type PartialLockName } from '../evidence/lock-names.ts';
import { findTimestampInText } from './line-time.ts';
import {
  libraryWordings,
  faultWordings,
  remarkKinds,
  type RemarkKind,
  type ControlPlaneFaultKind,
} from './wordings.ts';

export interface Remark {
  readonly step: RemarkKind;
  /** The election library whose message it matches, as wordings.ts names it. */
  readonly client: string;
  /** Whether a program without a Kubernetes lock might log the same. */
  readonly isVague: boolean;
  readonly lock: PartialLockName;
  /** The kind of error; null unless the line is about a failed request. */
  readonly error: LockRequestErrorKind | null;
  readonly message: string;
  /** The identity of the process itself, if the line has it. */
  readonly identity: string | null;
  /** The identity of another holder, if the line has it. */
  readonly other: string | null;
  /** The holder's renewTime, if a waiting candidate printed it. */
  readonly renewedMs: number | null;
}

const wordings = [false, true].flatMap((isVague) =>
  remarkKinds.flatMap((step) =>
    libraryWordings.flatMap(({ name, says, isVague: isItVague = false }) => {
      const pattern = says[step];
      return isItVague === isVague && pattern
        ? [{ step, isVague, client: name, pattern: new RegExp(pattern, 'i') }]
        : [];
    }),
  ),
);
const subjects = faultWordings.map(([subject, pattern]) => ({ subject, pattern: new RegExp(pattern, 'i') }));
const anyWording = [...wordings, ...subjects].map(({ pattern }) => pattern.source).join('|');

/** Matches every line that may be about an election or a fault of the control plane. The lookahead passes quickly over timestamps. */
export const relevantLinePattern = new RegExp(`(?=.?[a-z])(?:${anyWording})`, 'i');

const failingSteps: readonly RemarkKind[] = [
  'deleted',
  'replaced',
  'waited',
  'fastPathFailed',
  'readFailed',
  'writeFailed',
  'failed',
];

/** Parses the text of a log entry. Null if it says nothing about an election, or is about that of lockwarden's replicas. */
export function parseRemark(text: string): Remark | null {
  const found = classifyRemark(text);
  if (found === null) return null;
  const { step, client, isVague, error, said } = found;
  return {
    step,
    client,
    isVague,
    lock: lockIn(text),
    error,
    message: error === null ? '' : errorMessageIn(text, isVague ? text : said),
    identity: /leaderelection:(\S{1,253}) successfully/.exec(text)?.[1] ?? null,
    other: otherHolderIn(said, step),
    renewedMs: step === 'following' ? renewedMsIn(said) : null,
  };
}

/** What decides whether a text is a remark. `said` is the text from the library's message on. */
type RemarkClass = Pick<Remark, 'step' | 'client' | 'isVague' | 'error'> & { readonly said: string };

/** Classifies a text without its details, which is enough to count it. Null if it is no remark. */
export function classifyRemark(text: string): RemarkClass | null {
  const wording = wordings.find(({ pattern }) => pattern.test(text));
  const isOwnElection = text.includes(ownElectionLeaseName) && lockIn(text).name === ownElectionLeaseName;
  if (wording === undefined || isOwnElection) return null;
  const { isVague, client, pattern } = wording;
  const said = text.slice(text.search(pattern));
  // "context canceled" marks a shutdown. A leader that is told to stop during a request otherwise logs the same as one whose renewal
  // failed.
  const isCancelled = /context cancell?ed/.test(said) && !/timeout(?!=)/i.test(said);
  if (isCancelled && isVague) return null;
  const step = isCancelled ? 'stopping' : wording.step;
  const error = errorOf(step, text, isVague);
  return error === null && failingSteps.includes(step) ? null : { step, client, isVague, error, said };
}

const holderField = /\b(?:holder|LockOwner)\\?"?(?:=|: ?)\\?"?([^\s"\\]{1,300})/;
const holderInWords =
  /(?:held by (?!and )|new leader is:? |new leader elected: |\bidentity\\?"?(?:=|: ?)\\?"?)([^\s"\\,]{1,300})/i;

function otherHolderIn(said: string, step: RemarkKind): string | null {
  return (holderField.exec(said) ?? (step === 'following' ? holderInWords.exec(said) : null))?.[1] ?? null;
}

export function controlPlaneFaultIn(text: string): ControlPlaneFaultKind | null {
  return subjects.find(({ pattern }) => pattern.test(text))?.subject ?? null;
}

function errorOf(step: RemarkKind, text: string, isVague: boolean): LockRequestErrorKind | null {
  // In old versions of client-go, this is the only sign that a request hung.
  if (step === 'gaveUp') return text.includes('tryAcquireOrRenew context deadline') ? 'noAnswer' : null;
  if (!failingSteps.includes(step)) return null;
  const kind = classifyRequestError(text);
  return isVague && (kind === 'other' || kind === 'conflict') ? null : kind;
}

function renewedMsIn(said: string): number | null {
  const time = said.includes('expired: ') ? findTimestampInText(said, 0) : null;
  return time?.lacks === 'nothing' ? time.ms : null;
}

/**
 * Completes a remark with the error in a following line, where Java and Python log it. The remark is unchanged if `line` has no known
 * error, and null if the request was rightly rejected.
 */
export function withLaterError(remark: Remark, line: string): Remark | null {
  const at = line.search(/(?:Exception|Error): |Caused by: |HTTP response body: |Message: /);
  const error = at === -1 ? 'other' : classifyRequestError(line.slice(at));
  if (error === null) return null;
  if (error === 'other') return remark;
  const lock = remark.lock.name === unknownLockName.name ? lockIn(line) : remark.lock;
  return { ...remark, error, lock, message: errorMessageIn(line, line.slice(at)) };
}

const quotedError =
  /(?:\b(?:err(?:or)?|reason)"?=|"(?:err(?:or)?|message|reason)": ?)"(?!<nil>)((?:[^"\\]|\\.)*)/;

/** The value of `err="…"` or `"error": "…"`, or else the text after the library's own message. */
export function errorMessageIn(text: string, said: string): string {
  const quoted = quotedError.exec(text)?.[1];
  // A logger that wraps klog, as in Argo Rollouts, adds `error="<nil>"` to a message that already has the real error.
  const [message = ''] = said.split(/\t|"? err(?:or)?="<nil>"/);
  const afterWords = message.includes(': ') ? message.slice(message.indexOf(': ') + 2) : message;
  return shortenedError((quoted ?? afterWords).replaceAll(/\\(["\\])/g, '$1').trim());
}

const namespace = '(?<namespace>[a-z0-9-]{1,63})';
const name = '(?<name>[a-zA-Z0-9](?:[\\w.-]{0,251}[a-zA-Z0-9])?)';
const quote = String.raw`\\{0,3}"{1,2}`;
const lockPatterns = [
  String.raw`\block(?:${quote})?\s?[=:]\s?(?:${quote})?${namespace}/${name}`,
  String.raw`(?:lease|lock) {1,2}${namespace}/${name}`,
  String.raw`denied the request: (?:${lockKindPatterns.singular})/${namespace}/${name}`,
  String.raw`Lock: ${namespace} - ${name}`,
  String.raw`has (?:started|stopped) leading ${quote}${name}`,
  String.raw`/namespaces/${namespace}/(?:${lockKindPatterns.resource})/${name}`,
  String.raw`(?:${lockKindPatterns.qualified}) ${quote}${name}`,
  String.raw`(?:resource lock|Concurrent update of) /?${name}(?: as |: an empty|$)`,
].map((source) => new RegExp(source));
const inNamespace = new RegExp(`in the namespace ${quote}${namespace}`);
const kindPattern = new RegExp(
  [
    `/(${lockKindPatterns.resource})/`,
    String.raw`\b(${lockKindPatterns.resource})(?:\.coordination| \\{0,3}"| is forbidden)`,
    String.raw`\(\w{3,6} (${annotationLockKinds.map((kind) => lockKindApiInfo[kind].resource).join('|')}) `,
    // A class name shows the kind too: `LeaseLock`, `ConfigMapsLock`, `EndpointLock`.
    String.raw`\b(${lockKinds.map((kind) => kind.replace(/s$/, '')).join('|')})s?Lock\b`,
  ].join('|'),
);

function lockIn(text: string): PartialLockName {
  let found: Partial<Record<string, string>> | undefined;
  for (const pattern of lockPatterns) found ??= pattern.exec(text)?.groups;
  const word = kindPattern.exec(text)?.slice(1).join('').toLowerCase() ?? '';
  const kind = kindOfResource(word) ?? kindOfResource(`${word}s`);
  return {
    kind: kind?.toLowerCase() ?? unknownLockName.kind,
    namespace: found?.['namespace'] ?? inNamespace.exec(text)?.[1] ?? unknownLockName.namespace,
    name: found?.['name'] ?? unknownLockName.name,
  };
}
