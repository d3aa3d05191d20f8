/** The checks excuse only what the manual tells its readers. */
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

const listed = Object.entries(exceptions).map(([excuse, [link, words]]) => ({ excuse, link, words }));

test('the manual has each excuse as an exception', () => {
  expect(listed.filter(({ link, words }) => !sectionAt(link).includes(words))).toEqual([]);
});

test('docs/limits.md names each of them, or links to its section', () => {
  const page = read('docs/limits.md');
  const isReached = (link: string): boolean => link.startsWith('limits.md#') || page.includes(`](${link})`);
  expect(listed.filter(({ link }) => !isReached(link))).toEqual([]);
});

test('each excuse is used by a check', () => {
  const checks = [...files('test/simulation/checks/*.ts'), 'test/simulation/incidents.ts'].map(read).join('');
  expect(listed.filter(({ excuse }) => !checks.includes(`'${excuse}'`))).toEqual([]);
});
