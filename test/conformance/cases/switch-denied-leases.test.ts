/** While lockwarden is down, the switch refuses the violations that stamps are enough to detect. */
import { afterAll, beforeAll, vi } from 'vitest';

import { builtInDefaults } from '../../../src/core/settings.ts';
import type { Ground } from './support/ground.ts';
import { refusedByStamps } from './support/refused-by-stamps.ts';
import { startSwitchGround } from './support/switch-ground.ts';

// Most of a case's time is waiting until a lease has run out.
vi.setConfig({ maxConcurrency: 16 });

/** Stamps are rounded down to whole seconds. */
const stampResolutionMs = 1_000;

let ground: Ground;

beforeAll(async () => {
  ground = await startSwitchGround('denied-leases');
});

afterAll(() => ground.stop());

refusedByStamps(() => ground, builtInDefaults.toleranceMs + stampResolutionMs);
