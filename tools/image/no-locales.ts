/** Replaces the list of zod's translations. zod imports its English messages directly. */
export const locales = {};
