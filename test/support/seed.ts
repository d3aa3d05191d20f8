/** The seed of all property tests. It is fixed, so that a run fails only because of a change. LOCKWARDEN_SEED tries other cases. */

/** LIMIT: fast-check keeps 32 bits of a seed, with a sign. */
export const seedMax = 2 ** 31 - 1;

export function parseSeed(text: string | undefined): number {
  if (text === undefined || text === '') return 1;
  if (!/^\d+$/.test(text) || Number(text) > seedMax)
    throw new Error(`LOCKWARDEN_SEED is ${JSON.stringify(text)}. Give a whole number from 0 to ${seedMax}.`);
  return Number(text);
}

export const seed = parseSeed(process.env['LOCKWARDEN_SEED']);
