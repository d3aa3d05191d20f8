// Loads string-width at its first use. CommonJS, because an ES module cannot load another one later without `await`.

/** @param {string} text */
// oxlint-disable-next-line typescript/no-require-imports
exports.stringWidth = (text) => require('string-width').default(text);
