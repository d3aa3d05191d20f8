/** LIMIT: a few screens of violations. */
export const defaultLimit = '200';
