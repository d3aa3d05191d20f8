// Replaces the index of express, whose body parsers and file server bring the tables of all encodings and media types.
// express exports this same function as its `Router`.
export { default as Router } from '../../node_modules/router/index.js';
