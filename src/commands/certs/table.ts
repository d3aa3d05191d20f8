/** Formats the report of `lockwarden certs status` as text: a few lines, and a table for each part that has a problem. */
import { rotationPhases } from '../../certificates/plan.ts';
import { leafDescription } from '../../certificates/verify.ts';
import { formatTimeSpan } from '../../core/time/span.ts';
import { shellStep } from '../../text/print/advice.ts';
import { emptyCell } from '../../text/print/cells.ts';
import { Table, type Column } from '../../text/print/table.ts';
import { createTextStyler } from '../../text/print/terminal.ts';
import { printable } from '../../text/print/text.ts';
import type { CertsStatus } from './report.ts';
import { capitalised, countWithNoun } from '../../text/print/words.ts';
import { wrapText } from '../cli/wrap.ts';
import { shortFingerprint } from './words.ts';

/** LIMIT: cells are cut, because the subject of an external certificate can be very long. */
const textMax = 400;

export function renderCertsStatus(status: CertsStatus, colour: boolean, width = Infinity): string {
  const { state, ok, findings } = status;
  const paint = createTextStyler(colour);
  const [verdict, next] = firstAndLastLine(status);
  // All Forbidden errors have the same cause, so the first is enough.
  const shownFindings = state === 'Unread' ? findings.slice(0, 1) : findings;
  const head = [
    paint(ok ? 'green' : 'red', verdict),
    ...shownFindings.flatMap((text) =>
      wrapText(`${capitalised(printable(text))}.`, width - 2).map(
        (line, index) => `${index === 0 ? paint('red', '*') : ' '} ${line}`,
      ),
    ),
  ].join('\n');
  if (state === 'NotInstalled' || state === 'NotStarted' || state === 'Standalone')
    return `${head}\n${next}\n`;
  const sentences = ok
    ? [...validitySentences(status), ...progressSentences(status)]
    : [...leaderSentences(status), ...rotationSentences(status)];
  const text = [head, ...sentences.flatMap((line) => wrapText(`${line}.`, width)), ''].join('\n');
  const tables = ok ? [] : tablesOf(status, tablePrinterFor(width));
  return [text, ...tables, `${next}\n`].filter((block) => block !== '').join(ok ? '' : '\n');
}

/** The tables that show a fault. A user who may not read everything gets the tables of all the rest. */
function tablesOf(status: CertsStatus, table: TablePrinter): readonly string[] {
  const { state, at, authorities, leaf, entries, replicas } = status;
  const ifFaulty = <Row>(rows: readonly Row[] | null, isFaulty: (row: Row) => boolean) =>
    state === 'Unread' || rows?.some(isFaulty) === true ? rows : null;
  const faultyEntries = ifFaulty(
    entries,
    ({ lacks, trusts }) => (lacks ?? []).length > 0 || trusts.every(({ expired }) => expired),
  );
  return [
    table(
      ifFaulty(authorities, ({ role, expired }) => expired && role !== 'retired'),
      [
        ['AUTHORITY', ({ role }) => role],
        ['NAME', ({ name }) => name],
        ['VALID UNTIL', ({ notAfter }) => validity(notAfter, at)],
        ['SINCE', ({ since }) => since ?? emptyCell],
      ],
    ),
    table(
      ifFaulty(leaf && [leaf], ({ expired }) => expired),
      [
        ['LEAF', ({ fingerprint }) => shortFingerprint(fingerprint)],
        ['FOR', ({ hosts }) => hosts.join(', ')],
        ['VALID UNTIL', ({ notAfter }) => validity(notAfter, at)],
      ],
    ),
    entryTable({ ...status, entries: faultyEntries }, table),
    replicaTable({ ...status, replicas: ifFaulty(replicas, isFaultyReplica) }, table),
  ];
}

function isFaultyReplica(replica: NonNullable<CertsStatus['replicas']>[number]): boolean {
  const { lives: isAlive, leaves: isShuttingDown, hesitates: certificateProblem, serves } = replica;
  if (isShuttingDown === true) return false;
  return !isAlive || serves === null || certificateProblem !== null || replica.isInSecret === false;
}

function firstAndLastLine({ state, ok, namespace, findings }: CertsStatus): readonly [string, string] {
  const pods = `Look at its pods: ${shellStep`kubectl -n ${namespace} get pods`}`;
  switch (state) {
    case 'NotInstalled':
      return [
        'There are no certificates: lockwarden is not installed.',
        'To install it, follow docs/install.md.',
      ];
    case 'NotStarted':
      return ['There are no certificates yet: lockwarden has not started.', pods];
    case 'Standalone':
      return [
        'The state of the certificates is not known: lockwarden is registered at a URL, as a single process.',
        `To see whether API servers accept its certificate: ${shellStep`lockwarden status`}`,
      ];
    case 'Unread':
      return [
        'The state of the certificates is not known: you may not read all of it.',
        `Run the command again as a user who may read Secrets in ${shown(namespace)}.`,
      ];
    case 'Down':
      return ['The certificates are not served or renewed: lockwarden is down.', pods];
    case 'Running':
      return ok
        ? ['The certificates are in order.', 'Nothing needs to be done.']
        : [
            `The certificates have ${countWithNoun(findings.length, 'problem')}.`,
            `If that lasts, read the logs: ${shellStep`kubectl -n ${namespace} logs -l app.kubernetes.io/name=lockwarden --tail=-1`}`,
          ];
  }
}

