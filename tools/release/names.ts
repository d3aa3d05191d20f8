/** Puts the names of a release's home into files of the checkout, which have only placeholders. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { placeholderDigest, placeholderRepository } from '../../src/inspect/cluster/checks/no-image.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { chartOf, fileUrl, type Home } from '../home.ts';
import { downloadStep, manifestHeader, packageReadme, packageSpec } from './instructions.ts';
import { libraryPackage } from './release.ts';

/** Names the image and the runbooks in the manifests, or in the chart. `install.yaml` also gets the steps that install it. */
export function nameManifests(folder: string, home: Home): void {
  const image = `${home.prefix}/lockwarden`;
  replaceIn(folder, /\.(?:yaml|tpl)$/, (text) =>
    text
      .replace(/^\{\{- \/\* The image is a placeholder\b.*?^\{\{- end -\}\}\n/ms, '')
      .replace(/^# Installs lockwarden cluster-wide; .*/, manifestHeader(home))
      .replaceAll(/^ *# The image is a placeholder\b.*\n/gm, '')
      .replaceAll(placeholderDigest, '')
      .replaceAll(placeholderRepository, image)
      .replace(/(?<=^image:\n {2}repository: )''/m, image)
      .replaceAll('https://repository.invalid/', fileUrl(home, '')),
  );
}

/** Makes the pages in `folder`, which is `path` in the repository, true for somebody who has the release and no checkout. */
export function namePages(folder: string, path: string, home: Home): void {
  replaceIn(folder, /\.md$/, (text, page) =>
    releaseText(text, home)
      .replaceAll(/(?<=^helm .* )charts\/lockwarden(?= )/gm, `${chartOf(home)} --version ${ownVersion()}`)
      .replaceAll(/(?<=\]\()(?!#|\w+:)[^\s)]+/g, (link) => fileUrl(home, join(path, dirname(page), link))),
  );
  replaceIn(folder, /NOTES\.txt$/, (text) =>
    text.replaceAll(/\bdocs\/(?=[\w/-]+\.md)/g, fileUrl(home, 'docs/')),
  );
}

/**
 * Chooses the release's text where a page has two. The checkout's follows the line `<!-- checkout -->`. The release's follows the line
 * `<!-- release`, and ends with the line `-->`, so that a checkout does not show it. It may have the variables below.
 */
function releaseText(page: string, home: Home): string {
  const library = libraryPackage(home);
  return page.replaceAll(/^<!-- checkout -->\n+[^]*?^<!-- release\n([^]*?)^-->\n/gm, (_, text: string) =>
    text
      .replaceAll('$PREFIX', home.prefix)
      .replaceAll('$VERSION', ownVersion())
      .replaceAll('$LIBRARY', packageSpec(home, library))
      .replaceAll(' $DOWNLOAD', downloadStep(home, library)),
  );
}

/** Turns an unpacked package into one that can be published under `name`. */
export function namePackage(folder: string, name: string, home: Home): void {
  const file = join(folder, 'package.json');
  const own = JSON.parse(readFileSync(file, 'utf8')) as { name: string; scripts: { postinstall?: string } };
  const isLibrary = own.name !== 'lockwarden';
  const directory = isLibrary ? 'packages/election' : undefined;
  const links = {
    homepage: `${home.url}#readme`,
    bugs: `${home.url}/issues`,
    // npm compares this with the repository in the provenance.
    repository: { type: 'git', url: `git+${home.url}.git`, directory },
  };
  // Most scripts need a checkout. `postinstall` keeps npm from updating the command by its name, which is safe only if it is on npm.
  const scripts = home.isOnNpm || isLibrary ? undefined : { postinstall: own.scripts.postinstall };
  const published = { ...own, name, private: undefined, scripts, ...links };
  writeFileSync(file, `${JSON.stringify(published, null, 2)}\n`);
  if (isLibrary) replaceIn(folder, /\.(?:md|mjs)$/, (text) => text.replaceAll(own.name, name));
  namePages(folder, directory ?? '', home);
  if (!isLibrary) writeFileSync(join(folder, 'README.md'), packageReadme(home));
}

function replaceIn(folder: string, names: RegExp, replace: (text: string, path: string) => string): void {
  for (const path of readdirSync(folder, { recursive: true, encoding: 'utf8' }))
    if (names.test(path))
      writeFileSync(join(folder, path), replace(readFileSync(join(folder, path), 'utf8'), path));
}
