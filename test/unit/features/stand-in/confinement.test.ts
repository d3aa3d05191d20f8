import { beforeEach, expect, it } from 'vitest';
import type { AdmissionPolicyBinding } from '../../../../src/kube-client/objects.ts';
import type { KubeRequest, KubeClient } from '../../../../src/kube-client/client.ts';
import { KubeError, kubeErrorFromStatus } from '../../../../src/kube-client/errors.ts';
import { objectAt } from '../../../../src/general/json.ts';
import { checkConfinement, limitsName } from '../../../../src/features/stand-in/confinement.ts';
import { ConfinementChecker } from '../../../../src/features/stand-in/replica/confinement-check.ts';
import { admissionObjectPathOf } from '../../../support/paths.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { shippedBindings, confining, matching, except } from './shipped.ts';
import { configure, logger, renewFixture, termOf, time } from '../../webhook/fixture.ts';

beforeEach(renewFixture);

interface Account {
  /** It is stored beside the bindings of the manifests, or in place of the one with its name. */
  readonly binding?: AdmissionPolicyBinding;
  /** The answer to the read of any other binding. */
  readonly missingStatus?: 403 | 404;
  readonly mayUpdateBindings?: boolean;
  /** Why the dry run of a ConfigMap fails. Null if it passes. */
  readonly rejection?: string | null;
}

/** The client of an account that may update the stand-in's policies. */
function clientOf({
  binding = confining,
  missingStatus = 404,
  mayUpdateBindings = false,
  rejection = `policy '${limitsName}' denied it`,
}: Account): KubeClient {
  const stored = new Map([...shippedBindings, binding].map((each) => [admissionObjectPathOf(each), each]));
  const answer = ({ method, path, body }: KubeRequest): unknown => {
    if (method === 'GET' && stored.has(path)) return stored.get(path);
    if (method === 'GET')
      throw kubeErrorFromStatus(
        missingStatus,
        failure(missingStatus, missingStatus === 404 ? 'NotFound' : 'Forbidden'),
      );
    if (path.endsWith('/configmaps') && rejection === null) return {};
    if (path.endsWith('/configmaps')) throw new KubeError('invalid', rejection ?? '');
    const { verb, resource } = objectAt(body, 'spec', 'resourceAttributes');
    const allowed = verb === 'update' && (resource === 'validatingadmissionpolicies' || mayUpdateBindings);
    return { status: { allowed } };
  };
  return {
    server: '',
    request: (request) =>
      Promise.resolve().then(() => ({ status: 200, dateMs: null, warnings: [], body: answer(request) })),
    stream: () => Promise.reject(new Error('nothing is watched')),
    close: () => undefined,
  };
}

const stateOf = async (account: Account) => (await checkConfinement(clientOf(account), 'own')).state;

const [rule] = confining.spec!.matchResources!.resourceRules!;
const excluding = (name: string) => matching({ namespaceSelector: { matchExpressions: [except(name)] } });

/** A binding with the name of a policy, which an upgrade without pruning leaves. */
const leftOver = (policyName: string) => ({
  ...confining,
  metadata: { name: 'lockwarden-switch' },
  spec: { policyName, validationActions: ['Deny'] },
});

it.each([
  ['lockwarden-switch', 'Unconfined'],
  ['lockwarden-guard', 'Unconfined'],
  ['lockwarden-retired', 'Confined'],
])('with a left-over binding of the policy %s, an account is %s', async (policyName, state) =>
  expect(await stateOf({ binding: leftOver(policyName) })).toBe(state),
);

it('an account that may not look for left-over bindings is not called confined', () =>
  expect(stateOf({ missingStatus: 403 })).rejects.toMatchObject({ kind: 'forbidden' }));

it('an account is confined by the bindings of the manifests', async () =>
  expect(await stateOf({})).toBe('Confined'));

it.each<[string, Account]>([
  ['may update a binding', { mayUpdateBindings: true }],
  [
    'has a binding for Leases and for pods',
    { binding: matching({ resourceRules: [rule!, { ...rule!, resources: ['pods'] }] }) },
  ],
  ['has a binding for the Leases of nodes', { binding: excluding('kube-system') }],
])('an account is not confined if it %s', async (_, account) =>
  expect(await stateOf(account)).toBe('Unconfined'),
);

it('an account is widened by a binding that covers kube-system', async () =>
  expect(await stateOf({ binding: excluding('kube-node-lease') })).toBe('Widened'));

it('a rejection by another policy is no proof that the limits apply', () =>
  expect(stateOf({ rejection: "policy 'other' denied it" })).rejects.toThrow('other'));

it.each([
  [false, []],
  [true, ['warn account not confined']],
])('the leader warns only of an unconfined account, and only once: %s', async (mayUpdateBindings, lines) => {
  const term = new AbortController();
  const client = clientOf({ mayUpdateBindings });
  const running = new ConfinementChecker({ ...configure({}), client }).run(termOf(term));
  for (let checks = 0; checks < 3; checks += 1) time.advance(await time.asleep(1, 60_000));
  await time.asleep(1, 60_000);
  term.abort();
  await running;
  expect(logger.lines).toEqual(lines);
});

const limited: Account = {};
const unlimited: Account = { rejection: null };
const forbidden: Account = { rejection: 'configmaps is forbidden' };

/** Runs one check for each state of the account. Resolves to what the leader reported after each, and when. */
async function reportsAfter(accounts: readonly Account[]) {
  const term = new AbortController();
  let current = clientOf(accounts[0]!);
  const client: KubeClient = { ...current, request: (request) => current.request(request) };
  const checker = new ConfinementChecker({ ...configure({}), client });
  const running = checker.run(termOf(term));
  const reports = [];
  let atMs = 0;
  for (const next of [...accounts.slice(1), null]) {
    const pauseMs = await time.asleep(1, Infinity);
    reports.push({ atMs, isUnconfined: checker.isUnconfined });
    if (next === null) break;
    current = clientOf(next);
    atMs += pauseMs;
    time.advance(pauseMs);
  }
  term.abort();
  await running;
  return reports;
}

it.each<[string, readonly Account[], readonly (boolean | null)[], readonly string[]]>([
  ['limits that are loaded late', [unlimited, limited], [null, false], []],
  ['limits that an upgrade replaces', [limited, unlimited, limited], [false, null, false], []],
  ['a role that is loaded late', [forbidden, unlimited, limited], [null, null, false], []],
  ['limits that stay away', [unlimited, unlimited], [null, true], ['warn account not confined']],
  [
    'an error between two findings',
    [unlimited, forbidden, unlimited],
    [null, null, true],
    ['warn account not confined'],
  ],
  [
    'an error that lasts',
    [forbidden, forbidden, forbidden],
    [null, null, null],
    ['warn confinement not checked'],
  ],
])('the leader reports only what a second check confirms: %s', async (_, accounts, expected, lines) => {
  const reports = await reportsAfter(accounts);
  expect(reports.map(({ isUnconfined }) => isUnconfined)).toEqual(expected);
  expect(logger.lines).toEqual(lines);
});

it('limits that are deleted right after a check are reported within a minute, but not at once', async () => {
  const [, suspected, confirmed] = await reportsAfter([limited, unlimited, unlimited]);
  expect(confirmed?.isUnconfined).toBe(true);
  expect(confirmed!.atMs).toBeLessThan(60_000);
  expect(confirmed!.atMs - suspected!.atMs).toBeGreaterThanOrEqual(5_000);
});
