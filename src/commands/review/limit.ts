/** LIMIT: the default of `review --limit`, which is a few screens of violations. */
export const defaultLimit = '200';
