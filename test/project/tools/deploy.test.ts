import { describe, expect, it, vi } from 'vitest';
import { deployOptionsOf } from '../../../tools/deploy/flags.ts';

describe('the flags of `npm run deploy`', () => {
  it('name the repository in a registry, and order the components', () =>
    expect(
      deployOptionsOf(
        '--registry registry.example:5000/team/ --component read-api host-network --audit-only'.split(' '),
      ),
    ).toMatchObject({
      repository: 'registry.example:5000/team/lockwarden',
      context: null,
      components: ['audit-only', 'host-network', 'read-api'],
    }));

  it('add the ServiceMonitor to the alerts, once', () =>
    expect(deployOptionsOf('--kind --component service-monitor monitoring'.split(' ')).components).toEqual([
      '../monitoring',
      'service-monitor',
    ]));

  it('use the context of a kind cluster, whatever the current one is', () => {
    expect(deployOptionsOf(['--kind'])).toMatchObject({ kind: 'kind', context: 'kind-kind' });
    expect(deployOptionsOf(['--kind', 'lab'])).toMatchObject({ kind: 'lab', context: 'kind-lab' });
  });

  it.each([
    ['--print', 'give --registry'],
    ['--kind --registry a.example', 'cannot be used with'],
    ['--registry https://a.example', 'without a tag'],
    ['--registry a.example/lockwarden:1', 'without a tag'],
    ['--kind --component fence', 'Allowed choices'],
    ['--kind --pull-secret user:password', 'name of a Secret'],
    ['--kind -n Team', 'name of a namespace'],
  ])('reject `%s`', (line, message) => {
    const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    expect(() => deployOptionsOf(line.split(' '))).toThrow(message);
    written.mockRestore();
  });
});
