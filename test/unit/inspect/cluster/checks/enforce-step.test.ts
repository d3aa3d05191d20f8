import { describe, expect, it } from 'vitest';
import { describeStep, stepForLabel } from '../../../../../src/inspect/cluster/checks/enforce-step.ts';
import {
  sourceOfAppliedLabel,
  sourceOfLabelBeside,
} from '../../../../../src/inspect/cluster/snapshot/mode-source.ts';
import type { KubeObject } from '../../../../../src/kube-client/objects.ts';
import type { Owner } from '../../../../../src/kube-client/owner.ts';
import { setAdviceTarget } from '../../../../../src/text/print/advice.ts';

const label = 'lockwarden.dev/enforcement';
const removeLabel = `kubectl label namespace own ${label}-`;
const argo: Owner = {
  name: 'Argo CD',
  place: 'the source of its Application guard',
  source: 'the source of Argo CD’s Application guard',
  hasChart: true,
};
const tracked = { 'argocd.argoproj.io/tracking-id': 'guard:/Namespace:own/own' };
const onceApplied = {
  'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify({
    metadata: { labels: { [label]: 'Audit' } },
  }),
};

function labelledByHand(value: string, annotations: Record<string, string> = {}): KubeObject {
  const fieldsV1 = { 'f:metadata': { 'f:labels': { [`f:${label}`]: {} } } };
  const managedFields = [{ manager: 'kubectl-label', fieldsV1 }];
  return { metadata: { labels: { [label]: value }, annotations, managedFields } };
}

describe('a label that was set by hand', () => {
  it.each([{}, tracked, onceApplied])(
    'is said to override a chart that enforces, in a namespace with %j',
    (marks) =>
      expect(stepForLabel(sourceOfLabelBeside(argo, labelledByHand('Audit', marks)), 'Deny', 'own')).toEqual({
        note: `The label ${label} was set by hand, and overrides the enforcing mode in the source of Argo CD’s Application guard. No sync or upgrade will remove it.`,
        edits: [],
        command: removeLabel,
      }),
  );

  it('is not all that holds back a chart that gives the flag', () => {
    const step = stepForLabel(sourceOfLabelBeside(argo, labelledByHand('Warn')), 'Audit', 'own');
    expect(step.note).toBeUndefined();
    expect(describeStep(step)).toMatch(
      /^set auditOnly to false in .* Application guard, and run `kubectl label /,
    );
  });

  it('is also removed from a source whose label it has replaced', () => {
    const marks = { ...tracked, ...onceApplied };
    const step = stepForLabel(sourceOfLabelBeside(argo, labelledByHand('Warn', marks)), 'Deny', 'own');
    expect(step.note).toBeUndefined();
    expect(describeStep(step)).toMatch(
      /^set auditOnly to false in .* Application guard, and run `kubectl label /,
    );
  });

  it('gets no claim about a source whose label it may have replaced', () => {
    const { note } = stepForLabel(sourceOfLabelBeside(argo, labelledByHand('Warn', tracked)), 'Deny', 'own');
    expect(note).toContain('If that is audit-only too');
    expect(note).not.toMatch(/enforcing|No sync/);
  });

  it('is not said to outlast the sync of a Kustomization', () => {
    const flux = {
      name: 'Flux',
      place: 'the source of its Kustomization',
      source: 'the source of Flux’s Kustomization',
      hasChart: false,
    };
    const { note } = stepForLabel(sourceOfLabelBeside(flux, labelledByHand('Audit')), 'Deny', 'own');
    expect(note).toMatch(/set by hand.*Kustomization\.$/);
  });
});

describe('a label that kubectl has applied', () => {
  const selector = { 'f:spec': { 'f:selector': {} } };
  const printed = {
    ...selector,
    'f:metadata': { 'f:annotations': { 'f:lockwarden.dev/default-image': {} } },
  };

  it.each([
    ['lockwarden', printed, { kind: 'cluster' }],
    ['kubectl-client-side-apply', printed, { kind: 'manifests', manifests: 'printed' }],
    ['kubectl', printed, { kind: 'manifests', manifests: 'printed' }],
    ['kubectl-create', selector, { kind: 'manifests', manifests: 'other' }],
  ])('has its source told by a Deployment from %s', (manager, fieldsV1, source) =>
    expect(sourceOfAppliedLabel({ metadata: { managedFields: [{ manager, fieldsV1 }] } })).toEqual(source),
  );

  it('may be in any manifests if the Deployment cannot be read', () =>
    expect(sourceOfAppliedLabel(null)).toEqual({ kind: 'manifests', manifests: 'other' }));

  it('is first deleted from a printed file, which would otherwise end the rejections', () =>
    expect(describeStep(stepForLabel({ kind: 'manifests', manifests: 'printed' }, 'Deny', 'own'))).toBe(
      `delete the line with ${label} from the Namespace in your saved file, and run \`${removeLabel}\``,
    ));

  it('is removed in the user’s context', () => {
    setAdviceTarget({ context: 'prod' });
    const step = describeStep(stepForLabel({ kind: 'manifests', manifests: 'printed' }, 'Deny', 'own'));
    setAdviceTarget({});
    expect(step).toContain(removeLabel.replace('kubectl', 'kubectl --context=prod'));
  });
});
