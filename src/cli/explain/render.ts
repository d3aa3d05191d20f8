/** Prints an explanation as a table, JSON or YAML. */
import { protectionStates, protectionsWhileDown } from '../../judge/protection.ts';
import { quote } from '../../core/message.ts';
import { describeOutlook } from '../../failover/outlook.ts';
import { printData, type DataFormat } from '../../print/data.ts';
import { Table, type Column } from '../../print/table.ts';
import { printable } from '../../print/text.ts';
import type { ExplainedRule, ExplainedValue, Explanation } from '../../inspect/explain/explanation.ts';

export type OutputFormat = 'table' | DataFormat;

const valueColumns: readonly Column<ExplainedValue>[] = [
  ['SETTING', ({ name }) => name],
  ['VALUE', ({ value }) => value],
  ['FROM', ({ from }) => from],
];

const ruleColumns: readonly Column<ExplainedRule>[] = [
  ['RULE', ({ reason }) => reason],
  ['ENFORCEMENT', ({ enforcement }) => enforcement],
  ['FROM', ({ from }) => from],
];

/** Prints an explanation, with a final newline. */
export function render(explanation: Explanation, format: OutputFormat): string {
  if (format !== 'table') return printData(explanation, format);
  const { lock, guarded, policies, values, rules, conflicts, whileDown, ifHolderDies, limit } = explanation;
  const faults = explanation.faults.map((fault) => `Warning: ${printable(fault)}.`);
  const unguarded = `${lock} is not guarded: neither the built-in defaults nor a policy covers it.`;
  if (!guarded) return `${[unguarded, ...fenceSentences(explanation), ...faults].join('\n')}\n`;
  return [
    `${lock}: ${holderSentence(explanation)}`,
    takeoverSentence(explanation),
    protectionSentence(explanation),
    policies.length === 0
      ? 'No policy covers it: the built-in defaults hold.'
      : `Policies, the most specific last: ${policies.join(', ')}.`,
    `While lockwarden is down: ${whileDown}${whileDown === 'Unknown' ? '' : `, ${protectionsWhileDown[whileDown]}`}.`,
    ...fenceSentences(explanation),
    ...faults,
    ...(ifHolderDies === null ? [] : [describeOutlook(ifHolderDies)]),
    ...(limit === null ? [] : [`Not known: ${limit}.`]),
    ...conflicts.map((conflict) => `Conflict: ${conflict}.`),
    '',
    new Table(valueColumns, { textMax: Infinity }).print(values),
    new Table(ruleColumns, { textMax: Infinity }).print(rules),
  ].join('\n');
}

function protectionSentence({ protection }: Explanation): string {
  if (protection === 'Unknown')
    return 'Protection now: not known, because you may not read lockwarden’s own objects.';
  return `Protection now: ${protectionStates[protection].join(', ')}.`;
}

function fenceSentences({ fences }: Explanation): readonly string[] {
  if (fences === null)
    return ['Fences: not known, because you may not list ValidatingAdmissionPolicyBindings.'];
  return fences.length === 0 ? [] : [`Fences: ${fences.join(', ')}.`];
}

function holderSentence({ exists, holder, unreadable }: Explanation): string {
  if (!exists) return 'does not exist; what follows holds once it does.';
  if (unreadable !== null)
    return `its record cannot be read (${unreadable}), so nobody can tell who holds it.`;
  return holder === null ? 'nobody holds it.' : `held by ${quote(holder)}.`;
}

function takeoverSentence(explanation: Explanation): string {
  const { takeover, holder, holderProcess, unreadable, releaseCommand } = explanation;
  if (takeover === null) return '';
  const { outcome, messages, onlyIf } = takeover;
  const what = holder === null ? 'Acquiring it' : 'A takeover';
  const reasons = messages.map((message) => `\n  ${message}`).join('');
  const hasEnded = holderProcess === 'ended';
  const when = hasEnded ? 'Its holder’s process has ended, so free it' : 'If its holder is dead';
  const byHand = holder === null ? '' : `\n${when}: ${releaseCommand}`;
  if (outcome === 'Deny') return `${what} now would be refused:${reasons}${byHand}`;
  const requirements = onlyIf.map((requirement) => `\n  ${requirement}`).join('');
  const unless = requirements === '' ? '' : `\nThe policy lets nobody take it unless${requirements}`;
  if (outcome === 'Warn')
    return `${what} now would pass, with a warning:${reasons}${unless}${hasEnded ? byHand : ''}`;
  if (outcome === 'Allow') return `${what} now would pass.${unless}`;
  if (unreadable !== null)
    return `lockwarden lets anybody replace it, but a client that cannot read it may not try.${unless}`;
  return requirements === ''
    ? 'There is nothing to take over: anybody may acquire it.'
    : `There is nothing to take over.${unless}`;
}
