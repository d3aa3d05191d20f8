import { describe, expect, it } from 'vitest';
import { installRequestOf } from '../../../../src/commands/install/command.ts';
import { nothingInstalled, type Installed } from '../../../../src/commands/install/installed.ts';
import { requireOneChange } from '../../../../src/commands/install/version.ts';

const enforcing: Installed = { ...nothingInstalled, version: '1.0.0', components: ['autopilot', 'ha'] };
const labelled = (enforcement: string): Installed => ({
  ...enforcing,
  enforcement,
  components: ['audit-only', 'ha'],
});

function check(flags: object, installed: Installed, version = '1.1.0'): () => void {
  return () => requireOneChange(installRequestOf({ namespace: 'own', ...flags }), installed, version);
}

describe('a run of another version', () => {
  it.each([
    [{ component: ['fences'] }, enforcing, 'the components'],
    [{ removeComponent: ['ha'] }, enforcing, 'the components'],
    [{ auditOnly: true }, enforcing, 'the mode'],
    [{ component: ['audit-only'] }, enforcing, 'the mode'],
    [{ auditOnly: false }, labelled('Audit'), 'the mode'],
    [{ auditOnly: true }, labelled('Warn'), 'the mode'],
    [{ auditOnly: true }, labelled('Deny'), 'the mode'],
  ])('is refused with %j, in both directions', (flags, installed, change) => {
    for (const version of ['0.9.0', '1.1.0'])
      expect(check(flags, installed, version)).toThrow(`changing ${change} would also change the version`);
    expect(check(flags, installed, '1.0.0')).not.toThrow();
  });

  it.each<[string, object, Installed]>([
    ['without flags', {}, enforcing],
    ['with a new image', { image: 'own/lockwarden:2' }, enforcing],
    ['with the installed components', { component: ['ha', 'gke'], removeComponent: ['fences'] }, enforcing],
    ['with the present mode', { auditOnly: true }, labelled('Audit')],
    ['with --no-audit-only where a label enforces', { auditOnly: false }, labelled('Deny')],
    [
      'with a mode that was lost',
      { auditOnly: true },
      { ...enforcing, lost: { ...enforcing.lost, mode: true } },
    ],
    ['as a first installation', { auditOnly: true, component: ['ha'] }, nothingInstalled],
  ])('goes on %s', (_, flags, installed) => expect(check(flags, installed)).not.toThrow());
});
