/** The facts about a release that building, rehearsing and publishing share. */
import { join } from 'node:path';
import { version } from '../../src/version.ts';
import { root } from '../image/bundle.ts';

export const releaseFolder = join(root, 'build/release');

/** Their files in the release, by name. */
export const npmPackages = {
  '@lockwarden/election': `lockwarden-election-${version()}.tgz`,
  lockwarden: `lockwarden-${version()}.tgz`,
};

/** The arguments of npm that publish a file. A release candidate does not become `latest`. */
export function npmArguments(file: string): readonly string[] {
  const channel = version().includes('-') ? 'next' : 'latest';
  return ['publish', join(releaseFolder, file), '--access=public', `--tag=${channel}`];
}

/** The changelog's section about a release. @throws Error if the tag, the version and the changelog do not agree */
export function notesOf(tag: string, packageVersion: string, changelog: string): string {
  if (tag !== `v${packageVersion}`)
    throw new Error(`the tag is \`${tag}\`, but package.json has ${packageVersion}`);
  if (packageVersion.endsWith('-dev')) throw new Error(`${packageVersion} is not a release`);
  const section = changelog.split(/^## /m).find((each) => each.split(/\s/, 1)[0] === packageVersion);
  if (section === undefined) throw new Error(`CHANGELOG.md has no section \`## ${packageVersion}\``);
  return section.slice(section.indexOf('\n')).trim();
}
