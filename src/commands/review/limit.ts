/** LIMIT: the default of `review --limit` for tables, which is a few screens of violations. */
export const defaultLimit = '200';
