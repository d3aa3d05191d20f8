/** Writes the objects that administrators may edit. `kubectl apply` would undo their edits. */
import { jsonValueAt, textAt } from '../../general/json.ts';
import { KubeError } from '../../kube-client/errors.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { lastAppliedKey } from '../../core/last-applied.ts';
import { get, sendObjectRequest } from '../../kube-client/requests.ts';
import { describeEdit, mergeEdits, type Edit } from './edits.ts';
import type { Placed } from './places.ts';
import { annotated, parsedAnnotationOf } from './record.ts';
import type { Run } from './waits.ts';
import { retryOnConflict } from '../../kube-client/retry-on-conflict.ts';

/** The kinds that administrators may edit, in the order of writing: new pods may need a new port. */
export const editableKinds = ['NetworkPolicy', 'Deployment'];

/**
 * The annotation that stores the object without edits. Unlike kubectl's annotation, it follows `kubectl rollout undo`, and survives the
 * apply of an edited copy.
 */
export const defaultsKey = 'lockwarden.dev/defaults';
/** LIMIT: during a rollout, the controller writes the Deployment's status a few times in a row. */
const attemptsMax = 8;

/** How to find an installed object's defaults if it has not recorded them. */
export interface Former {
  /** Whether an installer wrote the installation, and not a kustomization. */
  readonly isByInstaller: boolean;
  /** Renders this version's manifests with the installed components. */
  readonly render: () => Promise<readonly KubeObject[]>;
}

type Finish = (object: KubeObject) => KubeObject;

/** Stores a copy of the object in its own annotation, so that a later run can tell edits from defaults. */
export function withDefaults(object: KubeObject): KubeObject {
  return annotated(object, defaultsKey, object);
}

/**
 * Creates or updates an object, keeps the administrator's edits, and says which. Retries after a conflict.
 * @param finish changes the object after the edits were merged
 * @throws KubeError
 */
export async function writeEditable(run: Run, placed: Placed, former: Former, finish: Finish): Promise<void> {
  const isConflict = (error: unknown): boolean => error instanceof KubeError && error.status === 409;
  const lines = await retryOnConflict(() => write(run, placed, former, finish), isConflict, attemptsMax - 1);
  for (const line of lines) run.say(line);
}

/** Merges the administrator's edits of the live object into the new manifest, and writes nothing. @throws KubeError */
export async function withEdits(
  { client }: Run,
  { object, place }: Placed,
  former: Former,
): Promise<{ readonly body: KubeObject; readonly edits: readonly Edit[]; readonly live: KubeObject | null }> {
  // Set kubectl's last-applied annotation too, so that a later `kubectl apply` removes what it no longer names, including the defaults.
  const applied = withDefaults(object);
  const wanted = annotated(applied, lastAppliedKey, applied);
  const live = await get(client, place);
  const { merged, edits } =
    live === null
      ? { merged: wanted, edits: [] }
      : mergeEdits({ former: await defaultsOf(live, former), live, wanted });
  return { body: merged as KubeObject, edits, live };
}

async function write(run: Run, placed: Placed, former: Former, finish: Finish): Promise<readonly string[]> {
  const { body, edits, live } = await withEdits(run, placed, former);
  const { warnings } = await sendObjectRequest(run.client, placed.place, {
    method: live === null ? 'POST' : 'PUT',
    body: finish(body),
  });
  return [
    ...edits.map((edit) => `Keeping your edit of the ${body.kind ?? ''}: ${describeEdit(edit)}`),
    ...warnings.map((each) => `Warning: ${each}`),
  ];
}

/** What the object was before anybody edited it. */
async function defaultsOf(live: KubeObject, { isByInstaller, render }: Former): Promise<unknown> {
  const recorded = parsedAnnotationOf(live, defaultsKey);
  if (jsonValueAt(recorded, 'spec') !== undefined) return recorded;
  const applied = parsedAnnotationOf(live, lastAppliedKey);
  // An administrator may have applied an edited copy, or a whole NetworkPolicy of their own.
  const mayHaveEdits =
    textAt(applied, 'metadata', 'uid') !== '' || (isByInstaller && live.kind === 'NetworkPolicy');
  return applied === undefined || mayHaveEdits
    ? (await render()).find(({ kind }) => kind === live.kind)
    : applied;
}
