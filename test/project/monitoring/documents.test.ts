/** docs/reference/metrics.md has exactly lockwarden’s own metrics, and docs/reference/logs.md has real log messages. */
import { describe, expect, it } from 'vitest';
import { replicaTaskNames } from '../../../src/webhook/replica/tasks.ts';
import { files, read } from '../style/tree.ts';
import { exported } from './exported.ts';

const metrics = await exported();
/** The others come from the Prometheus client, which documents them. */
const own = metrics.filter(({ name }) => !/^(process|nodejs)_/u.test(name));
const rows = read('docs/reference/metrics.md')
  .split('\n')
  .map((line) => line.split('|').map((cell) => cell.trim()))
  .filter(([, name, type]) => /^`\w+`$/u.test(name ?? '') && /^(counter|gauge|histogram)$/u.test(type ?? ''));
const unquoted = (text = ''): string[] => [...text.matchAll(/`(\w+)`/gu)].map(([, word]) => word ?? '');

describe('docs/reference/metrics.md', () => {
  it('has each of lockwarden’s own metrics with its type and labels, once, and no other', () => {
    const documented = rows.map(
      ([, name, type, labels]) => `${unquoted(name).join()} ${type ?? ''} ${unquoted(labels).sort().join()}`,
    );
    const real = own.map(({ name, type, labels }) => `${name} ${type} ${[...labels].sort().join()}`);
    expect(documented.length).toBeGreaterThan(45);
    expect(documented.sort()).toEqual(real.sort());
  });

  it('says what each of lockwarden’s own means', () => {
    for (const [, name, , , meaning = ''] of rows.filter(
      ([, each]) => each?.includes('lockwarden_') === true,
    ))
      expect(meaning.length, name).toBeGreaterThan(10);
  });

  it('lists every task that can fail', () => {
    const [, listed] = /^\| `task` \|(.*)/mu.exec(read('docs/reference/metrics.md')) ?? [];
    expect(unquoted(listed)).toEqual(replicaTaskNames);
  });

  it('says what values each label of lockwarden’s own metrics has', () => {
    const [, values = ''] = read('docs/reference/metrics.md').split('## Values of labels');
    const labels = own.flatMap((each) => each.labels);
    expect([...new Set(labels)].filter((label) => !values.includes(`| \`${label}\` |`))).toEqual([]);
  });
});

describe('docs/reference/logs.md', () => {
  const source = files('src/{webhook,features,symptoms,extras,election}/**/*.ts').map(read).join('\n');
  const tables = read('docs/reference/logs.md')
    .split('\n\n')
    .filter((block) => block.startsWith('| `msg` |'));
  const messages = tables
    .flatMap((table) => table.split('\n').slice(2))
    .flatMap((row) => row.split('|')[1]?.match(/(?<=`)\w[^`]*(?=`)/gu) ?? []);

  it('lists only messages that are in the source', () => {
    expect(messages.length).toBeGreaterThan(25);
    expect(messages.filter((message) => !source.includes(`'${message}'`))).toEqual([]);
  });

  it('explains each message about the switch or the guard lease', () => {
    const logged =
      source.match(/(?<=')(?:(?:switch|guard lease) [a-z ]+|[a-z ]+ switch [a-z ]+)(?=')/gu) ?? [];
    expect(logged.length).toBeGreaterThan(10);
    expect(logged.filter((message) => !messages.includes(message))).toEqual([]);
  });
});

describe('the documents', () =>
  it('name no metric that is not exported', () => {
    const names = new Set(metrics.map(({ name }) => name));
    const wrong = ['README.md', 'SECURITY.md', ...files('docs/**/*.md')].flatMap((path) =>
      [...read(path).matchAll(/\b((?:lockwarden|leader_election)_[a-z_]*[a-z])\b/gu)]
        .map(([, name]) => name ?? '')
        .filter((name) => !names.has(name))
        .map((name) => `${path}: ${name}`),
    );
    expect(wrong).toEqual([]);
  }));
