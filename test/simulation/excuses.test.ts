/** Each excuse of the checks points to a section of the manual. */
import { expect, test } from 'vitest';
import { files, read } from '../project/style/tree.ts';
import { exceptions } from './excuses.ts';

/** The text from the heading with this anchor to the next heading. Empty if there is none. */
function sectionAt(link: string): string {
  const [page, anchor] = link.split('#');
  const anchorOf = (section: string): string =>
    (section.split('\n')[0] ?? '')
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-');
  const sections = read(`docs/${page}`).split(/^#+ /m);
  return sections.find((section) => anchorOf(section) === anchor) ?? '';
}

const listed = Object.entries(exceptions).map(([excuse, link]) => ({ excuse, link }));

test('the manual has the section of each excuse', () => {
  expect(listed.filter(({ link }) => sectionAt(link) === '')).toEqual([]);
});

test('docs/limits.md has each of them, links to its section, or sums it up', () => {
  const page = read('docs/limits.md');
  // A guide does not link to the developers' pages, so a section there names the part of the guide that sums it up.
  const isSummedUp = (link: string): boolean =>
    link.startsWith('development/') && sectionAt(link).includes('](../limits.md#');
  const isReached = (link: string): boolean =>
    link.startsWith('limits.md#') || page.includes(`](${link})`) || isSummedUp(link);
  expect(listed.filter(({ link }) => !isReached(link))).toEqual([]);
});

test('each excuse is used by a check', () => {
  const checks = [...files('test/simulation/checks/*.ts'), 'test/simulation/incidents.ts'].map(read).join('');
  expect(listed.filter(({ excuse }) => !checks.includes(`'${excuse}'`))).toEqual([]);
});
