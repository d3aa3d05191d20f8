/** A checkout leads to no name that somebody else may own, and a release names its own home. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { imageIn } from '../../../src/commands/install/source.ts';
import { ownVersion } from '../../../src/runtime/version.ts';
import { findHome } from '../../../tools/home.ts';
import { instructions } from '../../../tools/release/instructions.ts';
import { nameManifests, namePackage, namePages } from '../../../tools/release/names.ts';
import { npmPackages } from '../../../tools/release/release.ts';
import { files, read, root } from '../style/tree.ts';

const home = findHome({ GITHUB_REPOSITORY: 'Jane/fork' })!;

describe('the home of a release', () => {
  it('is the repository of the workflow, in small letters for registries', () => {
    expect(home).toMatchObject({ url: 'https://github.com/Jane/fork', prefix: 'ghcr.io/jane' });
    expect(npmPackages(home).map(({ name }) => name)).toEqual([
      '@jane/lockwarden-election',
      '@jane/lockwarden',
    ]);
  });

  it('may have another owner, and is unknown in a checkout', () => {
    const other = findHome({ GITHUB_REPOSITORY: 'Jane/fork', RELEASE_OWNER: 'team' });
    expect(other).toEqual({ ...home, prefix: 'ghcr.io/team', scope: '@team' });
    expect(findHome({ GITHUB_REPOSITORY: 'Jane/fork', RELEASE_OWNER: '' })).toEqual(home);
    expect(findHome({})).toBeNull();
  });

  it.each([
    [undefined, true],
    ['', true],
    ['true', true],
    ['false', false],
  ])('with RELEASE_NPM=%s is on npm: %s', (value, isOnNpm) =>
    expect(findHome({ GITHUB_REPOSITORY: 'Jane/fork', RELEASE_NPM: value })).toEqual({ ...home, isOnNpm }),
  );

  it('must be well formed', () => {
    expect(() => findHome({ GITHUB_REPOSITORY: 'a/b', RELEASE_NPM: 'no' })).toThrow('write true or false');
    expect(() => findHome({ GITHUB_REPOSITORY: 'jane' })).toThrow('write OWNER/NAME');
    expect(() => findHome({ GITHUB_REPOSITORY: 'a/b', RELEASE_OWNER: '@team' })).toThrow('cannot own');
  });
});

describe('a checkout', () => {
  const paths = [
    ...files('*.{md,json}'),
    ...files('{src,docs,manifests,charts,policies,certs}/**/*.{ts,md,yaml,json,txt,tpl}'),
    ...files('packages/*/*.{md,json,mjs}'),
  ];

  it.each([
    [
      'installs a package of ours by its name',
      /\b(?:npx|npm (?:install|i|exec))(?: -[\w-]+)* @?lockwarden\b/,
    ],
    ['links to the domain or the GitHub name', /\/\/(?:\w+\.)?lockwarden\.dev\b|github\.com\/lockwarden\b/],
    ['applies the placeholder image', /apply -[fk] \S*manifests\/(?:install\.yaml|base|overlays)/],
  ])('has no text that %s', (_, pattern) => {
    expect(paths).toEqual(
      expect.arrayContaining(['README.md', 'manifests/install.yaml', 'src/runtime/version.ts']),
    );
    expect(paths.filter((path) => pattern.test(read(path)))).toEqual([]);
  });

  it.each(['package.json', 'packages/election/package.json'])('cannot publish %s by mistake', (path) =>
    expect(JSON.parse(read(path))).toMatchObject({ private: true }),
  );
});

