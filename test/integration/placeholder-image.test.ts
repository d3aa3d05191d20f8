/** The image of a checkout's manifests, as kustomize passes it on and as `status` explains it. */
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { imageIn } from '../../src/commands/install/source.ts';
import { rendered, root } from '../../tools/render.ts';
import { obstacleOfPod } from '../../src/inspect/cluster/checks/pod-obstacles.ts';

/** LIMIT: kustomize is built once, which takes two minutes on a busy machine. */
const buildTimeoutMs = 600_000;
/** The grammar of an image that a kubelet would ask a registry for. */
const pullable = /^[\w.:/-]+(?:@sha256:[\da-f]{64})?$/;
const name = 'ghcr.io/lockwarden/lockwarden';
const newName = 'registry.example/team/lockwarden';

async function imageWith(images: readonly unknown[]): Promise<string> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'lockwarden-image-')));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const resources = [relative(folder, join(root, 'manifests/base'))];
  writeFileSync(join(folder, 'kustomization.yaml'), JSON.stringify({ resources, images }));
  return imageIn(await rendered(folder)).image;
}

/** The obstacle of a new pod that has a sidecar first, and no status yet. */
function obstacleWith(image: string): unknown {
  const containers = [
    { name: 'proxy', image: 'proxy:1' },
    { name: 'lockwarden', image },
  ];
  return obstacleOfPod({ metadata: { name: 'new' }, spec: { containers } }, []);
}

const errorWith = (words: string): unknown => ({
  pod: 'new',
  isError: true,
  reason: expect.stringContaining(words) as unknown,
});

describe('the image of the manifests', { timeout: buildTimeoutMs }, () => {
  it('cannot be pulled, and names the remedy for the pod’s Event', async () => {
    const image = await imageWith([]);
    expect(image).not.toMatch(pullable);
    expect(image).toContain('run-lockwarden-install');
    expect(obstacleWith(image)).toEqual(errorWith('Run `lockwarden install`'));
  });

  it('is replaced as the manual shows', async () => {
    const manual = readFileSync(join(root, 'docs/reference/installation.md'), 'utf8');
    const shown = parse(/(?<=^images:\n).*/m.exec(manual)?.[0] ?? '') as unknown[];
    expect(shown).toMatchObject([{ name }]);
    const image = await imageWith(shown);
    expect(image).toBe(`${newName}:TAG`);
    expect(image).toMatch(pullable);
    expect(obstacleWith(image)).toBeNull();
  });

  it('is replaced by a name and a digest', async () => {
    const digest = `sha256:${'a'.repeat(64)}`;
    expect(await imageWith([{ name, newName, digest }])).toBe(`${newName}@${digest}`);
  });

  it('asks for the tag, if only the name is replaced', async () =>
    expect(obstacleWith(await imageWith([{ name, newName }]))).toEqual(errorWith('Add `newTag`')));
});
