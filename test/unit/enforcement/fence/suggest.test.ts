import { expect, it } from 'vitest';
import { suggestedEntries, type PodWrite } from '../../../../src/enforcement/fence/suggest.ts';

const write = (pod: string, apiGroup: string, resource: string, namespace = 'team'): PodWrite => ({
  pod,
  apiGroup,
  resource,
  namespace,
});

it('suggests what only the holder writes, own kinds everywhere and built-in ones where they were written', () => {
  const writes = [
    write('a', 'example.com', 'orders', 'one'),
    write('a', 'example.com', 'orders', 'two'),
    write('a', 'example.com', 'customers', 'one'),
    write('a', '', 'configmaps', 'two'),
    write('a', '', 'secrets', 'one'),
    write('a', 'admissionregistration.k8s.io', 'validatingwebhookconfigurations', ''),
    // Standbys write their certificates, too.
    write('a', '', 'pods'),
    write('b', '', 'pods'),
    // Each candidate needs these.
    write('a', 'coordination.k8s.io', 'leases'),
    write('a', '', 'events'),
    write('a', 'events.k8s.io', 'events'),
    write('a', 'authorization.k8s.io', 'subjectaccessreviews', ''),
  ];
  expect(suggestedEntries('a', writes)).toEqual([
    { resources: ['configmaps', 'secrets'], namespaces: ['one', 'two'] },
    { apiGroups: ['admissionregistration.k8s.io'], resources: ['validatingwebhookconfigurations'] },
    { apiGroups: ['example.com'], resources: ['customers', 'orders'] },
  ]);
  expect(suggestedEntries('c', writes)).toEqual([]);
});
