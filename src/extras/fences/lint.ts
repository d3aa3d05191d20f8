/** Lints the fences in manifest files for mistakes, conflicts with each other, and slowing down the same writes. Pure. */
import { blankField } from '../../features/lint/fields.ts';
import { lintInvalidExport } from '../../features/lint/invalid-export.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { checkedFenceKind } from './slips.ts';
import { valueAtFieldPath, type Manifest } from '../../text/input/manifests.ts';
import type { FieldFault } from '../../text/input/yaml.ts';
import {
  duplicateRemark,
  locateRemarks,
  type LintFinding,
  type LintRemark,
} from '../../features/lint/finding.ts';
import { jsonValueAt, textAt } from '../../general/json.ts';
import { formatFieldPath } from '../../policy/policy.ts';
import { lintApiGroups } from './api-groups.ts';
import { fenceWorkloadOf, type LockFence } from './api.ts';
import { findFenceGaps } from './gaps.ts';
import { bindingsPerWriteMax, FenceQuota, quotaExemptionLabel } from './limits.ts';
import { fencesConflict, fencesOverlap } from './overlaps.ts';
import { fencesAmong, type FenceInFile } from './parse.ts';
import { builtInResources } from './resources.ts';
import { describeFence } from '../../webhook/registration/fence-names.ts';

interface FenceLintResult {
  readonly fences: number;
  readonly findings: readonly LintFinding[];
}

export function lintFenceManifests(manifests: readonly Manifest[]): FenceLintResult {
  const read = fencesAmong(manifests);
  const valid = read.flatMap(({ parsed }) => ('fence' in parsed ? [parsed.fence] : []));
  const faults: LintFinding[] = [];
  const conflicts: LintFinding[] = [];
  const quotas = new Map(valid.map(({ namespace }) => [namespace, new FenceQuota(builtInResources)]));
  const hostNameFields = hostNameFieldsByWorkload(manifests);
  for (const { manifest, parsed } of read) {
    if ('faults' in parsed) {
      const remarks = parsed.faults.map((fault) => faultRemark(fault, manifest));
      faults.push(...locateRemarks(manifest, remarks));
      continue;
    }
    const { fence } = parsed;
    const ownRemarks = [...lintSingleFence(fence), ...hostNameRemarks(fence, hostNameFields)];
    faults.push(...locateRemarks(manifest, ownRemarks));
    faults.push(...locateRemarks(manifest, lintInvalidExport(manifest.value)));
    const overlapping = [...overlapRemarks(fence, valid)];
    const limit = quotas.get(fence.namespace)?.add(fence) ?? null;
    // `CostlyFences` and an exceeded quota share cause and remedy, so only one is reported.
    const isCostly = overlapping.some(({ rule }) => rule === 'CostlyFences');
    const limits = limit === null || isCostly ? [] : [limitRemark(fence, limit)];
    conflicts.push(...locateRemarks(manifest, [...overlapping, ...limits]));
  }
  return { fences: read.length, findings: [...faults, ...lintDuplicateFences(read), ...conflicts] };
}

/** Reports each fence that has the name and the namespace of an earlier one. */
export function lintDuplicateFences(fences: readonly FenceInFile[]): readonly LintFinding[] {
  const seen = new Map<string, Manifest>();
  return fences.flatMap(({ manifest, parsed }) => {
    if ('faults' in parsed) return [];
    const name = describeFence(parsed.fence);
    const earlier = seen.get(name);
    seen.set(name, manifest);
    return earlier === undefined ? [] : locateRemarks(manifest, [duplicateRemark(name, earlier)]);
  });
}

/** Remarks on those gaps of a fence that can be found without a cluster. */
function* fenceGapRemarks(fence: LockFence): Generator<LintRemark> {
  const gaps = findFenceGaps(fence, { served: builtInResources, holder: null });
  for (const { kind, path, why, suggestion } of gaps)
    yield { rule: kind === 'UnknownResource' ? kind : 'FenceGap', path, message: why, suggestion };
  for (const [index, { apiGroups = [''], resources }] of fence.writes.entries()) {
    if (apiGroups.every((group) => builtInResources.has(group))) continue;
    for (const name of resources.filter((each) => !/[s*]$/.test(each)))
      yield {
        rule: 'FenceGap',
        path: ['spec', 'writes', index, 'resources', resources.indexOf(name)],
        message: `\`${name}\` does not look like a plural name, and a fence has no effect on a resource that does not exist`,
        suggestion: `compare it with ${inlineStep`kubectl api-resources`}`,
      };
  }
}