describe('a release', () => {
  function copyOf(...paths: readonly string[]): (path: string) => string {
    const folder = mkdtempSync(join(tmpdir(), 'lockwarden-names-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    for (const path of paths) cpSync(join(root, path), join(folder, path), { recursive: true });
    return (path) => join(folder, path);
  }

  it('has no placeholder left in its manifests and its chart', () => {
    const at = copyOf('manifests', 'charts');
    nameManifests(at(''), home);
    const textAt = (path: string): string => readFileSync(at(path), 'utf8');
    const all = readdirSync(at(''), { recursive: true, encoding: 'utf8' }).filter((path) =>
      /\.(?:yaml|json|tpl)$/.test(path),
    );
    expect(
      all.filter((path) => /ghcr\.io\/lockwarden|\.invalid\/|is a placeholder|NO-IMAGE/.test(textAt(path))),
    ).toEqual([]);
    expect(textAt('manifests/install.yaml')).toContain(`image: ghcr.io/jane/lockwarden:${ownVersion()}\n`);
    expect(textAt('manifests/monitoring/rules.yaml')).toContain(
      `/Jane/fork/blob/v${ownVersion()}/docs/reference/alerts.md#`,
    );
    expect(parse(textAt('charts/lockwarden/values.yaml'))).toMatchObject({
      image: { repository: 'ghcr.io/jane/lockwarden' },
    });
  });

  it('says in install.yaml how to install it, and that it enforces', () => {
    const at = copyOf('manifests');
    nameManifests(at(''), home);
    const [header = ''] = readFileSync(at('manifests/install.yaml'), 'utf8').split(/^(?!#)/m, 1);
    expect(header.match(/(?<=^# +)kubectl .*/gm)).toEqual(instructions(home).match(/^kubectl .*/gm));
    expect(header).toContain('enforces at once');
    expect(header).not.toContain('npm run');
  });

  it('has pages that need no checkout', () => {
    const at = copyOf('manifests', 'charts');
    namePages(at(''), '', home);
    const textAt = (path: string): string => readFileSync(at(path), 'utf8');
    for (const page of ['manifests/README.md', 'charts/lockwarden/README.md'])
      expect(textAt(page)).not.toMatch(
        /published yet|placeholder|npm (?:ci|run)|<!--|-->|\$[A-Z]|\]\((?!#|https:)/,
      );
    const chart = textAt('charts/lockwarden/README.md');
    const source = `/Jane/fork/blob/v${ownVersion()}`;
    const charts = [...chart.matchAll(/^helm (?:install|upgrade) lockwarden (.+?) -n /gm)].map(
      ([, each]) => each,
    );
    expect(charts).toEqual(Array(3).fill(`oci://ghcr.io/jane/charts/lockwarden --version ${ownVersion()}`));
    expect(chart).toContain(`(https://github.com${source}/docs/helm.md#upgrade)`);
    expect(textAt('charts/lockwarden/templates/NOTES.txt')).toContain(`${source}/docs/emergency.md`);
  });

  it.each([
    ['lockwarden', '', true, [`--global @jane/lockwarden@${ownVersion()}`]],
    [
      'lockwarden',
      '',
      false,
      [
        `./jane-lockwarden-${ownVersion()}.tgz`,
        '--global ~/.local/share/lockwarden/node_modules/@jane/lockwarden',
      ],
    ],
    ['lockwarden-election', 'packages/election', true, [`@jane/lockwarden-election@${ownVersion()}`]],
    ['lockwarden-election', 'packages/election', false, [`./jane-lockwarden-election-${ownVersion()}.tgz`]],
  ])('says in the README of %s (%s) how to install it, if on npm is %s', (name, path, isOnNpm, specs) => {
    const at = copyOf(join(path, 'package.json'), join(path, 'README.md'));
    namePackage(at(path), `@jane/${name}`, { ...home, isOnNpm });
    const readme = readFileSync(at(join(path, 'README.md')), 'utf8');
    expect(readme.match(/(?<=^npm install )(?:--global )?\S+/gm)).toEqual(specs);
    expect(readme).not.toMatch(/published|checkout|\$[A-Z]/);
    const { scripts } = JSON.parse(readFileSync(at(join(path, 'package.json')), 'utf8')) as {
      scripts?: object;
    };
    const becomesLink = name === 'lockwarden' && !isOnNpm;
    expect(scripts).toEqual(becomesLink ? { postinstall: 'node bin/become-link.js' } : undefined);
    expect(readme.includes(`/releases/download/v${ownVersion()}/jane-${name}-`)).toBe(!isOnNpm);
  });

  it('gives the commands of the manual, with its own names', () => {
    const values: Record<string, string> = {
      VERSION: ownVersion(),
      PACKAGE: `@jane/lockwarden@${ownVersion()}`,
      CHART: 'oci://ghcr.io/jane/charts/lockwarden',
      FILES: `https://github.com/Jane/fork/releases/download/v${ownVersion()}`,
    };
    const manual = read('docs/reference/installation.md').replaceAll(
      /"\$([A-Z]+)([^"]*)"/g,
      (_, name: string, rest: string) => `${values[name] ?? name}${rest}`,
    );
    const commands = instructions(home).match(/^(?:npm|lockwarden|helm|kubectl) .*/gm) ?? [];
    expect(commands).toHaveLength(6);
    expect(commands.filter((command) => !manual.includes(`\n${command}\n`))).toEqual([]);
  });

  it('changes nothing if its steps for kubectl meet a namespace that exists', () => {
    const [steps] = /^kubectl create[^`]+/m.exec(instructions(home)) ?? [];
    const verbsIf = (failing: string): string =>
      spawnSync('sh', ['-c', `kubectl() { echo $1; [ $1 != ${failing} ]; }\n${steps}`]).stdout.toString();
    expect([verbsIf('none'), verbsIf('create')]).toEqual(['create\nlabel\napply\n', 'create\n']);
  });

  it('makes `lockwarden install` use its image, unlike a checkout', () => {
    const at = copyOf('manifests');
    const image = () => imageIn(readFileSync(at('manifests/install.yaml'), 'utf8'));
    expect(image().isPublished).toBe(false);
    nameManifests(at(''), home);
    expect(image()).toEqual({ image: `ghcr.io/jane/lockwarden:${ownVersion()}`, isPublished: true });
  });

  it('has packages that name the repository, as provenance requires, and import themselves', () => {
    const at = copyOf('packages/election/package.json', 'packages/election/example.mjs');
    namePackage(at('packages/election'), '@jane/lockwarden-election', home);
    const manifest: unknown = JSON.parse(readFileSync(at('packages/election/package.json'), 'utf8'));
    expect(manifest).toMatchObject({
      name: '@jane/lockwarden-election',
      repository: { url: 'git+https://github.com/Jane/fork.git' },
    });
    expect(manifest).not.toHaveProperty('private');
    expect(readFileSync(at('packages/election/example.mjs'), 'utf8')).toContain(
      "from '@jane/lockwarden-election'",
    );
  });
});
