/** Finds mistakes in fences, and fences that get in each other's way. Pure: text in, findings out. */
import type { SourceFile } from '../input/manifests.ts';
import { findingsOf, type Finding, type Remark } from '../lint/finding.ts';
import { selects } from '../policy/selector.ts';
import { describeFence, workloadOf, type FenceEntry, type LockFence } from './api.ts';
import { readFences, type FenceFault } from './parse.ts';

/** LIMIT: each fence adds about 0.2 ms to a write that it covers (docs/performance.md), so these add a millisecond. */
const cheapMax = 5;

/** Counts and lints the fences in the files. Files that are not valid YAML are skipped. */
export function lintFences(files: readonly SourceFile[]): { fences: number; findings: readonly Finding[] } {
  const read = files.map(readFences).flatMap((file) => ('fences' in file ? file.fences : []));
  const valid = read.flatMap(({ parsed }) => ('fence' in parsed ? [parsed.fence] : []));
  const faults: Finding[] = [];
  const overlaps: Finding[] = [];
  for (const { manifest, parsed } of read) {
    if ('faults' in parsed) faults.push(...findingsOf(manifest, parsed.faults.map(faultRemark)));
    else overlaps.push(...findingsOf(manifest, overlapRemarks(parsed.fence, valid)));
  }
  return { fences: read.length, findings: [...faults, ...overlaps] };
}

function faultRemark(fault: FenceFault): Remark {
  return { ...fault, rule: 'InvalidFence', suggestion: 'correct it; until then the fence is not enforced' };
}

function* overlapRemarks(fence: LockFence, all: readonly LockFence[]): Generator<Remark> {
  const others = all.filter((other) => other !== fence);
  const overlapping = (counts: (a: FenceEntry, b: FenceEntry) => boolean): readonly LockFence[] =>
    others.filter(({ writes }) =>
      fence.writes.some((a) => writes.some((b) => overlap(a, b) && counts(a, b))),
    );

  const rival = overlapping((a, b) => selectsAllOf(a, b) || selectsAllOf(b, a)).find(
    (other) => candidatesOf(other) === candidatesOf(fence) && other.lock !== fence.lock,
  );
  if (rival !== undefined)
    yield {
      rule: 'RivalFences',
      path: ['spec', 'lock'],
      message: `${describeFence(rival)} protects the same resources by the lock \`${rival.lock}\`: if two pods lead, both are refused`,
      suggestion:
        'protect each resource by one lock, or do not fence pods that share work under several locks',
    };

  // An entry with a label selector slows no other writes.
  const slowing = overlapping((a, b) => (a.objects ?? b.objects) === undefined);
  if (slowing.length >= cheapMax)
    yield {
      rule: 'CostlyFences',
      path: ['spec', 'writes'],
      message: `${slowing.length} other fences cover the same resources, and each slows down every write of them`,
      suggestion: 'narrow them with `namespaces` or `objects`',
    };
}

const candidatesOf = (fence: LockFence): string =>
  `${fence.namespace}/${fence.candidates.serviceAccount}/${workloadOf(fence)}`;

const selectsAllOf = (wide: FenceEntry, narrow: FenceEntry): boolean =>
  selects({ matchLabels: wide.objects }, narrow.objects ?? {});

/** Whether both entries cover some of the same resources, whatever their labels. */
function overlap(a: FenceEntry, b: FenceEntry): boolean {
  const intersect = (some?: readonly string[], others?: readonly string[]): boolean =>
    some === undefined || others === undefined || some.some((each) => others.includes(each));
  return (
    intersect(a.apiGroups ?? [''], b.apiGroups ?? ['']) &&
    ([...a.resources, ...b.resources].includes('*') || intersect(a.resources, b.resources)) &&
    intersect(a.namespaces, b.namespaces)
  );
}
