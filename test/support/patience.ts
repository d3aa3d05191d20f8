/**
 * The options for `expect.poll`, `vi.waitFor` and `vi.waitUntil`, which by default give up after a second. A wait ends with its condition,
 * so a long limit costs nothing while tests pass.
 * LIMIT: only a condition that never holds should reach it. It is below the limit of a test, so that the failure shows the last value.
 */
export const patience = { timeout: 45_000 };
