/** The exceptions of the scanners stay explained, and hide nothing from users. The workflow `scan` runs the scanners themselves. */
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { files, read } from './tree.ts';

interface Exception {
  readonly id: string;
  readonly paths?: readonly string[];
  readonly statement?: string;
}

const trivy = (parse(read('.trivyignore.yaml')) as { misconfigurations: Exception[] }).misconfigurations;
const checkov = (parse(read('.checkov.yaml')) as { 'skip-check': string[] })['skip-check'];

it('each exception has a reason', () => {
  expect(trivy.filter(({ statement = '' }) => statement === '')).toEqual([]);
  expect(read('.checkov.yaml').match(/(?<=# .+\n {2}- )CKV\w+/g)).toEqual(checkov);
});

it('Trivy’s exceptions are for files that exist', () =>
  expect(() => trivy.flatMap(({ paths = [] }) => paths).map(files)).not.toThrow());

it('the security reference lists the exceptions that users will see', () => {
  const isOfPatches = ({ paths }: Exception): boolean => paths?.every((path) => path.includes('*')) === true;
  const ids = [...trivy.filter((each) => !isOfPatches(each)).map(({ id }) => id), ...checkov];
  const listed = read('docs/reference/security.md').match(/\b(?:KSV-|DS-|CKV_)\w+/g);
  expect(listed).toEqual(expect.arrayContaining(ids));
});

it('nothing that users scan has an exception in it', () => {
  const paths = [...files('{manifests,charts,policies,certs}/**/*.{yaml,tpl}'), 'Dockerfile'];
  expect(paths.filter((path) => /checkov(?:\.io\/|:)skip|trivy:ignore/.test(read(path)))).toEqual([]);
});