/** Says until when the certificate is valid, and who renews it. */
function* validitySentences({ notAfter, source, at }: CertsStatus): Generator<string> {
  if (notAfter === null) return;
  const renewal =
    source === 'own'
      ? 'lockwarden renews it by itself'
      : `It is from ${shown(source)}, whose issuer must renew it`;
  yield `The serving certificate is valid until ${validity(notAfter, at)}. ${renewal}`;
}

/** Describes a rotation only while one is requested or under way. */
function progressSentences(status: CertsStatus): Iterable<string> {
  const { phase, asked } = status.rotation;
  return status.source === 'own' && (phase !== 'Stable' || asked !== null) ? rotationSentences(status) : [];
}

function* leaderSentences({ leader, at }: CertsStatus): Generator<string> {
  if (leader?.replica == null) return;
  const name = shown(leader.replica);
  const renewed = `renewed ${leader.renewedAt === null ? 'never' : ago(leader.renewedAt, at)}`;
  yield `Leader: ${leader.leads ? `${name};` : `none; the last was ${name}, which`} ${renewed}`;
}

function* rotationSentences({ leader, rotation, source, at }: CertsStatus): Generator<string> {
  if (source !== 'own') {
    yield `Certificates: external, from ${shown(source)}; lockwarden rotates nothing`;
    return;
  }
  const { phase, next, asked } = rotation;
  if (phase !== null) yield `Rotation: ${phase} (${rotationPhases[phase]})`;
  if (asked !== null) yield `Asked for: a new ${asked}`;
  if (next !== null) {
    const when = next.at === null ? 'when its condition is met' : `${relative(next.at, at)} (${next.at})`;
    const reporter = `reported by ${shown(next.saidBy)} ${ago(next.saidAt, at)}${next.old ? ', which may be out of date' : ''}`;
    yield `Planned ${when}: ${shown(next.why)} (${shown(next.what)}); ${reporter}`;
  } else if (leader?.leads) yield 'The leader has not reported its plan yet';
}

function entryTable({ entries, authorities, at }: CertsStatus, table: TablePrinter): string {
  const rows = (entries ?? []).flatMap(({ name, trusts: [first, ...others], lacks }) => {
    const complete = lacks === null ? emptyCell : lacks.length === 0 ? 'yes' : `lacks ${lacks.join(', ')}`;
    return [{ name, complete, ca: first }, ...others.map((ca) => ({ name: '', complete: '', ca }))];
  });
  return table(rows, [
    ['WEBHOOK ENTRY', ({ name }) => name.replace(/\.lockwarden\.dev$/u, '')],
    ['TRUSTS', ({ ca }) => ca?.name ?? 'nobody'],
    ['AS', ({ ca }) => (authorities && ca?.role) ?? emptyCell],
    ['VALID UNTIL', ({ ca }) => validity(ca?.notAfter ?? null, at)],
    ['COMPLETE', ({ complete }) => complete],
  ]);
}

function replicaTable({ replicas, at }: CertsStatus, table: TablePrinter): string {
  const notes = (...all: readonly (string | false | null)[]): string => all.filter(Boolean).join('; ');
  return table(replicas, [
    ['REPLICA', ({ name }) => name],
    ['SERVES', ({ serves }) => (serves === null ? 'nothing' : shortFingerprint(serves))],
    ['IN THE SECRET', ({ isInSecret }) => (isInSecret === null ? emptyCell : isInSecret ? 'yes' : 'no')],
    ['VALID UNTIL', ({ notAfter }) => validity(notAfter, at)],
    ['REPORTED', ({ saidAt }) => ago(saidAt, at)],
    [
      'NOTE',
      ({ leads, lives, leaves = false, hesitates: certificateProblem, endsWith = leafDescription }) =>
        notes(
          leads && 'leads',
          leaves && (lives ? 'shuts down' : 'has shut down'),
          !lives && !leaves && 'no recent report; presumed dead',
          certificateProblem,
          endsWith !== leafDescription && `ends with ${endsWith}`,
        ),
    ],
  ]);
}

type TablePrinter = <Row>(rows: readonly Row[] | null, columns: readonly Column<Row>[]) => string;

function tablePrinterFor(width: number): TablePrinter {
  const fit = { width, shorten: ['NAME', 'FOR', 'TRUSTS', 'WEBHOOK ENTRY'] };
  return (rows, columns) => new Table(columns, { textMax, fit }).print(rows ?? []);
}

function validity(notAfter: string | null, at: string): string {
  return notAfter === null
    ? emptyCell
    : `${notAfter.slice(0, 'YYYY-MM-DD'.length)} (${relative(notAfter, at)})`;
}

function relative(then: string, at: string): string {
  const ms = Date.parse(then) - Date.parse(at);
  return ms < 0 ? ago(then, at) : `in ${formatTimeSpan(ms)}`;
}

function ago(then: string, at: string): string {
  return `${formatTimeSpan(Date.parse(at) - Date.parse(then))} ago`;
}

function shown(text: string): string {
  return printable(text, textMax);
}