/** Lints one valid fence, for `lockwarden lint` and the warnings of `kubectl apply`. */
export function lintSingleFence(fence: LockFence): readonly LintRemark[] {
  return [...lintApiGroups(fence), ...fenceGapRemarks(fence), ...emptySelectorRemarks(fence)];
}

function* emptySelectorRemarks({ writes }: LockFence): Generator<LintRemark> {
  for (const [index, { objects }] of writes.entries()) {
    if (objects === undefined || Object.keys(objects).length > 0) continue;
    yield {
      rule: 'EmptyMatch',
      path: ['spec', 'writes', index, 'objects'],
      message: '`objects` is empty, so the fence covers these resources whatever their labels',
      suggestion: 'give the labels that you mean, or remove `objects` if you mean all',
    };
  }
}

/** The fields of a pod's spec that give it another host name than its own name, and what that host name then is. */
const hostNameByField = {
  hostNetwork: 'the node’s',
  hostnameOverride: 'the same in all its pods',
  hostname: 'the same in all its pods',
} as const;

type HostNameField = keyof typeof hostNameByField;

/** The field that sets the host name of each workload that has one, by `NAMESPACE/NAME`. The namespace is empty if the file gives none. */
function hostNameFieldsByWorkload(manifests: readonly Manifest[]): ReadonlyMap<string, HostNameField> {
  const fields = new Map<string, HostNameField>();
  for (const { value } of manifests) {
    const field = hostNameFieldOf(value);
    const workload = `${textAt(value, 'metadata', 'namespace')}/${textAt(value, 'metadata', 'name')}`;
    if (field !== null) fields.set(workload, field);
  }
  return fields;
}

function hostNameFieldOf(workload: Manifest['value']): HostNameField | null {
  const spec = jsonValueAt(workload, 'spec', 'template', 'spec');
  if (jsonValueAt(spec, 'hostNetwork') === true) return 'hostNetwork';
  if (textAt(spec, 'hostnameOverride') !== '') return 'hostnameOverride';
  // A StatefulSet replaces `hostname` with the name of each pod.
  const keepsHostname = textAt(workload, 'kind') !== 'StatefulSet';
  return keepsHostname && textAt(spec, 'hostname') !== '' ? 'hostname' : null;
}

function* hostNameRemarks(
  fence: LockFence,
  fields: ReadonlyMap<string, HostNameField>,
): Generator<LintRemark> {
  const workload = fenceWorkloadOf(fence);
  const field = fields.get(`${fence.namespace}/${workload}`) ?? fields.get(`/${workload}`);
  if (field === undefined) return;
  yield {
    rule: 'FenceGap',
    path: ['spec', 'candidates'],
    message: `\`${workload}\` has \`${field}\`, so its host name is ${hostNameByField[field]}: if that is its identity, the fence cannot tell which pod leads`,
    suggestion: 'let the candidates use their pod’s name as their identity',
  };
}

function limitRemark({ namespace }: LockFence, limit: string): LintRemark {
  return {
    rule: 'OverLimit',
    path: ['spec', 'writes'],
    message: `as a LockFence in a cluster it would have no effect: ${limit}`,
    suggestion: `narrow or merge them, or put the label \`${quotaExemptionLabel(namespace)}=unlimited\` on lockwarden’s namespace`,
  };
}

function faultRemark({ path, message }: FieldFault, { value }: Manifest): LintRemark {
  if (valueAtFieldPath(value, path) === null) return blankField(path, checkedFenceKind);
  return {
    rule: 'InvalidFence',
    path,
    message: `\`${formatFieldPath(path)}\`: ${message}`,
    suggestion: 'correct it before you apply the fence',
  };
}

function* overlapRemarks(fence: LockFence, all: readonly LockFence[]): Generator<LintRemark> {
  const others = all.filter((other) => other !== fence);
  const rival = others.find((other) => fencesConflict(fence, other));
  if (rival !== undefined)
    yield {
      rule: 'RivalFences',
      path: ['spec', 'lock'],
      message: `${describeFence(rival)} protects the same resources by the lock \`${rival.lock}\`: if two pods lead, both are rejected`,
      suggestion:
        'protect each resource by one lock, or do not fence pods that share work under several locks',
    };

  // An overlap does not count if either fence has a label selector there, because the API server skips its binding for objects without the
  // labels.
  const slowing = others.filter((other) =>
    fencesOverlap(fence, other, (a, b) => (a.objects ?? b.objects) === undefined),
  );
  if (slowing.length >= bindingsPerWriteMax)
    yield {
      rule: 'CostlyFences',
      path: ['spec', 'writes'],
      message: `${slowing.length} other fences cover the same resources, and each slows down every write of them`,
      suggestion: 'narrow them with `namespaces` or `objects`',
    };
}
