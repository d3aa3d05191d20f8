/**
 * Finds the opt-outs: the labels and annotations in manifests/base/deployment.yaml that keep service meshes and monitoring agents from
 * injecting themselves into lockwarden's pods. Pure.
 */
import { objectAt } from '../../general/json.ts';

const optOutKey = /inject|dataplane-mode|datadoghq|autotrace/;

function podMetadataOf(deployment: unknown): Readonly<Record<string, unknown>> {
  const metadata = objectAt(deployment, 'spec', 'template', 'metadata');
  return { ...objectAt(metadata, 'labels'), ...objectAt(metadata, 'annotations') };
}

function optOutsOf(deployment: unknown): readonly string[] {
  return Object.keys(podMetadataOf(deployment)).filter((key) => optOutKey.test(key));
}

/**
 * The opt-out labels and annotations whose edits are kept. Leaves out those that EKS's CloudWatch add-on has set unasked, before the
 * manifests had them.
 * SOURCE: https://github.com/aws/amazon-cloudwatch-agent-operator/tree/main/pkg/instrumentation/auto (it marks the keys that it adds)
 */
export function editableOptOuts(former: unknown, live: unknown, wanted: unknown): readonly string[] {
  const isByAddOn = (key: string): boolean =>
    !(key in podMetadataOf(former)) &&
    `cloudwatch.aws.amazon.com/auto-annotate-${key.split('/inject-')[1] ?? ''}` in podMetadataOf(live);
  return optOutsOf(wanted).filter((key) => !isByAddOn(key));
}
