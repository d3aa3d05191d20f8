/** What extras add to the commands. */
import type { LintFinding } from '../../features/lint/finding.ts';
import { Seam } from '../../runtime/seam.ts';
import type { Manifest } from '../../text/input/manifests.ts';
import type { CliCommand } from './command.ts';

/** Each adds commands to the program, or flags to the commands that it has so far. */
export const commandAdders: ((program: CliCommand) => void)[] = [];

/** Checks the LockFences among the manifests of `lint`, and of the other commands that read policy files. */
export interface FenceLinter {
  readonly lintFenceManifests: (manifests: readonly Manifest[]) => {
    readonly fences: number;
    readonly findings: readonly LintFinding[];
  };
}

export const fenceLinters = new Seam<FenceLinter>();
