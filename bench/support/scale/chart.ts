/** Draws `docs/performance-scale.svg` from the results of bench/scale.ts. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { root } from '../../../test/project/style/tree.ts';
import { drawCurves, type Curve, type Panel } from './curve.ts';
import type { Row } from './steps.ts';

export interface Series {
  readonly locks: readonly Row[];
  readonly policies: readonly Row[];
}

const path = 'docs/performance-scale.svg';

/** Returns the path of the chart. */
export async function drawChart({ locks, policies }: Series): Promise<string> {
  const watched = policies[0]?.watched.toLocaleString('en') ?? '';
  // A logarithmic axis cannot show zero.
  const some = policies.filter((row) => row.policies > 0);
  const panels = [
    ...panelsOf(locks, 'locks that are watched', (row) => row.watched),
    ...panelsOf(some, `policies, with ${watched} locks`, (row) => row.policies),
  ];
  const subtitle =
    'one replica of lockwarden on two cores that it shares with kube-apiserver and etcd; both axes are logarithmic';
  await writeFile(join(root, path), drawCurves('Growth of what lockwarden needs', subtitle, panels));
  return path;
}

function panelsOf(rows: readonly Row[], xLabel: string, xOf: (row: Row) => number): readonly Panel[] {
  if (rows.length === 0) return [];
  const curve = (label: string, colour: number, yOf: (row: Row) => number, isDashed = false): Curve => ({
    label,
    colour,
    isDashed,
    points: rows.map((row) => [xOf(row), yOf(row)]),
  });
  return [
    {
      title: 'Memory, MiB',
      xLabel,
      curves: [
        curve('resident', 0, (row) => row.idle.residentMiB),
        curve('heap, garbage collected', 1, (row) => row.heapMiB),
      ],
    },
    {
      title: 'Time, ms',
      xLabel,
      curves: [
        curve('start until ready', 0, (row) => row.readyMs),
        curve('takeover', 1, (row) => row.takeovers.guarded.medianMs),
        curve('takeover, lockwarden not asked', 2, (row) => row.takeovers.unasked.medianMs, true),
      ],
    },
  ];
}
