/** Prints the report of `lockwarden certs status` as tables. Pure. */
import { phases } from '../../certificates/plan.ts';
import { span } from '../../core/span.ts';
import { nothing } from '../../print/cells.ts';
import { Table, type Column } from '../../print/table.ts';
import { painter } from '../../print/terminal.ts';
import { printable } from '../../print/text.ts';
import type { CertsStatus } from '../../inspect/certs/report.ts';
import { short } from '../../inspect/certs/words.ts';

/** LIMIT: the subject of an external certificate can be very long. */
const textMax = 400;

export function renderCerts(status: CertsStatus, colour: boolean): string {
  const { namespace, at, ok, findings, authorities, leaf } = status;
  const paint = painter(colour);
  const verdict = ok ? paint('green', 'all is in order') : paint('red', 'not all is in order');
  const head = [
    `${shown(namespace)} at ${at}: ${verdict}`,
    ...findings.map(
      (text) => `${paint('red', '*')} ${printable(text).replace(/^./, (c) => c.toUpperCase())}`,
    ),
    ...summary(status),
  ];
  const blocks = [
    head.map((line) => `${line}.\n`).join(''),
    table(authorities, [
      ['AUTHORITY', ({ role }) => role],
      ['NAME', ({ name }) => name],
      ['VALID UNTIL', ({ notAfter }) => validity(notAfter, at)],
      ['SINCE', ({ since }) => since ?? nothing],
    ]),
    table(leaf && [leaf], [
      ['LEAF', ({ fingerprint }) => short(fingerprint)],
      ['FOR', ({ hosts }) => hosts.join(', ')],
      ['VALID UNTIL', ({ notAfter }) => validity(notAfter, at)],
    ]),
    entryTable(status),
    replicaTable(status),
  ];
  return blocks.filter((block) => block !== '').join('\n');
}

function* summary({ leader, rotation, source, at }: CertsStatus): Generator<string> {
  if (leader?.replica != null) {
    const name = shown(leader.replica);
    const renewed = `renewed ${leader.renewedAt === null ? 'never' : ago(leader.renewedAt, at)}`;
    yield `Leader: ${leader.leads ? `${name};` : `none; the last was ${name}, which`} ${renewed}`;
  }
  if (source !== 'own') {
    yield `Certificates: external, from ${shown(source)}; lockwarden rotates nothing`;
    return;
  }
  const { phase, next, asked } = rotation;
  if (phase !== null) yield `Rotation: ${phase} (${phases[phase]})`;
  if (asked !== null) yield `Asked for: a new ${asked}`;
  if (next !== null) {
    const when = next.at === null ? 'when its condition is met' : `${relative(next.at, at)} (${next.at})`;
    const reporter = `reported by ${shown(next.saidBy)} ${ago(next.saidAt, at)}${next.old ? ', which may be out of date' : ''}`;
    yield `Next: ${shown(next.what)} ${when}: ${shown(next.why)}; ${reporter}`;
  } else if (leader?.leads) yield 'Next: the leader has not reported it yet';
}

/** One row for each CA that an entry trusts. */
function entryTable({ entries, authorities, at }: CertsStatus): string {
  const rows = (entries ?? []).flatMap(({ name, trusts: [first, ...others], lacks }) => {
    const complete = lacks === null ? nothing : lacks.length === 0 ? 'yes' : `lacks ${lacks.join(', ')}`;
    return [{ name, complete, ca: first }, ...others.map((ca) => ({ name: '', complete: '', ca }))];
  });
  return table(rows, [
    ['WEBHOOK ENTRY', ({ name }) => name],
    ['TRUSTS', ({ ca }) => ca?.name ?? 'nobody'],
    ['AS', ({ ca }) => (authorities && ca?.role) ?? nothing],
    ['VALID UNTIL', ({ ca }) => validity(ca?.notAfter ?? null, at)],
    ['ALL IT NEEDS', ({ complete }) => complete],
  ]);
}

function replicaTable({ replicas, at }: CertsStatus): string {
  const notes = (...all: readonly (string | false | null)[]): string => all.filter(Boolean).join('; ');
  return table(replicas, [
    ['REPLICA', ({ name }) => name],
    ['SERVES', ({ serves }) => (serves === null ? 'nothing' : short(serves))],
    ['IN THE SECRET', ({ isInSecret }) => (isInSecret === null ? nothing : isInSecret ? 'yes' : 'no')],
    ['VALID UNTIL', ({ notAfter }) => validity(notAfter, at)],
    ['SAID', ({ saidAt }) => ago(saidAt, at)],
    [
      'NOTE',
      (row) => notes(row.leads && 'leads', !row.lives && 'no recent report; presumed dead', row.hesitates),
    ],
  ]);
}

function table<Row>(rows: readonly Row[] | null, columns: readonly Column<Row>[]): string {
  return new Table(columns, { textMax }).print(rows ?? []);
}

function validity(notAfter: string | null, at: string): string {
  return notAfter === null ? nothing : `${notAfter} (${relative(notAfter, at)})`;
}

function relative(then: string, at: string): string {
  const ms = Date.parse(then) - Date.parse(at);
  return ms < 0 ? ago(then, at) : `in ${span(ms)}`;
}

function ago(then: string, at: string): string {
  return `${span(Date.parse(at) - Date.parse(then))} ago`;
}

function shown(text: string): string {
  return printable(text, textMax);
}
