/** Prints the status of a cluster. Pure. */
import { describeCounts, protectionStates } from '../../judge/protection.ts';
import { Table, type Column } from '../../print/table.ts';
import type { Style } from '../../print/terminal.ts';
import { counted } from '../../print/words.ts';
import type { ClusterStatus } from '../../inspect/status/report.ts';

/** A line of the table. `what` is set only on the first line of a topic. */
interface Line {
  readonly what: string;
  readonly text: string;
  readonly style: Style | null;
}

const columns: readonly Column<Line>[] = [
  ['WHAT', ({ what }) => what],
  ['STATE', ({ text }) => text, ({ style }) => style],
];

/** LIMIT: a message about a lock includes the holder's identity, which can be arbitrarily long. */
const textMax = 400;
/** LIMIT: more would push the first line off the screen; `lockwarden locks` has them all. */
const problemsMax = 10;

const standInStates: Readonly<Record<ClusterStatus['switch'], string>> = {
  Ready: 'ready: it protects Leases while lockwarden is down',
  Awake: 'awake: the API server itself protects Leases until lockwarden is back',
  Off: 'off: nothing protects locks while lockwarden is down',
  Missing: 'missing: nothing protects locks while lockwarden is down; apply lockwarden’s manifests again',
  Unknown: 'not known: it may not be read',
};

const answerStyles: Readonly<Record<ClusterStatus['protection']['answer'], Style>> = {
  yes: 'green',
  partly: 'yellow',
  'not known': 'yellow',
  no: 'red',
};

export function statusTable(status: ClusterStatus, colour: boolean): string {
  const { protection, suspension, certificates, locks } = status;
  const lockedOut = status.lockedOut.map(({ lock, message }) => `${lock}: ${message}`);
  const isActive = status.switch === 'Ready' || status.switch === 'Awake';
  const standIn = suspension !== null && isActive ? 'suspended too' : standInStates[status.switch];
  const replicas = status.replicas.map(
    (each) => `${each.name} (${each.version}${each.leads ? ', leads' : ''})`,
  );
  const validity = certificates.notAfter === null ? '' : `, valid until ${certificates.notAfter}`;
  const policies = status.invalidPolicies.map(
    (each) => `${each.policy} is invalid: ${each.faults.join('; ')}`,
  );
  const problems = locks.problems.map(({ lock, code, message }) => `${lock} ${code}: ${message}`);
  const hidden = problems.length - problemsMax;
  const topics = [
    topic('no leader', lockedOut.slice(0, problemsMax), 'red'),
    topic('protected', [`${protection.answer}: ${protection.sentence}`], answerStyles[protection.answer]),
    topic('a theft meets', [theftLine(status)]),
    topic('replicas', replicas),
    topic('certificates', certificates.ok ? [`in order${validity}`] : []),
    topic('certificates', certificates.findings, 'yellow'),
    topic('switch', [standIn], status.switch === 'Missing' ? 'red' : null),
    topic(
      'policies',
      [
        ...policies,
        ...status.riskyPolicies.map(({ policy, message }) => `${policy} can lock out: ${message}`),
      ],
      'red',
    ),
    topic('locks', [`${counted(locks.count, 'lock')}, ${counted(problems.length, 'problem')}`]),
    topic('', problems.slice(0, problemsMax), 'yellow'),
    topic('', hidden > 0 ? [`and ${hidden} more: see \`lockwarden locks -A\``] : []),
    topic('not known', status.limits),
  ];
  return new Table(columns, { colour, textMax }).print(topics.flat());
}

function theftLine({ protection: { locks, byDefault, isCertain }, called }: ClusterStatus): string {
  if (!isCertain) return 'not known';
  const counts = describeCounts(locks) || `${protectionStates[byDefault][0]}, once there are locks`;
  return called && locks.Nothing > 0 ? `${counts} (see \`lockwarden locks -A\`)` : counts;
}

function topic(what: string, texts: readonly string[], style: Style | null = null): readonly Line[] {
  return texts.map((text, index) => ({ what: index === 0 ? what : '', text, style }));
}
